// What a data command does with its keys. Its row states this with reading() or writing(), whose
// parameters have no defaults.
//
// Reach and Memory decide whether a logged command is refused, and every replica must decide alike.
// Changing them for a released command therefore needs a new cluster version.
#pragma once

#include <cstdint>

#include "base/bytes.h"
#include "model/event_class.h"

namespace kvorum::cmd {

// How much of a large collection a call goes through (kv/commands/reach.cc).
enum class Reach : std::uint8_t {
  kByOpcode,     // not a call: kv::value_bytes() has a case for each opcode that returns values
  kNothing,      // no stored element
  kPerArgument,  // about one element for each argument
  kAll,
  kIndexRange,   // key start stop
  kScoreRange,   // by score or name: cheap to find, but the reply may contain everything
  kEitherRange,  // one of these two, depending on the options
  kCount,        // key [count]
  kCountLast,    // the last argument, if it is a number
  kCountOrAll,   // the option COUNT; without it, all elements
  kCountOr100,   // the option COUNT; without it, 100 elements
  kOneScanPage,
};

// The memory that a command needs, as far as the sizes of its keys show it
// (kv/commands/memory_estimate.cc). An opcode with anything but kNone also waits for its cold
// values (kv::needs_values()).
enum class Memory : std::uint8_t {
  kNone,           // it reads no value
  kSmall,          // little, or the handler reserves it with reserve_memory()
  kMeasured,       // a read that runs twice: first to measure its reply
  kNamed,          // the elements that the arguments after the key name
  kNamedMeasured,  // the same, and with many arguments the reply is measured
  kRandom,         // key [count]: that many elements
  kWholeReply,     // it returns the whole value
  kDump,           // the same, after serializing it
  kCopy,           // source destination
  kSort,
  kUnion,  // these three read all keys but the destination
  kIntersection,
  kDifference,
  // Strings.
  kValue,        // it reads the value, but does not return it
  kString,       // it returns the string
  kOldString,    // the same, if an option of SET reads the old one
  kStringOrAny,  // GET, or KV.GET for a value of any type
  kStrings,      // it returns the string of each argument
  kSubstring,
  kSetRange,  // these four extend the string that they write
  kSetBit,
  kBitField,
  kBitOp,
};

// The most that a write adds to the stored data, for maxmemory
// (node/features/eviction/pending_writes.cc).
enum class Growth : std::uint8_t {
  kNone,
  kArguments,
  kPairs,          // key value ...; in a call, after their number
  kPadded,         // the arguments, and the zeros up to the offset or in new pages
  kCopy,           // source destination
  kMove,           // source destination: the data only changes its key
  kAllSources,     // the first key is the destination
  kLargestSource,  // the same
  kBitOp,
  kSort,
  kHyperLogLog,
  kRestore,
};

// Whether a write frees disk space. Only those that do are accepted while the disk is nearly full
// (node/base/resources/disk_budget.cc).
enum class Frees : std::uint8_t {
  kNo,
  kYes,
  kUnlessPersist,  // GETEX
  kIfDestroys,     // XGROUP DESTROY and DELCONSUMER
};

// What a write can mean for a job queue, which decides whether it runs at a limit
// (kv/base/job_shape.h). Trimming is none of these.
enum class QueueUse : std::uint8_t {
  kNone,
  kPush,      // to a list
  kSchedule,  // it adds to a sorted set
  kAppend,    // to a stream
  kPop,       // it hands out the next element
  kTake,      // it removes named elements of a list or sorted set
  kRelease,   // it removes or acknowledges named elements of another type
};

// What a keyspace with conflict=merge does with it (node/replication/leaderless/merge_commands.cc).
// Options such as NX can make any action depend on conditions=local.
enum class Merge : std::uint8_t {
  kRead,
  kSet,
  kDelete,
  kExpire,
  kIncrement,
  kPut,  // of elements
  kRemove,
  kRemoveRange,
  kRestore,
  kUnite,  // a HyperLogLog
  // These need conditions=local.
  kCondition,         // it may set or delete a string, or put elements
  kBoundedIncrement,  // it may increment a string, and change its TTL
  kTakes,             // it returns what it removes
  kScript,
  // The rest have no action. With this one, it is treated as in any other leaderless keyspace.
  kNone,
  // These are the reasons of a refusal.
  kEditsString,
  kFieldTtl,
  kList,
  kSeveralKeys,
  kSort,
  kPubSub,
};

// The elements that it uses. With conflict=merge, only those are loaded from the record.
enum class Names : std::uint8_t {
  kAny,
  kEach,     // key name ...
  kPairs,    // key name value ...
  kScored,   // key [options] score name ...
  kLocated,  // key [options] longitude latitude name ...
  kSecond,   // key increment name
  kFields,   // key FIELDS count name ...
};

// What a write tells the advisor about its keys (node/features/advisor/sampler.cc).
enum class Use : std::uint8_t { kPlain, kLock, kCounter };

// The keyspace notifications of a write, for each key that it changed
// (kv/commands/notifications.cc).
struct Events {
  enum class Kind : std::uint8_t {
    kNone,
    kModifies,   // `name`, then "del" if nothing is left
    kStores,     // `name`, or only "del" if the result is empty
    kRecreates,  // the same, and the key always counts as new
    // For the rest, the names depend on the arguments.
    kSetsString,
    kSetsFields,
    kSetsScores,
    kChangesTtl,
    kDeletes,
    kPopsLeftOrRight,
    kPopsMinOrMax,
    kRenames,
    kMovesElement,
    kMovesMember,
  };
  Kind kind = Kind::kNone;
  EventClass type = kGenericEvents;
  ByteView name = {};

  bool operator==(const Events&) const = default;
};

constexpr Events modifies(EventClass type, ByteView name) {
  return {Events::Kind::kModifies, type, name};
}
constexpr Events stores(EventClass type, ByteView name) {
  return {Events::Kind::kStores, type, name};
}
constexpr Events recreates(EventClass type, ByteView name) {
  return {Events::Kind::kRecreates, type, name};
}
inline constexpr Events kNoEvents;   // it changes no key itself
inline constexpr Events kOwnEvents;  // the handler reports them with notify()
inline constexpr Events kSetsString{Events::Kind::kSetsString, kStringEvents};
inline constexpr Events kSetsFields{Events::Kind::kSetsFields, kHashEvents};
inline constexpr Events kSetsScores{Events::Kind::kSetsScores, kZsetEvents};
inline constexpr Events kChangesTtl{Events::Kind::kChangesTtl, kGenericEvents};
inline constexpr Events kDeletes{Events::Kind::kDeletes, kGenericEvents};
inline constexpr Events kPopsLeftOrRight{Events::Kind::kPopsLeftOrRight, kListEvents};
inline constexpr Events kPopsMinOrMax{Events::Kind::kPopsMinOrMax, kZsetEvents};
inline constexpr Events kRenames{Events::Kind::kRenames, kGenericEvents};
inline constexpr Events kMovesElement{Events::Kind::kMovesElement, kListEvents};
inline constexpr Events kMovesMember{Events::Kind::kMovesMember, kSetEvents};

// The initial values are for rows that are not data commands; table.cc refuses them in the others.
struct Behavior {
  enum class Kind : std::uint8_t { kUnstated, kRead, kWrite };
  Kind kind = Kind::kUnstated;
  Reach reach = Reach::kByOpcode;
  Memory memory = Memory::kNone;
  Merge merge = Merge::kNone;
  Names names = Names::kAny;
  Use use = Use::kPlain;
  Growth growth = Growth::kNone;
  Frees frees = Frees::kNo;
  Events events = {};

  bool operator==(const Behavior&) const = default;
};

constexpr Behavior reading(Reach reach, Memory memory, Merge merge, Names names) {
  return {Behavior::Kind::kRead, reach, memory, merge, names};
}
constexpr Behavior writing(Reach reach, Memory memory, Growth growth, Frees frees, Events events,
                           Merge merge, Names names, Use use) {
  return {Behavior::Kind::kWrite, reach, memory, merge, names, use, growth, frees, events};
}

}  // namespace kvorum::cmd
