// Assigns the versions of a partition's writes.
//
// From cluster version 21 on, a version is the larger of the last one plus one, and log time in
// microseconds. A restore, a recovery and a keyspace that is created again all reuse log indexes,
// but not times. Before the partition's first run of that version, it is the command's LogPosition.
// In group 0, whose versions no client sees, it always is.
#pragma once

#include <algorithm>
#include <cstdint>

#include "base/mutant.h"
#include "base/time.h"
#include "model/cluster/meta.h"
#include "model/command.h"
#include "model/entry.h"

namespace kvorum::kv {

class VersionCounter {
 public:
  static constexpr std::uint32_t kTimedSince = 21;  // the cluster version

  // `timed` is the stored result of timed().
  VersionCounter(PartitionId partition, Version timed) : partition_(partition), timed_(timed) {}

  void begin_entry(Index index, WallMs log_time) {
    if (timed_ == Version()) {
      expiry_ = {LogPosition::at(index, 0).packed - 1};
    } else {
      expiry_ = timed_ = {std::max(timed_.packed + 1, microseconds(log_time))};
    }
  }
  // Returns the version of the run's first command. Those of the others follow it.
  Version begin_run(const RunHead& head, LogPosition first, WallMs log_time) {
    if (timed_ == Version()) {
      if (head.version < kTimedSince || partition_ == kMetaPartition ||
          KVORUM_MUTANT(kVersionsByIndex)) {
        return {first.packed};
      }
      timed_ = {std::max(last(first.index()).packed, microseconds(log_time))};
    }
    const Version version{timed_.packed + 1};
    timed_.packed += head.count;
    return version;
  }

  // Of what the current entry's stamp expires: below the versions of its commands, so that WATCH
  // notices both changes.
  Version expiry() const { return expiry_; }
  // No key has a higher version, and all later entries have.
  Version last(Index applied) const {
    return timed_ != Version() ? timed_ : Version{LogPosition::at(applied, UINT16_MAX).packed};
  }
  // The last version, or 0 while versions are log positions.
  Version timed() const { return timed_; }

 private:
  // JavaScript needs versions below 2^53, so an absurd time must leave room for counting.
  static std::uint64_t microseconds(WallMs time) {
    constexpr std::int64_t kLatestMs = 8'000'000'000'000;  // in the year 2223
    return 1000 * static_cast<std::uint64_t>(std::clamp<std::int64_t>(time.value(), 0, kLatestMs));
  }

  PartitionId partition_;
  Version timed_;
  Version expiry_;
};

}  // namespace kvorum::kv
