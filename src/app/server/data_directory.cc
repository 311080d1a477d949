#include "app/server/data_directory.h"

#include <fcntl.h>
#include <spdlog/spdlog.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <system_error>

#include "node/cluster/identity.h"
#include "node/resources/memory_plan.h"

namespace kvorum::app {
namespace {

// Of the reserve, what merges and checkpoints leave alone; as much is taken beforehand.
constexpr std::uint64_t kOwnReserveBytes = std::uint64_t{16} << 20;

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
  const auto identity = open_data_directory(path, config).and_then([](const auto& store) {
    return node::read_identity(*store);
  });
  if (identity && *identity) {
    config.cluster = (*identity)->cluster;
  }
}

// RocksDB holds a POSIX write lock on the whole file LOCK.
void unless_in_use(const std::string& path, const std::function<void()>& change) {
  const int file = ::open((path + "/LOCK").c_str(), O_RDWR | O_CLOEXEC);
  struct flock lock {};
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
  std::error_code error;
  if (std::filesystem::create_directories(path, error)) {
    std::error_code unsupported;  // by some file systems
    std::filesystem::permissions(path, std::filesystem::perms::others_all,
                                 std::filesystem::perm_options::remove, unsupported);
  }
  if (error) {
    return fail(ErrorCode::kIo, "{}: {}", path, error.message());
  }
  store::RocksOptions options;
  options.path = path;
  options.create = true;
  // Clients are refused at the reserve; what the node writes by itself may use all of it.
  options.low_bytes = config.reserve_bytes;
  options.reserve_bytes = std::min<std::uint64_t>(config.reserve_bytes / 4, kOwnReserveBytes);
  options.held_bytes = options.reserve_bytes;
  options.rotate_bytes = node::plan_memory(config.memory_budget_bytes.value_or(0)).memtable_bytes;
  options.notice = [](const std::string& text) { spdlog::warn("{}", text); };
  return store::open_rocks(options);
}

}  // namespace kvorum::app
