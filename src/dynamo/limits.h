// How much of everything the core keeps, sends or looks at.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <limits>

#include "base/time.h"
#include "dynamo/records/table.h"

namespace kvorum::dynamo {

// Bounds. What is beyond them is refused, or left to anti-entropy.
inline constexpr std::size_t kRequests = 100'000;                 // open at a time
inline constexpr std::size_t kBatchBytes = std::size_t{1} << 20;  // of rows in one message
inline constexpr std::size_t kFirstBatchBytes = 4096;  // that it has room for from the beginning
inline constexpr std::size_t kFirstBatchPrints = 64;   // reserved in a new batch of fingerprints
inline constexpr std::size_t kReadKeys = 256;          // in one kRead
inline constexpr std::size_t kSpareReads = 1000;       // kept for those to come, ...
inline constexpr std::size_t kSpareKeyBytes = 256;     // ... if they were of no longer a key
// Background messages wait for the next urgent one: so long, or until there is so much.
inline constexpr Duration kCompanyWait = 1ms;
inline constexpr std::size_t kCompanyBytes = std::size_t{32} << 10;
// A partition with this many changed records is written before its interval ends. They are still in
// the cache then, and the write is short.
inline constexpr std::size_t kChangedRows = 256;
// Once an iteration has written this many records at the end of an interval, the remaining
// partitions wait for the next iteration.
inline constexpr std::size_t kDueRows = 512;
inline constexpr std::size_t kPrintsPerTurn = 1000;
inline constexpr std::size_t kPrintsPerSecond = 20'000;
inline constexpr std::size_t kHintRows = 256;   // sent or examined at a time
inline constexpr std::size_t kRounds = 4;       // of anti-entropy at a time
inline constexpr std::size_t kListRanges = 64;  // listed at a time, at most
inline constexpr std::size_t kListPrints = 65'536;
// Records that a round transfers, and fingerprints that it lists, in one message: this many for
// each millisecond of the round trip, so that steps are short nearby and few across long links.
inline constexpr std::size_t kStepRows = 128;
inline constexpr std::size_t kStepPrints = 1024;
inline constexpr std::int64_t kMaxStepScale = 32;
inline constexpr std::size_t kPushBytes = std::size_t{256} << 10;
// The bytes of a step that may have so many records: kBatchBytes at the largest scale.
constexpr std::size_t step_bytes(std::size_t rows) {
  return std::clamp(rows * (kBatchBytes / kStepRows / kMaxStepScale), kPushBytes, kBatchBytes);
}
inline constexpr std::uint32_t kLeaves = Table::kLastLevelRanges;
static_assert(Table::kFanOut == 1 << 4);
// What one event-loop iteration examines in the search for records that can be dropped.
inline constexpr Table::Slice kScanSlice{128, std::size_t{256} << 10, 64};
inline constexpr std::size_t kReleasedRows = 512;  // of dropped tables, freed in one iteration
inline constexpr std::size_t kActors = 1024;       // of one partition; beyond: nothing is dropped
inline constexpr std::uint64_t kForwarded = 4096;  // numbers of a sender that are remembered
inline constexpr std::size_t kSenders = 1024;
inline constexpr std::size_t kScratchBytes = std::size_t{64} << 10;  // kept, of a scratch value
inline constexpr std::size_t kLogLines = 100;                        // of one turn
// Of messages that wait for values, in all partitions. Further ones count as lost, but a partition
// may always hold one message, or kMinParkedBytes.
inline constexpr std::size_t kParkedBytes = std::size_t{16} << 20;
inline constexpr std::size_t kMinParkedBytes = std::size_t{256} << 10;

// Messages wait so long, at most, for the log to have the causes of a write (held_effects.h). After
// that only those with its record wait, and at most so many more bytes of them.
inline constexpr Duration kCauseWait = 100ms;
inline constexpr std::size_t kHeldEffectBytes = std::size_t{16} << 20;

// Longer than rows of a node that is no more are on their way: in a message, a read, or behind a
// value that the disk has.
inline constexpr Duration kOnTheWay = 60s;

// A request or its answer is lost if a long message that began so much later is still ahead of it.
inline constexpr Duration kMaxLinkQueueTime = 10s;

// An answer of this size shows that the later ones of its sender are queued on the link, not lost.
inline constexpr std::size_t kLongAnswerBytes = std::size_t{16} << 10;

// How far ahead bounds are asked for.
inline constexpr std::uint64_t kCounterAhead = std::uint64_t{1} << 20;
inline constexpr std::int64_t kStampAheadMs = 3000;

// After a start, writes wait at most this long for the other nodes' time.
inline constexpr Duration kClusterTimeWait = 1s;

// Numbers of requests and messages; those of forwarded writes are counters, and below.
inline constexpr std::uint64_t kFirstId = std::uint64_t{1} << 62;

// `known` of a replica that is no more, once all that is left of it has been seen.
inline constexpr std::uint64_t kClosed = std::numeric_limits<std::uint64_t>::max();

}  // namespace kvorum::dynamo
