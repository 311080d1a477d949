// Opens a node's data directory with the settings of its cluster.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "app/common/config/config.h"
#include "model/cluster/members.h"
#include "node/base/cluster/identity.h"
#include "store/store.h"

namespace kvorum::app {

// Whether a node has stored anything there.
bool is_data_directory(const std::string& path);

// For cluster = "auto": sets the id that the directory has, if any.
void adopt_stored_cluster_id(const std::string& path, ClusterConfig& config);

// Calls `change` while holding the database's lock; does nothing if another process holds it. This
// process must not have the database open.
void unless_in_use(const std::string& path, const std::function<void()>& change);

// Creates it if it does not exist. kLocked: another process has it open.
Result<std::unique_ptr<store::Store>> open_data_directory(const std::string& path,
                                                          const ClusterConfig& config);

// Only for reading the named records of an existing one. It does not read all data first.
Result<std::unique_ptr<store::Store>> peek_data_directory(const std::string& path,
                                                          const ClusterConfig& config);

// Of the directory that this process has opened last.
const std::shared_ptr<store::LoadProgress>& load_progress();

struct DirectoryState {
  std::optional<node::Identity> identity;  // nothing: it is no node's
  MemberList members;
};
// Fails if a node could not use the directory. Creates it, but no database in it.
Result<DirectoryState> inspect_directory(const std::string& path);

// Moves a removed node's files into a subdirectory, whose path it returns, and leaves a mark. The
// directory itself stays, since it may be a mount point.
Result<std::string> set_aside(const std::string& path, NodeId node);
// Completes a set_aside() that was interrupted, if any.
Result<void> finish_setting_aside(const std::string& path);
// A node that has bootstrapped beside its real cluster must not serve again by itself.
void mark_superseded(const std::string& path, const std::string& reason);
Result<void> check_not_superseded(const std::string& path);

bool holds_removal_mark(const std::string& path);
void clear_removal_mark(const std::string& path);

}  // namespace kvorum::app
