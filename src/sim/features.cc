#include "sim/features.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sim/drills/timed_transfer.h"
#include "sim/engine/chance.h"
#include "sim/invariants/probe.h"
#include "sim/loads/backup/restored_cluster.h"
#include "sim/loads/healing/healing_histories.h"
#include "sim/loads/ordered/request.h"

namespace kvorum::sim {
namespace {

constexpr Duration kFeatureTime = 8s;        // also if the other clients finish sooner
constexpr std::int64_t kMinKeyLimitKb = 64;  // empty partitions count too
constexpr std::uint32_t kFirstRestoredReader = 2'000'000;

void adapt_to_placement(Options& options) {
  options.clients = 0;  // they do not use the Cluster port
  options.cluster_clients = std::max<std::int64_t>(options.cluster_clients, 1);
}

void adapt_to_tenants(Options& options) {
  options.forwarding = options.placed != 0 ? 1 : options.forwarding;
  options.lose_majority_ms = 0;
  if (options.upgrade_ms > 0) {
    options.eviction = 0;  // until the upgrade, the shared policy would apply to all tenants
  }
  if (options.key_limit_kb > 0) {
    options.key_limit_kb = std::max(options.key_limit_kb, kMinKeyLimitKb);
    options.clients = 0;  // they do not expect its errors
    // These need leaderless keyspaces, for which the limit leaves no room.
    options.free_clients = options.sweepers = options.merge_clients = options.expiry_keys = 0;
    options.backup_ms = options.replace_ms = options.policy_ms = 0;
  }
}

}  // namespace

Options without_conflicts(Options options) {
  if (options.tenants != 0) {
    adapt_to_tenants(options);
  } else {
    options.key_limit_kb = 0;
  }
  if (options.heal_history != 0) {
    adapt_to_history(options);
  } else if (options.liveness != 0 || options.leader_probes != 0) {
    options.heal_ms = 0;
  }
  if (options.transfer > static_cast<std::int64_t>(Transfer::kSnapshot)) {
    options.forwarding = 1;  // these transfers place a keyspace
  }
  if (options.forwarding != 0 && options.placed == 0) {
    options.placed = 2;
  }
  if (redirects_clients(options)) {
    adapt_to_placement(options);
  }
  // The operator places `main`, and zones and healing change the voters as it would.
  if (options.placed != 0 || options.zones > 0 || options.heal_ms > 0) {
    options.member_ms = options.member_ms > 0 ? options.member_ms : 1'000;
    options.other_list = options.unmount_ms = 0;
  }
  if (options.liveness != 0 || options.leader_probes != 0 || options.heal_history != 0) {
    options.home_ms = 0;
    options.member_ms = 0;  // the core's quorums must not change
  }
  if (options.lose_majority_ms > 0 || evicts_any_key(options)) {
    options.consumers = options.subscribers = 0;
  }
  if (options.lose_majority_ms > 0 || options.replace_ms > 0 || options.merge_clients > 0) {
    options.unmount_ms = 0;
  }
  if (evicts_any_key(options)) {
    options.cluster_clients = options.pipeline_clients = options.scope_clients = 0;
  }
  // A recovery can undo a flush, and the other checks do not expect further keys and messages.
  if (options.lose_majority_ms > 0 || options.eviction > 0 || options.tenants != 0 ||
      options.liveness != 0 || options.heal_history != 0 || ordered_partitions(options) == 0) {
    options.scan_clients = 0;
  }
  // A disk that returns can be older than a policy that its empty stand-in has confirmed.
  if (options.unmount_ms > 0 || evicts_any_key(options)) {
    options.policy_ms = 0;
  }
  return options;
}

Features::Features(Cluster& cluster, Nemesis& nemesis, Operator& members, Trace::Sink sink)
    : cluster_(cluster),
      options_(cluster.options()),
      sink_(std::move(sink)),
      caller_(cluster),
      disaster_(caller_, nemesis, members),
      ledger_(caller_),
      backups_(caller_, ledger_, disaster_.loss()),
      cache_(caller_, disaster_.loss()),
      catalog_(caller_, disaster_.loss()),
      policies_(caller_),
      replacement_(caller_, nemesis, members) {
  const auto add = [this](Load& load, bool is_on) { is_on ? loads_.push_back(&load) : void(); };
  add(ledger_, copies_data(options_) && !evicts_any_key(options_));
  add(backups_, options_.backup_ms > 0);
  add(cache_, options_.eviction > 0);
  add(catalog_, options_.catalog_clients > 0);
  add(policies_, options_.policy_ms > 0);
  add(replacement_, options_.replace_ms > 0);
}

Instant Features::run(Instant faults_end, const std::function<void()>& on_disaster) {
  if (loads_.empty()) {
    return faults_end;
  }
  std::ranges::for_each(loads_, &Load::start);
  auto end = cluster_.now() + kFeatureTime;
  const Instant disaster_at(std::chrono::milliseconds(options_.lose_majority_ms));
  // A repair is quick, so the disaster comes early if a replica has been found corrupt.
  const auto is_due = [&] {
    return (cluster_.now() >= disaster_at || cluster_.watch().first_alarm()) &&
           disaster_.choose_survivor();
  };
  if (options_.lose_majority_ms > 0 && caller_.run_until(faults_end - cluster_.now(), is_due)) {
    const auto began = cluster_.now();
    replacement_.pause();
    catalog_.pause_changes(true);
    policies_.pause();
    on_disaster();
    disaster_.strike();
    cache_.forget_replies();
    disaster_.recover();
    catalog_.pause_changes(false);
    const auto* tiered = cluster_.table().find(ByteView(kTieredKeyspace));
    policies_.resume(loss().since != Instant::max() || disaster_.lost_table() ||
                     (tiered != nullptr && loss().affects_placed(*tiered)));
    replacement_.resume();
    faults_end += cluster_.now() - began;
    end += cluster_.now() - began;
  }
  caller_.run_for(std::max(std::min(end, faults_end) - cluster_.now(), Duration()));
  return faults_end;
}

void Features::stop() { std::ranges::for_each(loads_, &Load::stop); }

void Features::check(const OnRestored& on_restored) {
  if (loads_.empty() || cluster_.failure() != Failure::kNone) {
    return;
  }
  auto random = chance_of(options_.seed, "last checks");
  const auto node = caller_.any_node(random);
  disaster_.check_repairs();
  policies_.check();
  caller_.run_until(10s, [this] { return caller_.idle(); });
  if (options_.eviction > 0) {
    cache_.check_limit(node);
    cache_.check();
  }
  const auto contents = ledger_.read(caller_, node);
  check_ledger(contents);
  if (options_.backup_ms > 0) {
    backups_.take_last();
  }
  if (const auto& file = backups_.kept(); file && cluster_.failure() == Failure::kNone) {
    check_restore(*file, contents, on_restored);
  }
  catalog_.check();
  probe_cluster(caller_, node, "finally");
}

void Features::check_ledger(const Ledger::Contents& contents) {
  const auto now = cluster_.now();
  ledger_.check_entries(contents.entries, now, now, disaster_.loss(), "the cluster");
  // These faults can take all replicas of a leaderless partition.
  if (options_.disk_lost_ms > 0 || options_.member_ms > 0 || options_.lose_majority_ms > 0 ||
      options_.unmount_ms > 0 || options_.fence_ms < Options().fence_ms) {
    return;
  }
  for (const auto& note : ledger_.notes_before(now)) {
    if (!contents.notes.contains(note)) {
      cluster_.fail(Failure::kSafety, "acknowledged notes stay", "the cluster lacks " + note);
    }
  }
}

void Features::check_restore(const BackupFile& file, const Ledger::Contents& surviving,
                             const OnRestored& on_restored) {
  ++restores_;
  RestoredCluster restored(cluster_, sink_);
  restored.boot(file);
  auto& caller = restored.caller();
  auto& copy = caller.cluster();
  const NodeId node(static_cast<std::uint32_t>(copy.servers().size()));
  const auto contents = ledger_.read(caller, node);
  if (contents.entries != file.entries) {
    copy.fail(Failure::kSafety, "a restore serves the backup",
              fmt::format("it has {} entries, and the backup {}", contents.entries.size(),
                          file.entries.size()));
  }
  // A note that the original still has was on one of its replicas during the backup.
  for (const auto& note : ledger_.notes_before(file.start)) {
    if (!file.has_warning && surviving.notes.contains(note) && !contents.notes.contains(note)) {
      copy.fail(Failure::kSafety, "a restore serves the backup", "it lacks " + note);
    }
  }
  HistoryRecord read;
  read.node = file.node.value();
  read.start_ns = file.start.time_since_epoch().count();
  read.end_ns = file.cut.time_since_epoch().count();
  read.level = "linearizable";
  catalog_.read_restored(caller, read);
  if (options_.policy_ms > 0) {
    policies_.check_restored(caller, {file.start, file.cut});
  }
  for (auto& key : RequestMaker(options_).all_keys()) {
    const auto reply = caller.insist({node}, {"GET", key});
    read.client = kFirstRestoredReader + static_cast<std::uint32_t>(restored_reads_.size());
    read.key = std::move(key);
    read.value = reply.is_nil() ? std::nullopt : std::optional(reply.text);
    restored_reads_.push_back(read);
  }
  on_restored(caller, file);
  probe_cluster(caller, node, "restored");
  cluster_.fail_like(copy, "in the restored cluster, ");
}

std::vector<HistoryRecord> Features::adjust(std::vector<HistoryRecord> history) const {
  if (evicts_any_key(options_)) {
    return {};
  }
  history.insert(history.end(), restored_reads_.begin(), restored_reads_.end());
  return disaster_.loss().weaken(std::move(history), [this](const HistoryRecord& record) {
    return partition_in_main(options_, record.key);
  });
}

std::map<std::string, std::uint64_t> Features::counts() const {
  auto counts = disaster_.counts();
  counts.merge(policies_.counts());
  counts.insert({{"backups", backups_.taken()},
                 {"backups failed", backups_.failed()},
                 {"restores", restores_},
                 {"evictions seen", cache_.evictions()},
                 {"refused at maxmemory", cache_.refusals()},
                 {"retries of executed writes", cache_.retries()},
                 {"catalog changes", catalog_.changes()},
                 {"catalog calls", catalog_.hits()},
                 {"calls at the owner", caller_.calls_at_owner()},
                 {"disks replaced", replacement_.replaced()}});
  std::erase_if(counts, [](const auto& count) { return count.second == 0; });
  return counts;
}

}  // namespace kvorum::sim
