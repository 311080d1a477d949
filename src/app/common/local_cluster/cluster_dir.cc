#include "app/common/local_cluster/cluster_dir.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <fstream>
#include <regex>
#include <system_error>
#include <utility>
#include <vector>

#include "app/common/config/trust.h"
#include "app/common/files.h"
#include "base/parse.h"

namespace kvorum::app {
namespace {

namespace fs = std::filesystem;

constexpr std::streamoff kLogTail = 4096;
constexpr const char* kZonesFile = "zones.txt";
constexpr const char* kVerboseMarker = "verbose";
constexpr const char* kRecordMarker = "record";

Result<void> set_cluster_marker(const fs::path& path, bool is_set) {
  if (is_set) {
    return replace_file(path, "");
  }
  std::error_code error;
  fs::remove(path, error);
  return error ? fail(ErrorCode::kIo, "{}: {}", path.string(), error.message()) : Result<void>();
}

void erase_node_table(std::string& text, NodeId node) {
  constexpr std::string_view kHeader = "\n[[node]]";
  const auto key = text.find("\nid = " + std::to_string(node.value()) + '\n');
  const auto begin = key == std::string::npos ? key : text.rfind(kHeader, key);
  if (begin != std::string::npos) {
    text.erase(begin, text.find(kHeader, key) - begin);
  }
}

}  // namespace

ClusterDir::ClusterDir(const std::string& path)
    : shown_(path), root_(fs::weakly_canonical(fs::absolute(path)).lexically_normal()) {
  if (!root_.has_filename()) {
    root_ = root_.parent_path();
  }
}

Result<ClusterConfig> ClusterDir::config() const {
  if (!has_config()) {
    return fail(ErrorCode::kConfig, "there is no cluster in {}", shown_);
  }
  auto config = load_config(config_path());
  if (config) {
    trust_nodes(*config);
  }
  return config;
}

Result<void> ClusterDir::write_config(const ClusterConfig& config) const {
  const auto text = format_config(config);
  return config.password.empty() ? replace_file(config_path(), text)
                                 : write_secret(config_path(), text);
}

Result<void> ClusterDir::append_node(const NodeConfig& node) const {
  return read_file(config_path(), kMaxConfigBytes).and_then([&](const std::string& text) {
    return replace_file(config_path(), text + format_node(node));
  });
}

// The rest of the file stays as it was written, except for replica counts above the number of
// nodes.
Result<void> ClusterDir::erase_nodes(const std::vector<NodeId>& nodes) const {
  auto config = load_config(config_path());
  auto text = config.and_then(
      [this](const ClusterConfig&) { return read_file(config_path(), kMaxConfigBytes); });
  if (!text) {
    return std::unexpected(text.error());
  }
  for (const auto node : nodes) {
    erase_node_table(*text, node);
  }
  std::erase_if(config->nodes, [&](const NodeConfig& one) { return has_node(nodes, one.id); });
  for (auto count = config->nodes.size() + 1; count <= Keyspace::kMaxReplicas; ++count) {
    *text = std::regex_replace(*text, std::regex(fmt::format(R"(\n[nwr] *= *{}\b.*)", count)), "");
  }
  if (const auto edited = parse_config(*text, config_path());
      edited && edited->nodes.size() == config->nodes.size()) {
    return replace_file(config_path(), *text);
  }
  for (auto* count : {&config->main.n, &config->main.w, &config->main.r}) {
    *count = std::min(*count, static_cast<std::uint8_t>(config->nodes.size()));
  }
  return write_config(*config);
}

NodeZones ClusterDir::zones() const {
  NodeZones zones;
  std::ifstream file(root_ / kZonesFile);
  std::uint32_t id = 0;
  for (std::string zone; file >> id >> zone;) {
    zones[NodeId(id)] = zone;
  }
  return zones;
}

Result<void> ClusterDir::write_zones(const NodeZones& zones) const {
  std::string text;
  for (const auto& [node, zone] : zones) {
    text += zone.empty() ? "" : std::to_string(node.value()) + ' ' + zone + '\n';
  }
  return text.empty() && this->zones().empty() ? Result<void>()
                                               : replace_file(root_ / kZonesFile, text);
}

Result<void> ClusterDir::lock(bool create) {
  std::error_code error;
  if (create) {
    fs::create_directories(root_, error);
  }
  if (!error && !fs::is_directory(root_, error)) {
    error = error ? error : std::make_error_code(std::errc::not_a_directory);
  }
  if (error) {
    return fail(ErrorCode::kIo, "{}: {}", shown_, error.message());
  }
  close_own_files(root_, R"(node\d+(\.(log|pid|trace))?|cluster\.toml|formed|lock)");
  return take_lock(false);
}

Result<void> ClusterDir::take_lock(bool waits) {
  lock_ = ::open((root_ / "lock").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0644);
  if (lock_ < 0) {
    return fail(ErrorCode::kIo, "{}/lock: {}", shown_, std::strerror(errno));
  }
  if (::flock(lock_, waits ? LOCK_EX : LOCK_EX | LOCK_NB) != 0) {
    return fail(ErrorCode::kIo, "another `kvorum cluster` command is running in {}", shown_);
  }
  return {};
}

void ClusterDir::unlock() {
  if (lock_ >= 0) {
    ::close(std::exchange(lock_, -1));
  }
}

std::set<NodeId> ClusterDir::formed() const {
  std::set<NodeId> nodes;
  std::ifstream file(root_ / "formed");
  for (std::string line; std::getline(file, line);) {
    if (const auto id = parse_number<std::uint32_t>(line)) {
      nodes.insert(NodeId(*id));
    }
  }
  return nodes;
}

Result<void> ClusterDir::write_formed(const std::set<NodeId>& nodes) const {
  std::string text =
      "# Nodes that have been bootstrapped: without their data they must not vote. Keep this "
      "file.\n";
  for (const auto node : nodes) {
    text += std::to_string(node.value()) + '\n';
  }
  return replace_file(root_ / "formed", text);
}

Result<bool> ClusterDir::mark_formed(NodeId node) const {
  auto nodes = formed();
  if (!nodes.insert(node).second) {
    return false;
  }
  if (auto written = write_formed(nodes); !written) {
    return std::unexpected(std::move(written.error()));
  }
  return true;
}

void ClusterDir::unmark_if_empty(NodeId node) const {
  std::error_code error;
  if (fs::exists(data_path(node), error) && !fs::is_empty(data_path(node), error)) {
    return;
  }
  auto nodes = formed();
  if (nodes.erase(node) > 0) {
    static_cast<void>(write_formed(nodes));
  }
}

std::optional<Process> ClusterDir::find(NodeId node) const {
  std::ifstream pid_file(file(node, ".pid"));
  pid_t pid = 0;
  if (!(pid_file >> pid)) {
    return std::nullopt;
  }
  return Process::find(pid, {"--data", data_path(node)});
}

Result<void> ClusterDir::set_logging(bool verbose, bool records) const {
  return set_cluster_marker(root_ / kVerboseMarker, verbose).and_then([&] {
    return set_cluster_marker(root_ / kRecordMarker, records);
  });
}

Result<Process> ClusterDir::start(NodeId node, Orphan orphan, const std::string& join) const {
  std::vector<std::string> command = {
      own_path(), "server",      "--node", std::to_string(node.value()),
      "--config", config_path(), "--data", data_path(node),
      "--faults"};
  const auto first_start = mark_formed(node);
  if (!first_start) {
    return std::unexpected(first_start.error());
  }
  if (*first_start) {
    command.push_back("--init");
  }
  if (const auto all = zones(); all.contains(node)) {
    command.insert(command.end(), {"--zone", all.at(node)});
  }
  if (traces_) {
    command.insert(command.end(), {"--trace", trace_path(node)});
  }
  if (std::error_code unreadable; fs::exists(root_ / kVerboseMarker, unreadable)) {
    command.push_back("--verbose");
  }
  if (std::error_code unreadable; fs::exists(root_ / kRecordMarker, unreadable)) {
    command.insert(command.end(), {"--record", (root_ / request_log_name(node.value())).string()});
  }
  if (!join.empty()) {
    command.insert(command.end(), {"--join", join});
  }
  auto process = Process::spawn(command, log_path(node), orphan);
  if (process) {
    auto written = replace_file(file(node, ".pid"), std::to_string(process->pid()) + "\n");
    if (!written) {
      process->signal(SIGKILL);
      return std::unexpected(std::move(written.error()));
    }
  }
  return process;
}

std::string ClusterDir::last_log_line(NodeId node) const {
  std::ifstream log(log_path(node), std::ios::binary | std::ios::ate);
  const auto size = static_cast<std::streamoff>(log.tellg());
  log.seekg(size > kLogTail ? size - kLogTail : 0);
  std::string last;
  for (std::string line; std::getline(log, line);) {
    last = line.empty() ? last : line;
  }
  return last;
}

}  // namespace kvorum::app
