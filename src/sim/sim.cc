#include "sim/sim.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "model/meta.h"
#include "raft/raft.h"
#include "sim/drills/corruption.h"
#include "sim/drills/cut_off_checks.h"
#include "sim/drills/forwarding_check.h"
#include "sim/drills/rolling_upgrade.h"
#include "sim/drills/short_scan_drill.h"
#include "sim/drills/slot_drill.h"
#include "sim/drills/tenant_drill.h"
#include "sim/engine/chance.h"
#include "sim/engine/cluster.h"
#include "sim/engine/nemesis.h"
#include "sim/features.h"
#include "sim/invariants/health_check.h"
#include "sim/invariants/leases.h"
#include "sim/invariants/placement_probes.h"
#include "sim/invariants/versions.h"
#include "sim/invariants/zone_check.h"
#include "sim/loads/audit/auditor.h"
#include "sim/loads/cluster/cluster_load.h"
#include "sim/loads/expiry/expiry_load.h"
#include "sim/loads/healing/healing.h"
#include "sim/loads/leaderless/free_load.h"
#include "sim/loads/leaders/leader_homes.h"
#include "sim/loads/liveness/liveness.h"
#include "sim/loads/membership/operator.h"
#include "sim/loads/merge/merge_load.h"
#include "sim/loads/ordered/workload.h"
#include "sim/loads/pubsub/pubsub_load.h"
#include "sim/loads/queue/queue_load.h"
#include "sim/loads/scope/scope_load.h"
#include "sim/loads/scope/script_text_load.h"
#include "sim/loads/slots/scan_load.h"
#include "sim/loads/slots/shard_subscribers.h"
#include "sim/loads/tenants/tenant_load.h"

namespace kvorum::sim {
namespace {

using std::chrono::milliseconds;

constexpr Duration kLookInterval = 10ms;  // between looks at whether a phase is over
constexpr Duration kDrainTime = 10s;      // for requests that are open when the faults end
constexpr Duration kApart = 2s;           // with a node that knows only itself
constexpr Duration kPatience = 120s;      // to come to rest without faults

// The parts of a run and the wires between them.
class World final : private Audience {
 public:
  World(const Options& options, const Trace::Sink& sink)
      : options_(options),
        cluster_(options_, sink, *this),
        nemesis_(cluster_, [this] { return operator_.allows_disk_loss(); }),
        operator_(cluster_, [this] { return nemesis_.all_whole(); }),
        features_(cluster_, nemesis_, operator_, sink),
        leases_(features_.caller()),
        merges_(features_.caller(), [this] { return tracks_merges(); }),
        workload_(cluster_),
        queues_(cluster_),
        pubsub_(cluster_),
        cluster_load_(features_.caller(), features_.loss()),
        free_load_(
            cluster_,
            [this](const FreeWrite& write, const FreeAck& ack) {
              versions_.acknowledged(write, ack, cluster_.now());
            },
            [this](const FreeRead& read) { versions_.answered(read, cluster_.now()); }),
        versions_(cluster_.servers(), options_, cluster_.timestamps(),
                  [this](const char* invariant, const std::string& why) { fail(invariant, why); }) {
  }

  Outcome run();

 private:
  // Audience
  void started(const Server& server) override {
    tracks_versions() ? versions_.started(server) : void();
    tracks_merges() ? merges_.replicas().on_start(server) : void();
  }
  void turned(const Server& server) override {
    probes_.on_iteration(server);
    healing_.on_iteration();
    shard_subscribers_.on_iteration();
    leases_.on_iteration(server);
    expiry_load_.on_iteration(server);
    tracks_versions() ? versions_.turn(server, cluster_.now()) : void();
    tracks_merges() ? merges_.replicas().on_iteration(server) : void();
  }
  void exited(NodeId node, bool disk_damaged) override { nemesis_.exited(node, disk_damaged); }
  void retired(const Server& server) override {
    versions_.retired(server);
    tracks_merges() ? merges_.replicas().on_retired(server) : void();
  }

  void fail(const char* invariant, const std::string& why) {
    cluster_.fail(Failure::kSafety, invariant, why);
  }
  // Versions cannot follow a keyspace table that goes back in a recovery, or the drop of `fast`.
  bool tracks_versions() const { return !features_.lost_table() && options_.key_limit_kb == 0; }
  bool tracks_merges() const { return options_.merge_clients > 0 && tracks_versions(); }
  void form_apart();
  void start_all();
  bool run_until(Instant end, const std::function<bool()>& done);
  bool idle() const { return std::ranges::all_of(loads_, &Load::idle); }
  std::string unrest() const;
  void run_final_checks();
  void check_forwarding_and_memory();
  void tell(Outcome& outcome);

  const Options options_;
  Cluster cluster_;
  Nemesis nemesis_;
  Operator operator_;
  Features features_;
  Leases leases_;
  MergeLoad merges_;
  Workload workload_;
  QueueLoad queues_;
  PubSubLoad pubsub_;
  ClusterLoad cluster_load_;
  PlacementProbes probes_{cluster_load_.caller()};
  Corruption corruption_{cluster_load_.caller()};
  ScopeLoad scope_load_{features_.caller(), features_.loss()};
  ScriptTextLoad script_texts_{features_.caller()};
  ExpiryLoad expiry_load_{features_.caller()};
  LeaderHomes homes_{features_.caller()};
  Healing healing_{features_.caller(), operator_};
  Liveness liveness_{features_.caller(), nemesis_};
  TenantLoad tenants_{features_.caller()};
  RollingUpgrade upgrade_{cluster_};
  ScanLoad scans_{cluster_};
  ShardSubscribers shard_subscribers_{cluster_};
  Auditor auditor_{cluster_};
  ShortScanDrill short_scans_{cluster_};
  FreeLoad free_load_;
  Versions versions_;
  const std::vector<Load*> loads_{
      &workload_,          &queues_,       &pubsub_,     &free_load_,  &merges_,     &leases_,
      &operator_,          &cluster_load_, &probes_,     &corruption_, &scope_load_, &script_texts_,
      &expiry_load_,       &homes_,        &healing_,    &tenants_,    &upgrade_,    &scans_,
      &shard_subscribers_, &auditor_,      &short_scans_};
};

bool World::run_until(Instant end, const std::function<bool()>& done) {
  auto look_at = cluster_.now();
  bool over = false;
  while (!over && cluster_.now() < end && cluster_.step()) {
    if (cluster_.now() >= look_at) {
      look_at = cluster_.now() + kLookInterval;
      over = done();
    }
  }
  return over;
}

// Why the cluster is not at rest; empty: it is.
std::string World::unrest() const {
  for (const auto* load : loads_) {  // first, because they keep the cluster busy
    if (auto why = load->unfinished(); !why.empty()) {
      return why;
    }
  }
  const auto why = cluster_.unrest();
  return why.empty() && tracks_versions() ? versions_.unrest() : why;
}

// One node's configuration names nobody else, so it forms a cluster by itself. The others know that
// they are more: they wait for it, and nothing of the two mixes.
void World::form_apart() {
  auto& alone = *cluster_.servers().at(
      NodeId(1 + static_cast<std::uint32_t>(options_.seed % bound_of(options_.nodes))));
  alone.list_alone(true);
  start_all();
  run_until(cluster_.now() + kApart, [] { return false; });
  for (const auto& [id, server] : cluster_.servers()) {
    const bool formed = server->running() && server->node().group(kMetaPartition)->last_index();
    if (id != alone.id() && formed) {
      fail("a cluster is formed by all",
           fmt::format("node {} formed one without node {}", id.value(), alone.id().value()));
    }
  }
  cluster_.kill(alone.id());
  alone.list_alone(false);
}

void World::start_all() {
  for (std::uint32_t id = 1; id <= options_.nodes; ++id) {
    cluster_.start(NodeId(id));
  }
}

Outcome World::run() {
  if (options_.other_list != 0 && options_.nodes > 1 && options_.spares == 0) {
    form_apart();
  }
  start_all();
  tenants_.prepare();
  if (options_.placed == 2) {
    operator_.place_keyspaces();
  }
  healing_.prepare();
  free_load_.on_refusal(
      [this](const FreeRefusal& refusal) { versions_.refused(refusal, cluster_.now()); });
  std::ranges::for_each(loads_, &Load::start);
  nemesis_.begin();
  // The checks of leaderless replies assume that a majority survives.
  const auto faults_end = features_.run(Instant(milliseconds(options_.faults_end_ms)), [this] {
    free_load_.stop();
    leases_.stop();
    expiry_load_.stop();
    merges_.on_disaster();
  });
  run_until(faults_end, [this] { return idle(); });
  if (options_.liveness != 0) {
    liveness_.run();
  }
  nemesis_.end();
  features_.stop();
  std::ranges::for_each(loads_, &Load::on_faults_end);
  run_until(cluster_.now() + kDrainTime, [this] { return idle(); });
  std::ranges::for_each(loads_, &Load::stop);
  const auto rests = [this] { return idle() && unrest().empty(); };
  merges_.await_collection();
  if (!run_until(cluster_.now() + kPatience, rests)) {
    const auto why = unrest();
    cluster_.fail(Failure::kLiveness, "not converged", why.empty() ? "a client still waits" : why);
  }
  if (cluster_.failure() == Failure::kNone && tracks_versions()) {
    versions_.judge();
  }
  for (auto* load : loads_) {
    cluster_.failure() == Failure::kNone ? load->check() : void();
  }
  if (!redirects_clients(options_)) {
    workload_.read_finally();
  }
  if (!run_until(cluster_.now() + kPatience, rests)) {
    cluster_.fail(Failure::kLiveness, "not converged",
                  workload_.idle() ? unrest() : "the final reads of all keys are not answered");
  }
  check_zones(features_.caller());
  features_.check([this](Caller& caller, const BackupFile& file) {
    tracks_merges() ? merges_.check_restored(caller, file) : void();
  });
  auto drilled = run_tenant_drill(features_.caller());
  run_final_checks();
  Outcome outcome;
  tell(outcome);
  outcome.counts.merge(drilled);
  return outcome;
}

void World::run_final_checks() {
  check_forwarding_and_memory();
  homes_.check_arrival();
  probe_leaders(features_.caller());
  healing_.run_history();
  run_slot_drill(features_.caller(), scans_, shard_subscribers_);
  check_health(features_.caller());
}

void World::check_forwarding_and_memory() {
  if (options_.forwarding != 0) {
    check_forwarding(features_.caller());
    check_lower_bound(features_.caller());
    check_missed_invalidation(features_.caller());
  }
  if (hosts_lanes(options_)) {
    check_client_memory(features_.caller());
  }
  check_work_memory(features_.caller());
}

void World::tell(Outcome& outcome) {
  outcome.failure = cluster_.failure();
  outcome.kind = cluster_.kind();
  outcome.why = cluster_.why();
  outcome.counts = nemesis_.counts();
  for (auto* load : loads_) {
    load->report(outcome);
  }
  outcome.history = features_.adjust(std::move(outcome.history));
  std::ranges::move(scope_load_.history(), std::back_inserter(outcome.history));
  auto more = free_load_.take_history([this](const HistoryRecord& write, std::optional<Dot> dot) {
    return versions_.lost_at(write, dot);
  });
  std::erase_if(more, [this](const HistoryRecord& record) {
    const auto keyspace = record.key.substr(0, record.key.find('/'));
    return FreeLoad::in_session(keyspace) && versions_.is_bereft(keyspace);
  });
  std::move(more.begin(), more.end(), std::back_inserter(outcome.history));
  outcome.counts.merge(features_.counts());
  outcome.counts.insert(liveness_.counts().begin(), liveness_.counts().end());
  outcome.counts["versions"] = versions_.made();
  outcome.counts["versions acknowledged"] = versions_.acked();
  outcome.counts["versions lost"] = versions_.lost();
  outcome.counts["timestamps checked closely"] = cluster_.timestamps().closely_checked();
  outcome.counts["fenced"] = versions_.fenced();
  outcome.counts["losers"] = versions_.losers();
  outcome.counts["leaderless fetches"] = versions_.fetches();
  outcome.counts["elections"] = cluster_.watch().elections();
  outcome.counts["entries"] = cluster_.watch().committed();
  outcome.counts["series"] = cluster_.watch().series();
  outcome.counts["series discarded"] = cluster_.watch().discarded_series();
  outcome.counts["snapshots"] = cluster_.watch().snapshots();
  outcome.counts["replicas deleted"] = cluster_.watch().deletions();
  outcome.counts["packets"] = cluster_.network().packets();
  outcome.counts["packets lost"] = cluster_.network().lost();
  outcome.trace_hash = cluster_.trace().hash();
  outcome.simulated_ms = cluster_.events().now().time_since_epoch() / 1ms;
  outcome.events = cluster_.events().ran();
}

}  // namespace

Outcome run(const Options& options, const std::function<void(const std::string& line)>& trace) {
  return World(without_conflicts(options), trace).run();
}

}  // namespace kvorum::sim
