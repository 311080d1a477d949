#include "app/common/host/data_directory.h"

#include <fcntl.h>
#include <spdlog/spdlog.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <system_error>
#include <vector>

#include "app/common/files.h"
#include "node/base/cluster/identity.h"
#include "node/base/cluster/membership.h"
#include "node/base/resources/memory_plan.h"
#include "store/file_quota.h"

namespace kvorum::app {
namespace {

// Of the reserve, what merges and checkpoints leave alone; as much is taken beforehand.
constexpr std::uint64_t kOwnReserveBytes = std::uint64_t{16} << 20;

constexpr const char* kRemovalMark = "removed";  // holds the name of the subdirectory
// Collects the files, and gets its final name when it has all of them.
constexpr const char* kUnfinishedAside = "removed-node.partial";

constexpr const char* kSupersededMark = "superseded";  // holds the reason
// The names of everything that a node or its store puts into the directory.
constexpr const char* kDataFileNames =
    R"(CURRENT|FORMAT|IDENTITY|LOCK|LOG(\.old\.\d+)?|ROOM|QUOTA|(\d\.)?CHECKPOINT|)"
    R"((MANIFEST|OPTIONS)-\d+|)"
    R"((OPTIONS-)?\d{6,}\.(log|sst|blob|dbtmp|torn)|cluster\.toml|removed(-node.*)?|superseded|)"
    R"(BIRTH(\.new)?|unreplicated-.*|lost\+found)";

Result<void> create_data_directory(const std::string& path) {
  std::error_code error;
  std::filesystem::create_directories(path, error);
  close_own_files(path, kDataFileNames);
  return error ? fail(ErrorCode::kIo, "{}: {}", path, error.message()) : Result<void>();
}

Result<void> move_files_aside(const std::filesystem::path& root, const std::string& name) {
  std::error_code error;
  std::vector<std::filesystem::path> files;
  for (std::filesystem::directory_iterator at(root, error), end; !error && at != end;
       at.increment(error)) {
    const auto file = at->path().filename().string();
    if (file != "lost+found" && !file.starts_with(kRemovalMark) && !file.starts_with('.')) {
      files.emplace_back(file);
    }
  }
  for (auto file = files.begin(); !error && file != files.end(); ++file) {
    std::filesystem::rename(root / *file, root / kUnfinishedAside / *file, error);
  }
  if (!error) {
    std::filesystem::rename(root / kUnfinishedAside, root / name, error);
  }
  return error ? fail(ErrorCode::kIo, "cannot move the files in {} to {}: {}", root.string(), name,
                      error.message())
               : Result<void>();
}

store::RocksOptions store_options(const std::string& path, const ClusterConfig& config) {
  store::RocksOptions options;
  options.path = path;
  options.create = true;
  // Clients are refused at the reserve; what the node writes by itself may use all of it.
  options.low_bytes = config.reserve_bytes;
  options.reserve_bytes = std::min<std::uint64_t>(config.reserve_bytes / 4, kOwnReserveBytes);
  options.held_bytes = options.reserve_bytes;
  const auto plan = node::plan_memory(config.memory_budget_bytes.value_or(0));
  options.rotate_bytes = plan.memtable_bytes;
  options.memtables = plan.memtables;
  options.deferred_tables =
      std::min(plan.deferred_tables, static_cast<int>(store::file_quota().tables / 4));
  if (const auto budget = config.memory_budget_bytes.value_or(0); budget != 0) {
    options.lookup_data_bytes = budget / 2;
  }
  if (config.key_memory_limit != 0) {  // it follows the node's share, whatever the budget
    options.lookup_cache_bytes =
        std::min<std::size_t>(options.lookup_cache_bytes, config.key_memory_limit / 4);
  }
  options.notice = [](const std::string& text) { spdlog::warn("{}", text); };
  options.progress = load_progress();
  return options;
}

}  // namespace

bool is_data_directory(const std::string& path) {
  std::error_code unreadable;
  return std::filesystem::exists(std::filesystem::path(path) / "CURRENT", unreadable);
}

// If the directory cannot be read, the start reports the cause when it opens it again.
void adopt_stored_cluster_id(const std::string& path, ClusterConfig& config) {
  if (!config.cluster_is_automatic || config.store == "mem" || !is_data_directory(path)) {
    return;
  }
  const auto identity = peek_data_directory(path, config).and_then([](const auto& store) {
    return node::read_identity(*store);
  });
  if (identity && *identity) {
    config.cluster = (*identity)->cluster;
  }
}

// RocksDB holds a POSIX write lock on the whole file LOCK.
void unless_in_use(const std::string& path, const std::function<void()>& change) {
  const int file = ::open((path + "/LOCK").c_str(), O_RDWR | O_CLOEXEC);
  struct flock lock{};
  lock.l_type = F_WRLCK;
  if (file < 0 ? errno == ENOENT : ::fcntl(file, F_SETLK, &lock) == 0) {
    change();
  }
  if (file >= 0) {
    ::close(file);
  }
}

Result<std::unique_ptr<store::Store>> open_data_directory(const std::string& path,
                                                          const ClusterConfig& config) {
  if (auto created = create_data_directory(path); !created) {
    return std::unexpected(std::move(created.error()));
  }
  return store::open_rocks(store_options(path, config));
}

Result<std::unique_ptr<store::Store>> peek_data_directory(const std::string& path,
                                                          const ClusterConfig& config) {
  auto options = store_options(path, config);
  options.peeks = true;
  return store::open_rocks(options);
}

const std::shared_ptr<store::LoadProgress>& load_progress() {
  static const auto progress = std::make_shared<store::LoadProgress>();
  return progress;
}

Result<DirectoryState> inspect_directory(const std::string& path) {
  if (is_data_directory(path)) {
    return peek_data_directory(path, ClusterConfig()).and_then([](const auto& store) {
      return node::read_identity(*store).and_then([&](const auto& identity) {
        return node::read_members(*store).transform(
            [&](const MemberList& members) { return DirectoryState{identity, members}; });
      });
    });
  }
  return create_data_directory(path).and_then([&]() -> Result<DirectoryState> {
    if (::access(path.c_str(), R_OK | W_OK | X_OK) != 0) {
      return fail(ErrorCode::kIo, "{}: {}", path, std::generic_category().message(errno));
    }
    // The store refuses what is left of a database; such a node must not pass for an empty one.
    std::error_code error;
    for (std::filesystem::directory_iterator at(path, error), end; !error && at != end;
         at.increment(error)) {
      if (const auto& file = at->path(); file.filename() == "cluster.toml" ||
                                         file.extension() == ".sst" || file.extension() == ".log") {
        return fail(ErrorCode::kIo,
                    "{} has the file {}, but is not the intact data directory of a single node; "
                    "choose an empty directory",
                    path, file.filename().string());
      }
    }
    return DirectoryState();
  });
}

Result<std::string> set_aside(const std::string& path, NodeId node) {
  const std::filesystem::path root(path);
  std::error_code unreadable;
  auto name = fmt::format("removed-node-{}", node.value());
  while (std::filesystem::exists(root / name, unreadable)) {  // of an earlier cluster
    name += '+';
  }
  return replace_file(root / kRemovalMark, name)
      .and_then([&] { return create_data_directory(root / kUnfinishedAside); })
      .and_then([&] { return finish_setting_aside(path); })
      .transform([&] { return (root / name).string(); });
}

Result<void> finish_setting_aside(const std::string& path) {
  const std::filesystem::path root(path);
  if (std::error_code unreadable; !std::filesystem::exists(root / kUnfinishedAside, unreadable)) {
    return {};
  }
  return read_file(root / kRemovalMark).and_then([&](const std::string& name) {
    Result<void> moved = fail(ErrorCode::kLocked, "another process is using {}", path);
    unless_in_use(path, [&] { moved = move_files_aside(root, name); });
    return moved;
  });
}

void mark_superseded(const std::string& path, const std::string& reason) {
  if (const auto marked = replace_file(std::filesystem::path(path) / kSupersededMark, reason);
      !marked) {
    spdlog::error("{}", marked.error().detail);
  }
}

Result<void> check_not_superseded(const std::string& path) {
  const auto mark = std::filesystem::path(path) / kSupersededMark;
  const auto reason = read_file(mark);
  return reason ? fail(ErrorCode::kIdentity, "{}. To serve this directory anyway, delete {}",
                       *reason, mark.string())
                : Result<void>();
}

bool holds_removal_mark(const std::string& path) {
  std::error_code unreadable;
  return std::filesystem::exists(std::filesystem::path(path) / kRemovalMark, unreadable);
}

void clear_removal_mark(const std::string& path) {
  std::error_code ignored;
  std::filesystem::remove(std::filesystem::path(path) / kRemovalMark, ignored);
}

}  // namespace kvorum::app
