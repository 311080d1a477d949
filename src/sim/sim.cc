#include "sim/sim.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>

#include "model/cluster/meta.h"
#include "raft/raft.h"
#include "sim/engine/load.h"
#include "sim/invariants/health_check.h"
#include "sim/invariants/zone_check.h"

namespace kvorum::sim {
namespace {

constexpr Duration kLookInterval = 10ms;  // between looks at whether a phase is over
constexpr Duration kDrainTime = 10s;      // for requests that are open when the faults end
constexpr Duration kApart = 2s;           // with a node that knows only itself
constexpr Duration kPatience = 120s;      // to come to rest without faults

// Takes a world through the phases of Load.
class Run {
 public:
  Run(const Options& options, const Trace::Sink& sink) : world_(options, sink) {}

  Outcome run();

 private:
  void fail(const char* invariant, const std::string& why) {
    cluster_.fail(Failure::kSafety, invariant, why);
  }
  void form_apart();
  void start_all();
  bool run_until(Instant end, const std::function<bool()>& done);
  bool idle() const { return std::ranges::all_of(loads_, &Load::idle); }
  std::string unrest() const;
  void await_rest(const char* otherwise);
  void tell(Outcome& outcome);

  World world_;
  Cluster& cluster_ = world_.cluster();
  const Options& options_ = cluster_.options();
  const std::vector<std::unique_ptr<Load>>& loads_ = world_.loads();
};

bool Run::run_until(Instant end, const std::function<bool()>& done) {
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
std::string Run::unrest() const {
  for (const auto& load : loads_) {  // first, because they keep the cluster busy
    if (auto why = load->unfinished(); !why.empty()) {
      return why;
    }
  }
  return cluster_.unrest();
}

void Run::await_rest(const char* otherwise) {
  if (!run_until(cluster_.now() + kPatience, [this] { return idle() && unrest().empty(); })) {
    const auto why = unrest();
    cluster_.fail(Failure::kLiveness, "not converged", why.empty() ? otherwise : why);
  }
}

// One node's configuration names nobody else, so it forms a cluster by itself. The others know that
// they are more: they wait for it, and nothing of the two mixes.
void Run::form_apart() {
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

void Run::start_all() {
  for (std::uint32_t id = 1; id <= options_.nodes; ++id) {
    cluster_.start(NodeId(id));
  }
}

Outcome Run::run() {
  if (options_.other_list != 0 && options_.nodes > 1 && options_.spares == 0) {
    form_apart();
  }
  start_all();
  world_.call_loads(&Load::prepare);
  world_.call_loads(&Load::start);
  world_.nemesis().begin();
  world_.call_loads(&Load::run_early);
  run_until(world_.faults_end(), [this] { return idle(); });
  world_.call_loads(&Load::run_late);
  world_.nemesis().end();
  world_.call_loads(&Load::on_faults_end);
  run_until(cluster_.now() + kDrainTime, [this] { return idle(); });
  world_.call_loads(&Load::stop);
  world_.call_loads(&Load::settle);
  await_rest("a client still waits");
  for (const auto& load : loads_) {
    cluster_.failure() == Failure::kNone ? load->check() : void();
  }
  world_.call_loads(&Load::read_finally);
  await_rest("the final reads of all keys are not answered");
  check_zones(world_.caller());
  std::for_each(loads_.rbegin(), loads_.rend(), [this](const auto& load) {
    cluster_.failure() == Failure::kNone ? load->check_last() : void();
  });
  world_.call_loads(&Load::drill);
  check_health(world_.caller());
  Outcome outcome;
  tell(outcome);
  return outcome;
}

void Run::tell(Outcome& outcome) {
  outcome.failure = cluster_.failure();
  outcome.kind = cluster_.kind();
  outcome.why = cluster_.why();
  outcome.counts = world_.nemesis().counts();
  for (const auto& load : loads_) {
    load->report(outcome);
    outcome.counts.insert(load->counts().begin(), load->counts().end());
  }
  outcome.counts["timestamps checked closely"] = cluster_.timestamps().closely_checked();
  outcome.counts["elections"] = cluster_.watch().elections();
  outcome.counts["entries"] = cluster_.watch().committed();
  if (const auto commits = cluster_.watch().committed_by_offer(); commits > 0) {
    outcome.counts["commits by offer"] = commits;
  }
  outcome.counts["series"] = cluster_.watch().series();
  outcome.counts["series discarded"] = cluster_.watch().discarded_series();
  outcome.counts["snapshots"] = cluster_.watch().snapshots();
  const auto& generations = cluster_.watch().generations().counts();
  outcome.counts.insert(generations.begin(), generations.end());
  outcome.counts["replicas deleted"] = cluster_.watch().deletions();
  outcome.counts["packets"] = cluster_.network().packets();
  outcome.counts["packets lost"] = cluster_.network().lost();
  outcome.trace_hash = cluster_.trace().hash();
  outcome.simulated_ms = cluster_.events().now().time_since_epoch() / 1ms;
  outcome.events = cluster_.events().ran();
}

}  // namespace

Outcome run(const Options& options, const std::function<void(const std::string& line)>& trace) {
  return Run(without_conflicts(options), trace).run();
}

}  // namespace kvorum::sim
