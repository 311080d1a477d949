// The command table: one row per command (model/commands/all.def), and the lookups into it.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>

#include "base/bytes.h"
#include "model/command.h"
#include "model/commands/behavior.h"
#include "model/commands/key_spec.h"
#include "model/commands/partitioning.h"

namespace kvorum::cmd {

// The node's handler for a command. These values are never stored or sent.
enum class Handler : std::uint8_t {
  kData,          // the request is a Command, which kv/ runs
  kMemoryReport,  // the subcommands of MEMORY that name no key
#define KVORUM_NODE(name, handler, ...) handler,
#include "model/commands/all.def"
};

// How the arguments of a data command are decoded; kPlain takes them over as they are.
enum class Decode : std::uint8_t {
  kPlain,
  kAtMostOne,   // a handler with at most one argument
  kPairs,       // key value ...
  kSet,         // key value [options]
  kSetEx,       // key time value; preset_number = ms per unit
  kGetEx,       // key [options]
  kSetRange,    // key offset value
  kGetRange,    // key start end
  kDelta,       // key delta; preset_number = 1 or -1
  kFloatDelta,  // key delta
  kExpire,      // key time [NX|XX|GT|LT]; preset_number = ms per unit
  kFlush,       // [ASYNC|SYNC]
  kScan,        // cursor [options]
  kRange,       // [options]
  kScript,      // a word that says which command it is
  kFunction,    // the same
  kSearch,      // key [VECTORS]
  kCas,         // key expected new [IFABSENT]
};

enum class Group : std::uint8_t {
#define KVORUM_GROUP(id, name, batched) id,
#include "model/commands/groups.def"
#undef KVORUM_GROUP
};

struct GroupSpec {
  Group id;
  const char* name;
  bool is_batched;
};

inline constexpr std::array kGroupTable{
#define KVORUM_GROUP(id, name, batched) GroupSpec{Group::id, name, batched},
#include "model/commands/groups.def"
#undef KVORUM_GROUP
};

constexpr const GroupSpec& spec_of(Group group) {
  return kGroupTable[static_cast<std::size_t>(group)];
}
constexpr const char* to_string(Group group) { return spec_of(group).name; }

enum Flag : std::uint32_t {
  // Reported by COMMAND INFO.
  kWrite = 1 << 0,
  kReadOnly = 1 << 1,
  kDenyOom = 1 << 2,
  kFast = 1 << 3,
  kAdmin = 1 << 4,
  kLoading = 1 << 5,  // answered while the node is not serving yet
  kMovableKeys = 1 << 6,
  kBlocking = 1 << 21,
  kPubSub = 1 << 19,
  // Internal.
  kNoAuth = 1 << 7,          // needs no login and no permission
  kNodeLocal = 1 << 8,       // reaches no data, no users and no other node
  kChangesSession = 1 << 9,  // later commands of the connection are parsed after it has run
  kNotQueued = 1 << 10,      // handled at once between MULTI and EXEC
  kNoMulti = 1 << 11,        // a data command that a transaction cannot contain
  kAllPartitions = 1 << 12,  // runs on every partition of the keyspace
  kRunsScript = 1 << 13,
  kUndeclaredKeys = 1 << 14,  // may use keys that are known only when it runs
  kNoRetry = 1 << 15,         // a node command that the shell must not send twice
  kEvaluated = 1 << 16,       // the leader runs it, and logs its effects (kv/machine/evaluation/)
  // It concerns only its connection, and has a short reply, so the requests around it overlap. With
  // kChangesSession, it may run as soon as it is parsed.
  kPassive = 1 << 29,
  // Its subcommand rows are complete and have arities, which the parser checks.
  kStrictSubcommands = 1 << 24,
  kNoTouch = 1 << 25,  // a read that eviction does not count as a use of the key
  // For the size of a transaction (kv/commands/transaction_size.h), so part of the log format.
  kMultipliesData = 1 << 17,  // it can need much more memory than its keys and arguments take
  kRemovesRange = 1 << 18,    // two arguments can name any number of elements
  // Optional shortcuts for common commands.
  kShortReply = 1 << 26,      // a write whose reply is always short
  kKnownReplySize = 1 << 27,  // a read without kFast that needs no fiber if its reach is small
};

enum class Target : std::uint8_t;  // model/commands/target.h

struct CommandSpec {
  ByteView name = {};  // lower case
  Handler handler = Handler::kData;
  Op op = Op::kNoop;
  Group group = Group::kString;
  int arity = 0;  // includes the name; negative: at least that many
  KeySpecs keys = {};
  // Only for the released calls whose `keys` ask for more permissions than Redis does. ACL checks
  // use these instead, except in scripts from before cluster version 7.
  KeySpecs direct_keys = {};
  std::uint32_t flags = 0;
  ByteView acl = {};        // its ACL categories, such as "@read @fast"
  std::uint32_t since = 1;  // the cluster version that it needs
  // Identifies the command in the permissions that are logged with a script, so it never changes.
  // A call has its call number, other commands have 256 to 511. 0: not allowed in scripts.
  std::uint16_t script_id = 0;
  Decode decode = Decode::kPlain;  // must leave the keys at their positions
  std::uint32_t preset_flags = 0;  // Command::flags before decoding
  std::int64_t preset_number = 0;  // Command::number before decoding
  std::uint8_t wrapped_at = 0;     // of a prefix such as KV.AT: the position of its command
  std::uint8_t subcommand_rank = UINT8_MAX;  // ACL CAT lists subcommands by this, then by row
  Target target = {};                        // what it acts on
  Behavior behavior = {};                    // a data command without it does not compile
  Partitioning partitioning = {};
  QueueUse queue_use = QueueUse::kNone;
  ByteView syntax = {};
  ByteView summary = {};

  constexpr bool has(Flag flag) const { return (flags & flag) != 0; }
  // The key specs whose uses are those of Redis.
  constexpr const KeySpecs& exact_keys() const {
    const auto kind = direct_keys[0].kind;
    return kind == KeySpec::Kind::kNone || kind == KeySpec::Kind::kBitField ? keys : direct_keys;
  }
  // `count` includes the name.
  constexpr bool accepts(std::size_t count) const {
    const auto given = static_cast<std::int64_t>(count);
    return arity >= 0 ? given == arity : given >= -arity;
  }
};

std::span<const CommandSpec> command_table();
// Their names have the form "client|id".
std::span<const CommandSpec> subcommands_of(const CommandSpec& command);

// Ignores case. Null if there is no such command.
const CommandSpec* find_command(ByteView name);
const CommandSpec* find_subcommand(const CommandSpec& command, ByteView name);

// Call numbers are 1 to 255, and 512 to this limit. Those between are left for `script_id`. No
// stored format depends on the limit.
inline constexpr std::size_t kCallNumbers = 1024;

// Indexes that the compiler derives from the rows. A value without a row maps to an empty one.
template <class Value>
using ByteIndex = std::array<Value, 256>;
extern const ByteIndex<const CommandSpec*> kByHandler;
extern const ByteIndex<const CommandSpec*> kByOp;
extern const std::array<const CommandSpec*, kCallNumbers> kByCall;
extern const ByteIndex<bool> kSingleKeyOps;  // the first argument is the only key

constexpr bool is_call(Op op) { return op == Op::kCall || op == Op::kAsk; }

inline const CommandSpec& spec_of(Handler handler) {
  return *kByHandler[static_cast<std::uint8_t>(handler)];
}
// Commands that share an opcode agree on key positions, `since`, `behavior`, `partitioning`
// and the internal flags.
inline const CommandSpec& spec_of(Op op) { return *kByOp[static_cast<std::uint8_t>(op)]; }
// A number beyond kCallNumbers yields an unrelated row: check untrusted input with is_known_call().
inline const CommandSpec& spec_of_call(std::int64_t number) {
  return *kByCall[static_cast<std::size_t>(number) % kCallNumbers];
}
inline bool is_known_call(std::int64_t number) {
  return number != 0 && spec_of_call(number).preset_number == number;
}
[[gnu::always_inline]] inline const CommandSpec& spec_of(const Command& command) {
  return is_call(command.op) ? spec_of_call(command.number) : spec_of(command.op);
}

}  // namespace kvorum::cmd
