// Commands as data: what the front door decodes a client's request into, what the log carries, what
// kv/ executes.
#pragma once

#include <algorithm>
#include <boost/container/small_vector.hpp>
#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "base/codec.h"
#include "base/ids.h"

namespace kvorum {

// On disk and on the wire as one byte: append new ones, never renumber.
enum class Op : std::uint8_t {
  // Writes: these go through the log.
  kNoop = 0,
  kSet = 1,          // args key value [tag]; flags kIfAbsent kIfPresent kReturnOld kKeepTtl + a
                     // deadline. With kIfEqual, the expected value follows the tag
  kMSet = 2,         // args key value ...
  kMSetNx = 3,       // args key value ...
  kDel = 4,          // args key ...
  kAppend = 5,       // args key value
  kSetRange = 6,     // args key value; number = offset
  kIncrBy = 7,       // args key; number = delta
  kIncrByFloat = 8,  // args key delta (text)
  kExpire = 9,       // args key; deadline; flags kIfAbsent(NX) kIfPresent(XX) kIfGreater kIfLess
  kPersist = 10,     // args key
  kGetDel = 11,      // args key
  kGetEx = 12,       // args key; deadline, or flag kPersistTtl; without either it only reads
  kFlush = 13,       // no args: a new generation
  kCas =
      14,  // args key expected new; flag kExpectAbsent: expected is "absent" and args[1] is ignored
  kSetNx = 15,        // args key value; answers 1 or 0
  kOpenClient = 16,   // number = client id (of KV.ONCE); answers it
  kCloseClient = 17,  // number = client id; answers 1 or 0
  kOnce = 18,  // a numbered command of a KV.ONCE client: number = client id, number2 = sequence,
  // args[0] = the encoded inner command, args[1] = answered-below mark as decimal text,
  // then from version 7 optionally ":" and the refusal that it knows (kv/machine/clients.h)
  kExec = 19,           // a transaction: args conditions, commands (model/transaction.h)
  kCall = 20,           // number = a Call that writes (model/calls.h); args as the client gave them
  kLoadScript = 21,     // args text; answers its name
  kForgetScripts = 22,  // no args
  kLoadLibrary = 23,    // args text; flag kIfPresent: it may replace one; answers its name. With
                        // number = a RestorePolicy, args is a payload, and it is not logged
  kDropLibraries = 24,  // args [name]; without it all
  // Writes from here on need cluster version 6.
  kExecWatched = 25,  // kExec with a third argument: the watched keys that were absent. The first
                      // one in a partition's log starts deletion tracking (kv/storage/deletions.h)
  kEffects = 26,      // what the leader logs in place of an evaluated command
                      // (kv/machine/evaluation/effects.h)
  kStore = 27,  // an effect: args key, packed collection; number = its type, number2 = its Call
  // KV.ONCE on behalf of the user named by the last argument, who owns the clients that it opens.
  kUserClient = 28,   // as kOpenClient, or as kCloseClient if number2 is 1
  kUserOnce = 29,     // as kOnce
  kCacheScript = 30,  // an effect: args SHA-1, text
  kScriptTime = 31,   // an effect: a script has read TIME
  // The script catalog (kv/commands/script_catalog.h). `old` names a library of version 5 to
  // retire. With
  // kVersion7, number2 of the three that add code limits the size of all loaded code.
  kCatalogScript = 34,   // args SHA-1, text
  kCatalogLibrary = 35,  // args CheckedLibrary [old]; flag kIfPresent: it may replace one
  kCatalogRemove = 36,   // args name [old ...]; number = a Removal, number2 = the next partition
  kCatalogFence = 37,    // number = a revision, number2 = that of a SCRIPT FLUSH, or 0
  kCatalogRestore = 38,  // args old names, CheckedLibrary ...; number = a RestorePolicy
  // From cluster version 20 on, and never inside another command (kv/commands/streams/feed.h).
  kCreateFeed = 39,  // args CREATE key [option ...]; number = MAXBYTES (model/feed.h)
  kDropFeed = 40,    // args DROP key
  // Reads: served from the applied state, never logged. PeerOp has some numbers of this range.
  kGet = 64,         // args key
  kMGet = 65,        // args key ...
  kExists = 66,      // args key ...
  kStrLen = 67,      // args key
  kGetRange = 68,    // args key; number = start, number2 = end
  kTtl = 69,         // args key; number = unit in ms (1000: TTL, 1: PTTL)
  kExpireTime = 70,  // args key; number = unit in ms (1000: EXPIRETIME, 1: PEXPIRETIME)
  kType = 71,        // args key
  kKeys = 72,        // args pattern
  kScan = 73,  // args [pattern]; number = cursor, number2 = count; flags = the wanted kv::Type + 1.
               // Answers [next cursor, keys]; see kv/machine/machine.h
  kDbSize = 74,
  kRandomKey = 75,     // number = a draw by the node, uniform over 64 bits
  kDump = 76,          // the same with whole rows
  kSearch = 77,        // args key: [[value, version, deadline ms or -1]], or []; number = VECTORS
  kDigest = 78,        // KV.DIGEST: 16 hex digits over every row (key, value, version, deadline)
  kExecRead = 82,      // as kExec or kExecWatched, of reads alone
  kWatch = 83,         // args key ...: no machine's business
  kSay = 84,           // args text; answers it, with kIfPresent as a status
  kRefuse = 85,        // args text; number = an ErrorCode: answers that error
  kAsk = 86,           // as kCall, of one that reads; number2 = a draw by the node, unless kFast
  kKnowsScripts = 87,  // args name ...; answers an array of 1 and 0
  kLibraries = 88,   // args [pattern]; flag kIfPresent: with their texts; number = a LibraryReport
  kKillScript = 91,  // no args; the nodes handle it

  // The stored reply of a KV.ONCE write: number = client id, number2 = sequence; args user, and the
  // text of the kUnknown error that it returns if there is none.
  kOnceReply = 113,
  kFeedInfo = 131,  // args [INFO]; an array with a map for the partition's feed, if any
  kRange = 132,  // args prefix start [before]; flag kStartsAfter; number2 = count. Answers a page
};

enum class RestorePolicy : std::uint8_t { kAppend = 1, kReplace, kFlush };  // of FUNCTION RESTORE
enum class LibraryReport : std::uint8_t { kList, kDump, kStats };

constexpr bool is_write(Op op) { return static_cast<std::uint8_t>(op) < 64; }
constexpr bool is_once(Op op) { return op == Op::kOnce || op == Op::kUserOnce; }
constexpr bool opens_or_closes_client(Op op) {
  return op == Op::kOpenClient || op == Op::kCloseClient || op == Op::kUserClient;
}

constexpr bool changes_feed(Op op) { return op == Op::kCreateFeed || op == Op::kDropFeed; }
constexpr bool changes_scripts(Op op) { return op >= Op::kLoadScript && op <= Op::kDropLibraries; }
// Whether it loads or caches scripts or libraries.
constexpr bool adds_code(Op op) {
  return op == Op::kLoadScript || op == Op::kLoadLibrary || op == Op::kCacheScript ||
         op == Op::kCatalogScript || op == Op::kCatalogLibrary || op == Op::kCatalogRestore;
}

constexpr bool is_transaction(Op op) {
  return op == Op::kExec || op == Op::kExecWatched || op == Op::kExecRead || op == Op::kEffects;
}

// Cluster versions (node/base/version.h). The oldest is that of the last release: no node runs
// below it.
inline constexpr std::uint32_t kOldestVersion = 21;
inline constexpr std::uint32_t kNewestVersion = 22;
inline constexpr std::uint32_t kFirstNamedVersion = 6;  // that stored runs and snapshots name
// The version of unfinished formats. A node offers it only with --preview.
inline constexpr std::uint32_t kPreviewVersion = 200;
constexpr bool is_readable_version(std::uint32_t version) {
  return version <= kNewestVersion || version == kPreviewVersion;
}

// Encoded as a varint. Names share a bit only if no command can have both. A new flag takes the bit
// of kFirstUnknownFlag and moves that up; it may be logged only from a new cluster version on.
enum CommandFlag : std::int32_t {
  kIfAbsent = 1 << 0,
  kUncounted = 1 << 0,    // pub/sub calls: the reply is stored, so it must not depend on the node
  kStartsAfter = 1 << 0,  // kRange: its start is exclusive
  kIfPresent = 1 << 1,
  kMarksUse = 1 << 1,  // kCacheScript without a text: a cached script was used
  kReturnOld = 1 << 2,
  kShowsText = 1 << 2,  // kKnowsScripts: SCRIPT SHOW, which returns the script
  kKeepTtl = 1 << 3,
  kIfGreater = 1 << 4,   // kExpire
  kIfEqual = 1 << 4,     // kSet
  kEvicts = 1 << 4,      // kDel: for maxmemory
  kHasAccess = 1 << 4,   // OBJECT IDLETIME and FREQ: number2 is the reply
  kWriteOnly = 1 << 4,   // XCLAIM, XAUTOCLAIM: the caller may not read the key
  kConfirmed = 1 << 4,   // XREAD: this replica has every change that the caller can have seen
  kFromRadius = 1 << 4,  // GEOSEARCHSTORE: the client sent GEORADIUS with STORE
  kOnlyLoads = 1 << 4,   // EVAL, kCacheScript: SCRIPT LOAD in a transaction, from version 7 on
  // A transaction or KV.ONCE, on its way to the leader: its keyspace is at maxmemory, so the leader
  // evaluates it, and undoes it if it adds too much. Applying an entry ignores it.
  kLimitsGrowth = 1 << 4,
  kUsesReserve = 1 << 5,  // with kLimitsGrowth, for a leader of cluster version 21
  // XGROUP, XREADGROUP, XCLAIM, XAUTOCLAIM and kCreateFeed, from cluster version 21 on.
  kFeedRules21 = 1 << 5,
  kChecksIdleTime = 1 << 5,  // OBJECT, from cluster version 21 on
  kWatchesPrefix = 1 << 5,   // XREAD of an HTTP watch, from version 22 on: it has the option PREFIX
  kIfLess = 1 << 5,
  kNegated = 1 << 5,  // kSet with kIfEqual: the value must differ
  kPersistTtl = 1 << 6,
  // A transaction or KV.ONCE, on its way to the leader: a part of it may exceed its memory limit,
  // so the leader evaluates it, and can undo all parts. Applying an entry ignores it.
  kMayExceedMemory = 1 << 6,
  kExpectAbsent = 1 << 7,
  // kExec and kExecWatched, from cluster version 22 on: the memory limit applies to the whole
  // (kv/commands/transaction_size.h), and none of its commands can fail at that limit alone.
  kCheckedOnce = 1 << 7,
  kByDigest = 1 << 7,     // kSet with kIfEqual: the value's digest is compared
  kRelativeTtl = 1 << 8,  // number = ms from the entry's stamp
  kAbsoluteTtl = 1 << 9,  // number = ms since the Unix epoch
  kIfVersion = 1 << 10,   // kSet, kDel of one key: only on a row whose version, packed, is number2
  kOfUser = 1 << 11,      // kCall, kAsk of a script: the last argument is what its caller may do
  kMayBeLarge = 1 << 12,  // kCall: its collections may be longer than a value, and lie in chunks
  // Made under cluster version 6 or later: it uses that version's script engine, representations
  // and limits. See mark_version6().
  kVersion6 = 1 << 13,
  kHasMemoryLimit = 1 << 14,  // only in the encoding: Command::memory_limit_kb follows the flags
  kFloatResult = 1 << 15,     // SET, HSET or INCREX as the effect of a floating-point increment
  kHasValueLimit = 1 << 16,   // only in the encoding: Command::value_limit follows that
  kVersion7 = 1 << 17,        // made under cluster version 7 or later; see mark_version7()
  // A script, or the outermost command around scripts, from cluster version 10 on: its first key
  // chooses the partition (kv/machine/evaluation/redirect.h).
  kMayRedirect = 1 << 18,
  kRestoresSparse =
      1 << 19,            // RESTORE, from cluster version 18 on (kv/commands/dump/restore_flags.h)
  kFollowsPop = 1 << 20,  // a blocking pop, from cluster version 20 on (kv::PopChain)
  // A kCall that puts popped elements back, from cluster version 22 on. If it creates its key, the
  // key's deadline is number2, in log time.
  kRestoresDeadline = 1 << 21,
  // RESTORE, and a script for its calls, from cluster version 22 on.
  kRestoresAllVersions = 1 << 22,
  // The next three are for the leader's evaluation, from cluster version 22 on. Applying an entry
  // ignores them.
  kChecksGrowth = 1 << 23,  // kLimitsGrowth for any other write
  kByNewcomer = 1 << 24,    // these two hold a kv::Writer
  kByWorker = 1 << 25,
  // This bit and those above it come from a newer program (kv::is_supported()).
  kFirstUnknownFlag = 1 << 26,
};

// The highest that the maximum size of a value can be set to.
inline constexpr std::uint64_t kMaxValueBytes = std::uint64_t{512} << 20;

// Borrows its arguments from the request's or the entry's bytes.
struct Command {
  Op op = Op::kNoop;
  std::uint32_t flags = 0;
  std::int64_t number = 0;
  std::int64_t number2 = 0;
  boost::container::small_vector<ByteView, 4> args;
  std::uint32_t memory_limit_kb = 0;  // see kv/commands/memory_limit.h; 0: none
  std::uint32_t value_limit = 0;      // in bytes, if it is above the configured one; otherwise 0

  bool has(CommandFlag flag) const { return (flags & flag) != 0; }
};

// Sets kVersion6 on the commands whose behavior depends on it.
inline void mark_version6(Command& command) {
  const auto op = command.op;
  if (op == Op::kCall || op == Op::kAsk || op == Op::kAppend || op == Op::kSetRange ||
      op == Op::kIncrByFloat || changes_scripts(op) || op == Op::kKnowsScripts ||
      op == Op::kLibraries || op == Op::kExpire || op == Op::kPersist || op == Op::kGetEx ||
      (op == Op::kGet && command.number != 0)) {
    command.flags |= kVersion6;
  }
}

// Gives a memory limit to the commands that can need more than one value.
void limit_memory(Command& command, std::size_t bytes);

// Sets kVersion7 on the commands whose behavior depends on it. Call it after limit_memory().
inline void mark_version7(Command& command) {
  const auto op = command.op;
  if (op == Op::kCall || op == Op::kAsk || op == Op::kAppend || op == Op::kSetRange ||
      op == Op::kFlush || command.memory_limit_kb != 0 || adds_code(op)) {
    command.flags |= kVersion7;
  }
}

// Gives a raised maximum value size to the commands that can produce a value.
inline void raise_value_limit(Command& command, std::size_t bytes) {
  const auto op = command.op;
  if (op == Op::kCall || op == Op::kAsk || op == Op::kAppend || op == Op::kSetRange) {
    command.value_limit = static_cast<std::uint32_t>(bytes);
  }
}
inline std::size_t value_limit_of(const Command& command, std::size_t configured) {
  return std::max<std::size_t>(command.value_limit, configured);
}

inline bool limits_growth(const Command& command) {
  return command.has(is_transaction(command.op) || is_once(command.op) ? kLimitsGrowth
                                                                       : kChecksGrowth);
}
inline bool may_exceed_memory(const Command& command) {
  return (is_transaction(command.op) || is_once(command.op)) && command.has(kMayExceedMemory);
}

inline bool closes_client(const Command& command) {
  return command.op == Op::kCloseClient || (command.op == Op::kUserClient && command.number2 == 1);
}
// The user who sent a KV.ONCE command; empty for the opcodes that name none.
inline ByteView once_user(const Command& command) {
  return command.op == Op::kUserClient || command.op == Op::kUserOnce ? command.args.back()
                                                                      : ByteView();
}

// Of kSet: what memcached's clients call the flags of a value, kept beside it and told by receipts.
std::uint32_t tag_of(const Command& command);

// Appends the command: op u8, flags varint, number and number2 zigzag varints, count varint, then
// each argument.
void encode(const Command& command, Bytes& out);

// False (and reader.ok() false) on malformed bytes. `command` is overwritten; its args borrow the
// reader's bytes.
bool decode(Reader& reader, Command& command);

// A run: consecutive commands of one node, numbered seq, seq + 1, ... under the node's client id.
// An entry's payload is runs, one behind another. Nodes send runs go-back-N: kv/ applies a run's
// commands only from the next expected number on, so a repeat is skipped and a gap is refused
// (kv/machine/machine.h).
struct RunHead {
  ClientId client;
  std::uint64_t first_seq = 0;  // from 1
  std::uint32_t count = 0;
  std::uint32_t bytes = 0;  // of the encoded commands that follow
  // The cluster version that its commands may rely on. It is stored in the top byte of `count`, as
  // 0 if it is below kFirstNamedVersion.
  std::uint32_t version = 0;
};
inline constexpr std::size_t kRunHeadBytes = 24;
// Of one transaction, or of a script's effects and reply, whatever the memory limit is. It leaves
// room in RunHead::bytes for the other commands of a run.
inline constexpr std::size_t kMaxCommandBytes = std::size_t{3} << 30;

void encode(const RunHead& head, Bytes& out);
std::optional<RunHead> decode_run_head(Reader& reader);

// Who numbers a node's commands: (node, incarnation, boot count), hashed to 64 bits, never 0.
ClientId client_of(NodeId node, Incarnation incarnation, std::uint64_t boot);

}  // namespace kvorum
