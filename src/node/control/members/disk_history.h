// The marks that a data directory has reached, and those that other nodes have reported of theirs.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>

#include "base/bytes.h"
#include "base/ids.h"

namespace kvorum::node {

// A point in the life of a data directory.
struct DiskMark {
  Incarnation disk;
  std::uint64_t run = 0;    // random for each start of the node
  std::uint64_t count = 0;  // rises with each mark, also across starts

  friend bool operator==(const DiskMark&, const DiskMark&) = default;
};

using DiskMarks = std::deque<DiskMark>;  // oldest first
Bytes encode_marks(const DiskMarks& marks);
std::optional<DiskMarks> decode_marks(ByteView bytes);

struct DiskHistory {
  static constexpr std::size_t kMaxRuns = 64;
  static constexpr std::size_t kMaxPeerDisks = 128;

  DiskMarks runs;   // the last mark of each
  DiskMarks peers;  // the last mark of each directory, also of replaced ones
  // A run has continued the leaderless counters before any peer could check this directory.
  bool wrote_unchecked = false;

  DiskMark advance(Incarnation disk, std::uint64_t run);
  // Returns whether the mark is the first of its run.
  bool note_peer(const DiskMark& mark);
  // Whether the directory has once reached this mark, and has lost it. False if the mark is older
  // than all runs that are kept.
  bool has_lost(const DiskMark& mark) const;

  Bytes encode() const;
  static std::optional<DiskHistory> decode(ByteView bytes);
};

}  // namespace kvorum::node
