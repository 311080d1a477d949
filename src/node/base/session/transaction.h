// What a connection has said since MULTI, and what it watches.
#pragma once

#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/error.h"
#include "base/ids.h"
#include "commands/commands.h"
#include "model/entry.h"
#include "node/base/client_memory.h"
#include "node/base/session/request.h"

namespace kvorum::node {

struct Watched {
  // Of a row that was seen to differ from what WATCH had found, or that WATCH could not look at.
  static constexpr Version kChanged{std::numeric_limits<std::uint64_t>::max()};

  Bytes key;
  PartitionId partition;
  Version version;   // packed 0: there was no row
  Index watched_at;  // the partition's applied index at WATCH
};

// The script texts that a transaction carries.
struct SentScripts {
  using Entry = std::pair<Bytes, PartitionId>;  // with the script's SHA-1

  std::set<Entry> entries;
  Charge charge;
};

struct Transaction {
  enum class State : std::uint8_t { kNone, kOpen, kRefused };  // kRefused: EXEC will do nothing
  // As of the last parsed command. WATCH and UNWATCH change `watched` only when they reply.
  enum class Watching : std::uint8_t { kNo, kYes, kEnded };

  State state = State::kNone;
  Watching watching = Watching::kNo;
  bool writes = false;
  bool walks = false;                     // its replies depend on where rows lie in memory
  std::int64_t count = 0;                 // of its commands
  Bytes commands;                         // encoded
  std::vector<RequestPtr> node_commands;  // see node/base/session/exec_reply.h
  std::size_t node_command_bytes = 0;
  Charge commands_charge;
  Charge watched_charge;
  std::vector<Watched> watched;
  Bytes conditions;  // `watched`, encoded by EXEC
  Bytes absent_keys;
  std::optional<Slot> refused_slot;  // of a key of a command that is not in `commands`
  std::unique_ptr<Error> redirect;   // the -MOVED that one of its commands got
  std::unique_ptr<SentScripts> sent_scripts;

  bool is_open() const { return state != State::kNone; }
  bool is_watching() const { return watching == Watching::kYes; }
  // For the reply to UNWATCH or RESET.
  void forget_watched() {
    std::vector<Watched>().swap(watched);
    watched_charge = {};
  }
  void refuse() { state = is_open() ? State::kRefused : State::kNone; }
  void release_charges() {
    commands_charge = {};
    watched_charge = {};
    sent_scripts.reset();
  }
  // Remembers where a refused command's keys are: KV.ONCE has to find an earlier attempt there.
  void note_refused(std::span<const ByteView> args);
  // Of one of the keys that its commands name.
  std::optional<Slot> slot() const;
};

// The slot of one of the command's keys.
std::optional<Slot> slot_of_any_key(const Command& command);

// The word, in capitals, of what a connection may say behind MULTI that is no part of the
// transaction; empty: of a part.
ByteView transaction_word(const Invocation& call);

// What MULTI, EXEC of nothing, DISCARD, RESET and UNWATCH do when they are parsed.
Result<void> begin_or_end(Transaction& transaction, Handler handler);

}  // namespace kvorum::node
