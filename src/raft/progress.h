// What a leader knows of one other member, and how it feeds it (Raft paper, 5.3; thesis, 10.2.1 on
// pipelining).
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>

#include "raft/chunk_queue.h"
#include "raft/log.h"
#include "raft/raft.h"

namespace kvorum::raft {

//              ack                          entries it needs are compacted
//   probe ------------> replicate        probe, replicate ------------> snapshot
//     ^                     |                 ^                            |
//     +---------------------+                 +----------------------------+
//      reject, or no ack in time               last chunk acknowledged (to replicate)
enum class PeerState : std::uint8_t {
  kProbe,      // one message at a time, until it is known where the logs agree
  kReplicate,  // optimistic: `next` runs ahead of the acks, bounded by Inflight
  kSnapshot,   // chunks, limited by TransferWindows
};
const char* to_string(PeerState state);

// Entries sent and not acknowledged, per message: flow control.
class Inflight {
 public:
  void sent(Index last, std::size_t bytes);
  void acknowledged(Index through);
  void clear();
  bool empty() const { return messages_.empty(); }
  bool full(const Options& options) const {
    return messages_.size() >= options.inflight_messages || bytes_ >= options.inflight_bytes;
  }

 private:
  struct Sent {
    Index last;
    std::size_t bytes;
  };
  std::deque<Sent> messages_;
  std::size_t bytes_ = 0;
};

// A snapshot on its way to a follower.
struct SnapshotSend {
  SnapshotSend(std::uint64_t number, TransferWindows* windows, NodeId follower)
      : stream(number), chunks(windows, follower) {}

  std::uint64_t stream;  // its number, in Message::tag: replies to an earlier stream don't count
  std::optional<SnapshotMeta> meta;  // known from chunk 0 on
  ChunkQueue<SnapshotChunk> chunks;
  bool reading = false;   // the next chunk is asked of the host
  bool has_last = false;  // all chunks have been read
  // So many chunks existed at the last rewind. Their rejections cause no other before a timeout.
  std::uint64_t read_at_rewind = 0;
};

struct Peer {
  explicit Peer(NodeId id, Index next_index, Instant now)
      : node(id), next(next_index), last_heard(now) {}

  // Goes on one message at a time from `from`.
  void probe_from(Index from);
  // The logs agree through `match`: goes on optimistically from there.
  void replicate_after_match();
  // Whether another kAppend may go out now.
  bool may_send(const Options& options) const;
  void sent(Index last, std::size_t bytes);
  // Something is out for which the other side owes an answer, or has to be asked of the host again.
  // The last one that it has if nothing was lost.
  Index sent_through() const { return probe_sent ? probe_last : next.prev(); }
  Instant alive_at() const { return std::max(last_heard, moved_at); }
  bool waits() const { return !inflight.empty() || probe_sent || (snapshot && !snapshot->reading); }

  NodeId node;
  PeerState state = PeerState::kProbe;
  Index match;                        // highest index known to be on its disk and equal to ours
  Index next;                         // the next to send; stays while a probe of it is out
  std::optional<Position> last_sent;  // also if that entry is only on the disk
  Inflight inflight;
  bool probe_sent = false;
  Index probe_last;                // of the probe that is out
  std::optional<Index> load_prev;  // a LoadRequest is out, for the entries behind this one
  std::optional<SnapshotSend> snapshot;
  Instant paused_until = Instant::min();  // by CatchUpPace::move_rate()
  Index paced_through;        // later entries are new writes, with which it has to keep up
  Duration snapshot_pause{};  // before a new transfer, if it rejects this one

  Instant last_heard;
  Instant promised_at = Instant::min();  // the newest send time of a heartbeat that it echoed
  Instant moved_at = Instant::min();     // bytes of a long message from it, or to it
  Instant retry_at = Instant::max();     // when what was sent counts as lost
  Duration retry_wait{};                 // doubles from try to try; zero: at its beginning

  std::uint64_t read_round = 0;  // highest heartbeat round it answered
  bool confirms_first = true;    // that round still lacked a majority when the answer arrived
  Index commit_told;             // the commit index it knows of once all that was sent arrives
  Index notify;                  // it waits for this one's commit: tell it at once
  Index offered;                 // the highest offer that it was sent
  bool wants_commits = false;    // as of its last reply

  // Its log ended below what it had acknowledged. Until match is here again, nothing that it says
  // counts.
  std::optional<Index> lost_below;
};

}  // namespace kvorum::raft
