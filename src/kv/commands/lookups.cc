#include "kv/commands/lookups.h"

#include <boost/unordered/unordered_flat_map.hpp>
#include <functional>

#include "base/work_containers.h"
#include "kv/storage/table.h"
#include "model/keys.h"

namespace kvorum::kv {
namespace {

template <class Visit>
void each_looked_up_key(const Command& command, Visit visit) {
  const auto op = command.op;
  if (is_script(command)) {
    return;
  }
  if (!is_write(op) || op == Op::kGetEx || op == Op::kGetDel ||
      (op == Op::kSet && command.has(kReturnOld)) ||
      (op == Op::kCall && command.number == static_cast<std::int64_t>(Call::xreadgroup))) {
    each_key(command, visit);
  } else if (op == Op::kCall) {
    for (const auto spec : cmd::spec_of(command).exact_keys()) {
      if (spec.use == cmd::kReads) {
        cmd::visit_keys(spec, key_args(command), visit);
      }
    }
  }
}

// The transaction has not run yet. A key is taken to exist after any write to it but a deletion.
void count_transaction_lookups(const Command& transaction, const Table& table, Lookups& lookups) {
  const auto reads_nothing = [](const Command& command) {
    bool reads = false;
    work::charge(work::kElementNs);
    each_looked_up_key(command, [&](ByteView) { reads = true; });
    return !reads;
  };
  if (each_command(transaction, reads_nothing)) {
    return;
  }
  constexpr std::size_t kMaxWrittenKeys = 4096;
  boost::unordered_flat_map<ByteView, bool, std::hash<ByteView>> written;
  each_command(transaction, [&](const Command& command) {
    work::charge(work::kLookupNs);
    each_looked_up_key(command, [&](ByteView key) {
      const auto found = written.find(key);
      lookups.count(found != written.end() ? found->second : table.find(key) != nullptr);
    });
    if (is_write(command.op) && written.size() < kMaxWrittenKeys) {
      each_key(command, [&](ByteView key) {
        written[key] = command.op != Op::kDel && command.op != Op::kGetDel;
      });
    }
    return true;
  });
}

}  // namespace

void count_lookups(const Command& command, const Table& table, Lookups* lookups) {
  if (lookups == nullptr || command.op == Op::kEffects) {
    return;
  }
  if (is_once(command.op) && !command.args.empty()) {
    Reader reader(command.args[0]);
    if (Command inner; decode(reader, inner) && !is_once(inner.op)) {
      count_lookups(inner, table, lookups);
    }
  } else if (is_transaction(command.op) && command.args.size() > 1) {
    count_transaction_lookups(command, table, *lookups);
  } else if (!is_transaction(command.op)) {
    each_looked_up_key(command, [&](ByteView key) {
      work::charge(work::kLookupNs);
      lookups->count(table.find(key) != nullptr);
    });
  }
}

}  // namespace kvorum::kv
