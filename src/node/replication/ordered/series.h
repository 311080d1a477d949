// A series carries one long payload of commands in consecutive log entries of one term, its parts
// (docs/internals/evaluation.md, "Series"). The state machine gets the whole payload or none of it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/time.h"
#include "model/entry.h"
#include "raft/raft.h"

namespace kvorum::node {

// The payload of an entry of type kPart.
struct SeriesPart {
  Index first;  // of the series
  Index last;
  ByteView bytes;

  Bytes encode() const;
  static std::optional<SeriesPart> of(const Entry& entry);
};

// Whether the entry begins a series with commands of this client.
bool begins_series_of(const Entry& entry, ClientId client);

// Proposes the parts of one series at the leader, a few at a time, so that no event-loop iteration,
// message or disk write is long. It must be destroyed when the leader's term ends.
class SeriesWriter {
 public:
  static constexpr std::uint64_t kMaxUncommittedParts = 8;

  enum class Status : std::uint8_t {
    kWaiting,      // for earlier parts to commit
    kRefused,      // by Raft, for now
    kInterrupted,  // by another entry, so every replica discards the series
    kDone,
  };

  // The first part gets the index `first`, and the stamp with which the commands are applied.
  // `origin` is told at once when the last part commits.
  SeriesWriter(SharedBytes payload, std::size_t part_bytes, Index first, WallMs stamp,
               NodeId origin);

  // Whether write() would not return kWaiting at once.
  bool has_work(const raft::Raft& raft) const;
  Status write(raft::Raft& raft, Now log_now);

 private:
  SharedBytes payload_;
  std::size_t part_bytes_;
  Index first_;
  Index last_;
  Index next_;
  WallMs stamp_;
  NodeId origin_;
};

// These look at the series at the front of the committed entries that are not applied.

// Whether it has neither ended nor been interrupted, so that nothing can be applied.
bool is_series_open(const std::deque<Entry>& committed);
// Whether its first part has been removed, and another one follows.
bool is_inside_series(const std::deque<Entry>& committed);
// For a series that is not open. A complete one becomes an entry with all its commands, followed by
// empty parts; an interrupted one stays as it is. It may yield, and entries may be appended
// meanwhile.
void join_series(std::deque<Entry>& committed);
// After join_series(): the index of the last part, or of the first entry if that is no series.
Index last_joined_index(const std::deque<Entry>& committed);

}  // namespace kvorum::node
