// What a leader asks the disk to read for a follower, and the answers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "model/entry.h"
#include "raft/message.h"

namespace kvorum::raft {

struct LoadRequest {  // read entries [prev_index + 1, ...] up to max_bytes, with the term of
                      // prev_index
  NodeId to;
  Index prev_index;
  Index last_index;  // no further than this
  std::size_t max_bytes = 0;
};
struct SnapshotRead {  // chunk 0 opens a new snapshot for this follower
  NodeId to;
  std::uint64_t chunk = 0;
};

struct Loaded {  // answer to LoadRequest; empty entries: they are gone (compacted), send a snapshot
  NodeId to;
  Index prev_index;
  Term prev_term;
  std::vector<Entry> entries;
};
struct SnapshotChunk {  // answer to SnapshotRead; empty optional meta: no snapshot can be had now,
                        // ask again later
  NodeId to;
  std::optional<SnapshotMeta> meta;
  std::uint64_t chunk = 0;
  bool last = false;
  Bytes data;
};

}  // namespace kvorum::raft
