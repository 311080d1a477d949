// What transactions carry: conditions on rows, then commands, which take effect at
// one place of the log, one after another, if all conditions hold.
#pragma once

#include "base/codec.h"
#include "base/error.h"
#include "model/command.h"
#include "model/entry.h"

namespace kvorum {

// The reply of EXEC if a limit refuses the whole transaction.
inline Error discarded_because_of(const Error& error) {
  return {ErrorCode::kExecAbort, "Transaction discarded because of: " + to_string(error)};
}

// That the row has this version; packed 0: that there is none.
inline void put_condition(ByteView key, Version version, Bytes& out) {
  put_bytes(out, key);
  put_fixed(out, version.packed);
}

// Calls visit(key, version) for each condition, while it answers true. False: it did not, or they
// are malformed.
template <class Visit>
bool each_condition(const Command& transaction, Visit visit) {
  Reader reader(transaction.args[0]);
  while (reader.ok() && !reader.rest().empty()) {
    const auto key = reader.bytes();
    const Version version{reader.fixed<std::uint64_t>()};
    if (!reader.ok() || !visit(key, version)) {
      return false;
    }
  }
  return reader.ok();
}

// A watched key that was absent after the log entry `watched_at`. It also has a condition.
inline void put_absent_key(ByteView key, Index watched_at, Bytes& out) {
  put_bytes(out, key);
  put_varint(out, watched_at.value());
}

// Like each_condition(), with visit(key, watched_at) for each of these keys.
template <class Visit>
bool each_absent_key(const Command& transaction, Visit visit) {
  Reader reader(transaction.args.size() > 2 ? transaction.args[2] : ByteView());
  while (!reader.rest().empty()) {
    const auto key = reader.bytes();
    const Index watched_at(reader.varint());
    if (!reader.ok() || !visit(key, watched_at)) {
      return false;
    }
  }
  return true;
}

// As above, visit(command) for each command.
template <class Visit>
bool each_command(const Command& transaction, Visit visit) {
  Reader reader(transaction.args[1]);
  Command command;
  while (reader.ok() && !reader.rest().empty()) {
    if (!decode(reader, command) || !visit(command)) {
      return false;
    }
  }
  return reader.ok();
}

}  // namespace kvorum
