// The times of the last completed backup and of the history's end. Group 0 stores them, so all
// nodes report the same ones.
#pragma once

#include <functional>
#include <optional>

#include "base/time.h"
#include "node/base/cluster/metadata_change.h"

namespace kvorum::node {

// When the cut of that backup was taken. Empty if the cluster has recorded none.
std::optional<WallMs> last_backup_time(const kv::Machine& group0);
// Until when a follower has stored the logs of all partitions. Empty without a follower.
std::optional<WallMs> history_time(const kv::Machine& group0);

// Returns the time of the backup that a connection has completed.
using CompletedBackup = std::function<Result<WallMs>(ConnId)>;

// KV.BACKUP DONE. It overwrites a later time too, which may come from a wrong clock.
RequestPtr make_last_backup_change(const MetadataChange::Deps& deps, CompletedBackup completed);
// KV.BACKUP CONFIRM, or FORGET without a time.
RequestPtr make_history_time_change(const MetadataChange::Deps& deps, std::optional<WallMs> time);

}  // namespace kvorum::node
