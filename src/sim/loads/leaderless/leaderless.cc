// The leaderless load: its options, and its clients with the invariants of their versions.
#include <algorithm>
#include <iterator>

#include "sim/invariants/versions.h"
#include "sim/loads/leaderless/free_load.h"

namespace kvorum::sim {
namespace {

// One key that many read while its versions take long to get around, and no two nodes see the same.
void draw_clogged(Options& options) {
  options.crash_ms = options.cut_ms = 0;
  options.nodes = 7;
  options.delay_mean_us = 2'000;
  options.clog_ms = 500;
  options.fault_for_ms = 2'000;
  options.free_clients = 16;
  options.free_operations = 4'000;
  options.free_keys = 1;
  options.free_think_us = 2'000;
}

// Nodes that lose what was not synced, and write the same keys again before the others, who have
// it, can tell them: links are slow, nodes back at once. Hardly any ordered load, whose syncs would
// carry the leaderless rows to the disk.
void draw_forgetful(Options& options) {
  for (const auto kind : {&Options::stop_ms, &Options::pause_ms, &Options::slow_ms,
                          &Options::cut_ms, &Options::clog_ms, &Options::disk_slow_ms,
                          &Options::disk_fail_ms, &Options::disk_lost_ms, &Options::loss_ppm}) {
    options.*kind = 0;
  }
  options.nodes = 3;
  options.clients = 1;
  options.operations = 10;
  options.delay_mean_us = 20'000;
  options.crash_ms = 200;
  options.fault_for_ms = 2;
  options.sync_ms = 500;
  options.free_clients = 16;
  options.free_operations = 4'000;
  options.free_keys = 20;
  options.free_think_us = 5'000;
}

// Many clients at few keys of a causal keyspace, on a slow network: what one passes on often comes
// before what it had read.
void draw_talk(Options& options) {
  options.nodes = 5;
  options.clients = 1;
  options.operations = 10;
  options.talk_percent = 100;
  options.delay_mean_us = 2'000;
  options.free_clients = 16;
  options.free_operations = 4'000;
  options.free_keys = 3;
  options.free_think_us = 5'000;
}

// Of leaderless keyspaces. In a hurry, tombstones come and go during a run.
void draw_leaderless(Options& options) {
  Draw draw(chance_of(options.seed, "leaderless options"));
  options.free_clients = draw.of({0, 2, 4, 8, 16});
  options.free_operations = draw.of({300, 1'000, 2'000});
  options.free_keys = draw.of({1, 2, 4, 8});
  options.sloppy_percent = draw.maybe(40, {5, 50});
  options.sync_ms = draw.of({20, 100, 500});
  const auto haste = draw.of({0, 0, 0, 1, 1, 2});
  if (haste > 1) {
    options.pause_ms = options.slow_ms = options.clog_ms = 0;
    options.drift_ppm = std::min<std::int64_t>(options.drift_ppm, 10'000);
    // Some are silent for long enough to be fenced, and for the others to close what they made.
    options.crash_ms = draw.of({0, 3'000});
    options.cut_ms = 2'000;
    options.fault_for_ms = 8'000;
    options.faults_end_ms = 20'000;
    options.fence_ms = draw.of({1'000, 3'000});
    options.sync_ms = 20;
    options.free_operations = 4'000;
  }
  // What stops a node's time, or bends it, lets hints outlive what others allow them.
  const bool in_time = options.drift_ppm <= 10'000 && options.pause_ms == 0 &&
                       options.slow_ms == 0 && options.clog_ms == 0;
  options.hint_life_ms = !in_time || haste == 0 ? Options().hint_life_ms : haste > 1 ? 200 : 1'000;
  // Long enough, in many runs, for the clients to outlive several faults.
  options.free_think_us = haste > 1 ? 20'000 : draw.of({0, 2'000, 20'000, 100'000});
  const auto special = haste == 0 ? draw.of({0, 0, 1, 2}) : 0;
  if (special == 1) {
    draw_clogged(options);
  } else if (special == 2) {
    draw_forgetful(options);
  }
}

void draw_leaderless_clients(Options& options) {
  const auto seed = options.seed;
  const auto fault_for_ms = options.fault_for_ms;
  draw_leaderless(options);
  options.sweepers = Draw(chance_of(seed, "sweepers")).maybe(15, {2, 4, 8});
  if (options.unmount_ms > 0) {  // what only a minority has would be gone for good
    options.free_clients = options.sweepers = 0;
    options.fault_for_ms = fault_for_ms;
  } else if (Draw(chance_of(seed, "talk")).maybe(12, {1}) != 0) {
    draw_talk(options);
  }
  // Rare, because any deletion can explain a missing key to the checker of sessions.
  options.session_deletes = Draw(chance_of(seed, "deletes in sessions")).maybe(20, {1});
}

class LeaderlessLoad final : public FreeLoad {
 public:
  explicit LeaderlessLoad(World& world)
      : FreeLoad(
            world,
            [this](const FreeWrite& write, const FreeAck& ack) {
              versions_.acknowledged(write, ack, cluster_.now());
            },
            [this](const FreeRead& read) { versions_.answered(read, cluster_.now()); }),
        versions_(cluster_.servers(), options_, cluster_.timestamps(),
                  [this](const char* name, const std::string& why) {
                    cluster_.fail(Failure::kSafety, name, why);
                  }) {
    on_refusal([this](const FreeRefusal& refusal) { versions_.refused(refusal, cluster_.now()); });
  }

  void on_start(const Server& server) override {
    world_.tracks_versions() ? versions_.started(server) : void();
  }
  void on_iteration(const Server& server) override {
    world_.tracks_versions() ? versions_.turn(server, cluster_.now()) : void();
  }
  void on_retired(const Server& server) override {
    versions_.retired(server, cluster_.is_destroyed(server.id()));
  }
  void on_disaster() override { stop(); }  // the checks assume that a majority survives
  std::string unfinished() const override {
    return world_.tracks_versions() && cluster_.unrest().empty() ? versions_.unrest() : "";
  }
  void check() override { world_.tracks_versions() ? versions_.judge() : void(); }

  void report(Outcome& outcome) override {
    FreeLoad::report(outcome);
    auto history = take_history([this](const HistoryRecord& write, std::optional<Dot> dot) {
      return versions_.lost_at(write, dot);
    });
    std::erase_if(history, [this](const HistoryRecord& record) {
      const auto keyspace = record.key.substr(0, record.key.find('/'));
      return in_session(keyspace) && versions_.has_unrecorded_loss(keyspace);
    });
    std::ranges::move(history, std::back_inserter(outcome.history));
    counts_["versions"] = versions_.made();
    counts_["versions acknowledged"] = versions_.acked();
    counts_["versions lost"] = versions_.lost();
    counts_["fenced"] = versions_.fenced();
    counts_["losers"] = versions_.losers();
    counts_["leaderless fetches"] = versions_.fetches();
  }

 private:
  Versions versions_;
};

}  // namespace

const LoadType kLeaderlessLoad = {.draw_first = draw_leaderless_clients,
                                  .create = create_load<LeaderlessLoad>};

}  // namespace kvorum::sim
