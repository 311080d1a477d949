// What leaderless replicas say to one another, as plain structs; wire/peer.h turns them into
// frames. Everything is safe to lose, repeat and reorder: rows merge, requests time out, repair
// runs again.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/time.h"
#include "dynamo/convergence/frontier.h"
#include "dynamo/records/key_list.h"
#include "dynamo/records/row_list.h"
#include "dynamo/records/table.h"
#include "dynamo/records/version.h"

namespace kvorum::dynamo {

enum class MessageType : std::uint8_t {
  kRows = 0,  // rows to merge; the answer, kRowsDone, comes when they are as durable as asked
  kRowsDone = 1,
  kRead = 2,  // what do you have of these keys, if it is not what I have?
  kReadDone = 3,
  kWrite = 4,  // from a node that holds no replica: be my coordinator. One command
  kWriteDone = 5,
  kPrints = 6,      // do you have these keys as I have them?
  kSync = 7,        // anti-entropy: sums of ranges to compare, and ranges to be listed
  kSyncDone = 8,    // the sums one level deeper of the ranges that differ; the lists
  kPrintsDone = 9,  // the rows of those that differ, an empty one for a key that is not there
  kFrontiers = 10,  // requests the frontiers of the replicas in `known`
  kFrontiersDone = 11,
  kQuery = 12,  // with conflict=merge, from a node that holds no replica: a read to coordinate
  kQueryDone = 13,
};

// Why a kRows message carries its rows. A batch may have several purposes.
enum Purpose : std::uint8_t {
  kForWrite = 1 << 0,
  kForReadRepair = 1 << 1,
  kForHint = 1 << 2,
  kForAntiEntropy = 1 << 3,
  kForStaleSender = 1 << 4,  // the receiver has sent a value that was deleted since
};

// Of `sure_of`: whatever R is.
inline constexpr std::uint8_t kAnyRead = 255;

// Where a message stands among those of its link that bring newly written rows (cover.cc).
struct Place {
  std::uint64_t number = 0;    // its own, or of the last one before it; 0: it says nothing
  std::uint64_t previous = 0;  // of the last one before it
  std::uint64_t upto = 0;      // all that its sender made up to it has left; 0: it says nothing

  friend bool operator==(const Place&, const Place&) = default;
};

// A log time that group 0's leader of that term has reached. Term 0: none is known.
struct ReachedTime {
  Term term;
  WallMs time;

  friend auto operator<=>(const ReachedTime&, const ReachedTime&) = default;
};

// The time by which a node decides on expiry. It treats deadlines up to `earliest` as passed, and
// has confirmed none after `latest`. The two differ only after a start. The default is unknown.
struct TimeRange {
  WallMs earliest;
  WallMs latest = WallMs(std::numeric_limits<std::int64_t>::max());

  friend bool operator==(const TimeRange&, const TimeRange&) = default;
};

// A message is about one partition, and batches a turn's work for its receiver. `id` is its
// sender's number for it and comes back in the answer; 0: no answer is wanted.
struct Message {
  MessageType type = MessageType::kRows;
  NodeId from;
  NodeId to;
  PartitionId partition;
  Generation generation;  // of the partition's rows at the sender; another one: dropped
  std::uint64_t id = 0;
  Incarnation incarnation;  // sender's: who stands behind what it says it knows
  // Of this partition at the sender (core.h, stable cut): what it has seen without a gap, and what
  // it says about that is on its disk; what it knows that every replica has seen.
  Context known;  // kSync, kSyncDone; kReadDone with id 0: the open actors (closing.cc)
  Context cut;    // kSync, kSyncDone, kReadDone
  // What the sender has of this partition without a gap, be it on its disk or not.
  Context cover;                    // kSync, kSyncDone; kReadDone, if it was asked for
  bool lacks_room = false;          // never sent: the receiver of a kReadDone cannot store its rows
  bool wants_cover = false;         // kRead
  bool wants_sync = false;          // kRows, kWrite: ack after a sync, whatever your configuration
  Place place;                      // kRows, kReadDone with a cover
  std::vector<Frontier> frontiers;  // any type: the sender's own; kFrontiersDone: those requested
  // With conflict=merge, a row may be a patch. In kRead and kPrints, they are the sender's contexts
  // of large records, as empty patches (merge/patch.h).
  RowList rows;
  // kRead. kPrints of read repair: one for each print. Their answers: those whose rows did not fit.
  KeyList keys;
  std::vector<std::pair<Range, std::uint64_t>> sums;  // kSync, kSyncDone
  // kPrints, kRead: 0 for a key that is not there. kRead: without the keys' hashes. kPrintsDone of
  // anti-entropy: those that did not fit, ask again. kSyncDone: all keys of `ranges`.
  std::vector<KeyPrint> prints;
  std::vector<Range> ranges;  // kSync, kSyncDone: of the last level
  Bytes command;              // kWrite: an encoded WriteRequest; kWriteDone: an encoded WriteResult
  bool hint = false;          // kRows: kept for somebody else until it is back (sloppy quorum)
  NodeId hint_for;
  bool refilling = false;  // kReadDone: the sender may lack what it had before it lost data
  std::uint8_t sure_of = kAnyRead;  // kReadDone, kSync, kSyncDone: the largest R of reads for which
                                    // its rows count (core.h)
  std::uint64_t placement = 0;      // its number at the sender
  std::uint64_t copied = 0;         // the sender's (move.cc)
  Share share = Share::kCount;      // kWrite
  // kReadDone, kQueryDone: a counter of the sender that the readers' tokens need (unconfirmed.h).
  std::uint64_t exposed = 0;
  ReachedTime reached;  // kReadDone; the node sets and reads it (node/base/cluster/clock.h)
  // kRead, kSync and their answers: the sender's. The receiving node advances its clock to it.
  std::optional<TimeRange> time;
  std::uint8_t purposes = 0;  // for message traces and the link's queue; not sent

  // No client waits for it.
  bool is_bulk() const { return purposes == kForAntiEntropy || purposes == kForHint; }

  friend bool operator==(const Message&, const Message&) = default;
};

}  // namespace kvorum::dynamo
