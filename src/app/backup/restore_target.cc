#include "app/backup/restore_target.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <utility>

#include "app/common/draw.h"
#include "app/common/host/data_directory.h"
#include "app/common/shell/shell_line.h"
#include "app/common/unit_flags.h"
#include "app/common/verbs.h"
#include "node/base/cluster/identity.h"
#include "rdb/format.h"

namespace kvorum::app {
namespace {

// A file system's root has lost+found.
std::vector<std::filesystem::path> directory_contents(const std::filesystem::path& directory) {
  std::vector<std::filesystem::path> paths;
  std::error_code unreadable;
  for (const auto& entry : std::filesystem::directory_iterator(directory, unreadable)) {
    if (entry.path().filename() != "lost+found") {
      paths.push_back(entry.path());
    }
  }
  return paths;
}

bool is_below_a_file(const std::filesystem::path& directory) {
  std::error_code error;
  return !std::filesystem::is_directory(directory / ".", error) &&
         error == std::errc::not_a_directory;
}

std::unexpected<Error> target_not_empty(const std::filesystem::path& directory) {
  return fail(ErrorCode::kConfig, "{} is not empty; a restore never overwrites data",
              directory.string());
}

void announce_partitions(const node::PartitionPlan& plan) {
  for (const auto& [keyspace, before, after] : plan.changes()) {
    complain(kOk, fmt::format("note: keyspace '{}' gets {} partitions instead of {}", keyspace,
                              after.size(), before.size()));
  }
  if (!plan.changes().empty()) {
    std::fputs(
        "Keys that are used together will need the same hash tag, as in {user1}:name and "
        "{user1}:cart.\n"
        "These fail with CROSSSLOT if their keys are in different partitions:\n"
        "  - MGET, MSET, DEL, UNLINK, EXISTS, TOUCH, RENAME, COPY, LMOVE, BLPOP, SMOVE, SINTER,\n"
        "    ZUNIONSTORE, BITOP, PFMERGE, XREAD and all other commands with several keys\n"
        "  - transactions, including their watched keys\n"
        "  - scripts and functions, including the keys that they do not declare\n"
        "KEYS, SCAN, DBSIZE, RANDOMKEY and FLUSHDB will not be atomic, and will fail in "
        "transactions.\n"
        "The exception is a keyspace with scope=transaction (see KV.KEYSPACE ALTER), which allows\n"
        "MGET, MSET, DEL, UNLINK, EXISTS and TOUCH across partitions, but not atomically.\n",
        stderr);
  }
}

// The nodes learn their addresses from --peers. All of them derive the same new cluster id.
ClusterConfig config_for_peers(const node::BackupHeader& header, std::uint32_t nodes) {
  rdb::Checksum id;
  id.add(fmt::format("{} {} {}", header.cluster.value(), header.id, nodes));
  ClusterConfig config;
  config.cluster = ClusterId(id.value() | 1);
  config.max_value_bytes = header.max_value_bytes;
  for (std::uint32_t number = 1; number <= nodes; ++number) {
    config.nodes.emplace_back().id = NodeId(number);
  }
  return config;
}

}  // namespace

void add_target_flags(CLI::App* verb, TargetFlags& flags) {
  auto& cluster = flags.cluster;
  auto* data = verb->add_option("--data", cluster.data,
                                "The directory of the new cluster (default ./kvorum-data); with "
                                "--node, that node's data directory");
  cluster.data = "./kvorum-data";
  auto* config = verb->add_option("--config", flags.config,
                                  "For a cluster on several hosts: its cluster.toml");
  auto* node = verb->add_option("--node", flags.node,
                                "The node of this host; without --config, its position in the "
                                "sorted list of `kvorum server --peers`");
  config->needs(node, data);
  node->check(CLI::Range(1U, UINT32_MAX))->needs(data);
  verb->add_option("--nodes", cluster.nodes, "The number of nodes (default: as in the original)")
      ->check(CLI::Range(1U, kMaxNodes))
      ->excludes(config);
  verb->add_option("--partitions", flags.partitions,
                   "Raise an ordered keyspace's partition count to a multiple of it, as in "
                   "main=12; repeatable")
      ->type_name("KEYSPACE=COUNT")
      ->delimiter(',')
      ->allow_extra_args(false);
  verb->add_option("--base-port", cluster.base_port, "As for `kvorum cluster start` (default 7001)")
      ->check(CLI::Range(1U, 65535U))
      ->excludes(config, node);
  for (std::size_t i = 0; i < kDiscoveryPorts.size(); ++i) {
    verb->add_option(kDiscoveryPorts[i].flag, cluster.discovery_ports[i],
                     "As for `kvorum cluster start`")
        ->check(CLI::Range(0U, 65535U))
        ->excludes(config, node);
  }
  add_memory_budget(verb, cluster.memory_budget_bytes);
  verb->get_option("--memory-budget")->excludes(config, node);
}

RestoreTarget::~RestoreTarget() {
  stores_.clear();
  std::error_code ignored;
  for (const auto& directory : filled_) {
    unless_in_use(directory.string(), [&] {
      for (const auto& path : directory_contents(directory)) {
        std::filesystem::remove_all(path, ignored);
      }
    });
  }
  std::for_each(created_.rbegin(), created_.rend(),
                [&ignored](const auto& directory) { std::filesystem::remove(directory, ignored); });
}

Result<void> RestoreTarget::add(const node::BackupFrame& frame) {
  if (const auto* header = std::get_if<node::BackupHeader>(&frame)) {
    if (auto opened = open(*header); !opened) {
      return opened;
    }
  }
  return restorer_ ? restorer_->add(frame) : Result<void>();
}

Result<ClusterConfig> RestoreTarget::choose_config(const node::BackupHeader& header) const {
  const auto& wanted = flags_.cluster;
  if (!flags_.config.empty()) {
    return load_config(flags_.config);
  }
  if (is_one_node()) {
    return config_for_peers(header, wanted.nodes.value_or(header.nodes));
  }
  if (dir_.has_config()) {
    return dir_.config();
  }
  auto options = wanted;
  options.nodes = options.nodes.value_or(header.nodes);
  options.databases = static_cast<std::uint32_t>(std::max<std::ptrdiff_t>(
      std::ranges::count_if(header.keyspaces.keyspaces, &Keyspace::is_database), 1));
  return new_config(options).transform([&header](ClusterConfig config) {
    config.max_value_bytes = header.max_value_bytes;
    return config;
  });
}

std::map<NodeId, std::filesystem::path> RestoreTarget::directories() const {
  if (is_one_node()) {
    // Unresolved, "missing/../full" looks empty until the restore has created "missing".
    const auto path = std::filesystem::absolute(flags_.cluster.data);
    return {{NodeId(flags_.node), std::filesystem::weakly_canonical(path).lexically_normal()}};
  }
  std::map<NodeId, std::filesystem::path> all;
  for (const auto& node : config_.nodes) {
    all.emplace(node.id, dir_.data_path(node.id));
  }
  return all;
}

Result<void> RestoreTarget::open(const node::BackupHeader& header) {
  auto plan = node::PartitionPlan::make(header.keyspaces, flags_.partitions);
  if (!plan) {
    return fail(ErrorCode::kConfig, "--partitions {}", plan.error().detail);
  }
  auto config = choose_config(header);
  if (!config) {
    return fail(ErrorCode::kConfig, "{}", config.error().detail);
  }
  config_ = std::move(*config);
  if (is_one_node() && config_.find(NodeId(flags_.node)) == nullptr) {
    return flags_.config.empty()
               ? fail(ErrorCode::kConfig, "--node {} needs --nodes {} or more", flags_.node,
                      flags_.node)
               : fail(ErrorCode::kConfig, "{} has no node {}", flags_.config, flags_.node);
  }
  if (config_.store == "mem") {
    return fail(ErrorCode::kConfig,
                "the configuration has store = \"mem\", which does not load data from disk");
  }
  for (const auto& [node, directory] : directories()) {
    if (is_below_a_file(directory)) {
      return fail(ErrorCode::kConfig, "{} cannot be a directory: a file is in the way",
                  directory.string());
    }
    if (!directory_contents(directory).empty()) {
      return target_not_empty(directory);
    }
  }
  // With the original's id, a restored node would look like one of the original's members.
  if (is_one_node() && config_.cluster == header.cluster) {
    return fail(ErrorCode::kConfig,
                "{} has the id of the cluster that was backed up; a restore creates a new cluster, "
                "so change `cluster` on every host",
                flags_.config);
  }
  if (!is_one_node() && dir_.has_config()) {
    if (auto same = check_unchanged(flags_.cluster, config_, dir_.config_path()); !same) {
      return same;
    }
  }
  for (const auto& [node, directory] : directories()) {
    if (auto opened = open_store(node, directory); !opened) {
      return opened;
    }
  }
  std::vector<NodeId> members;
  for (const auto& node : config_.nodes) {
    members.push_back(node.id);
  }
  announce_partitions(*plan);
  restorer_.emplace(std::move(members), store_of_, std::move(*plan), on_progress_);
  return {};
}

Result<void> RestoreTarget::open_store(NodeId node, const std::filesystem::path& directory) {
  const auto known = static_cast<std::ptrdiff_t>(created_.size());
  std::error_code error;
  for (auto path = directory; !std::filesystem::exists(path, error) && !error;
       path = path.parent_path()) {
    created_.insert(created_.begin() + known, path);
  }
  auto store = open_data_directory(directory.string(), config_);
  if (store) {
    // Another process may have filled the directory between the check in open() and the lock.
    if (const auto owner = node::read_identity(**store); !owner || owner->has_value()) {
      return target_not_empty(directory);
    }
  }
  if (store || store.error().code != ErrorCode::kLocked) {
    filled_.push_back(directory);
  }
  if (!store) {
    return std::unexpected(store.error());
  }
  store_of_[node] = stores_.emplace_back(std::move(*store)).get();
  return node::identify(*store_of_[node], config_.cluster, node, Incarnation(draw()))
      .transform([](const node::Identity&) {});
}

Result<void> RestoreTarget::finish() {
  auto finished = restorer_ ? restorer_->finish() : Result<void>();
  stores_.clear();
  if (finished && !is_one_node()) {
    finished = dir_.has_config() ? Result<void>() : dir_.write_config(config_);
    finished = finished.and_then([this] { return dir_.unmark_all(); });
  }
  if (finished) {
    created_.clear();
    filled_.clear();
  }
  return finished;
}

void RestoreTarget::print_next_steps() const {
  for (const auto& change : restorer_ ? restorer_->changes() : std::vector<std::string>()) {
    complain(kOk, "note: " + change);
  }
  if (is_one_node()) {
    fmt::print("Restore the same file{} on every other node, then start them all with {}.\n",
               flags_.partitions.empty() ? "" : " with the same --partitions",
               flags_.config.empty()
                   ? fmt::format("a --peers list of length {}", config_.nodes.size())
                   : "--init");
  } else {
    fmt::print("Start it with: {} cluster start{}\n", program_word(), data_flag(dir_.shown()));
    fmt::print("If the original needed a password, set KVORUM_PASSWORD to it first.\n");
  }
}

}  // namespace kvorum::app
