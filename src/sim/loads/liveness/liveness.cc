#include "sim/loads/liveness/liveness.h"

#include <algorithm>

#include "node/members/member_plan.h"
#include "sim/drills/disk_drill.h"
#include "sim/drills/timed_overlap.h"
#include "sim/drills/timed_transfer.h"

namespace kvorum::sim {
namespace {

constexpr const char* kPlainKeyspace = "plain";  // placed only by a timed transfer
constexpr const char* kLooseKeyspace = "loose";  // leaderless
constexpr Duration kHealthTimeout = 60s;
constexpr Duration kRegistrationTime = 2s;  // of all addresses, which can move replicas
constexpr Duration kTimeBeforeOutage = 500ms;
constexpr Duration kSettlingTime = 10s;
constexpr Duration kMeasuringTime = 4s;

}  // namespace

void Liveness::create_keyspace(const Caller::Args& command) {
  caller_.run_until(kHealthTimeout, [&] {
    caller_.await({NodeId(1)}, command);
    return cluster_.table().find(ByteView(command.at(2))) != nullptr;
  });
}

void Liveness::await_health() {
  const auto is_healthy = [this] {
    const auto knows_table = [this](NodeId node) {
      return cluster_.running(node) &&
             cluster_.servers().at(node)->table().version == cluster_.table().version;
    };
    return cluster_.table().find(ByteView(kLooseKeyspace)) != nullptr &&
           (cluster_.members().version == 0 || !node::is_changing(cluster_.table())) &&
           std::ranges::all_of(cluster_.nodes_in_service(), knows_table) &&
           std::ranges::all_of(cluster_.partitions(),
                               [this](PartitionId id) { return cluster_.leader(id).has_value(); });
  };
  if (!caller_.run_until(kHealthTimeout, is_healthy)) {
    cluster_.fail(Failure::kLiveness, "not converged",
                  "before the permanent faults, " + cluster_.unrest());
  }
}

// The preparations run without distances, so that only timed operations can fail because of them.
void Liveness::run() {
  nemesis_.pause();
  nemesis_.heal();
  create_keyspace(create_command(kPlainKeyspace));
  create_keyspace({"KV.KEYSPACE", "CREATE", kLooseKeyspace, "leaderless", "partitions=4"});
  caller_.run_for(kRegistrationTime);
  await_health();
  if (cluster_.failure() != Failure::kNone) {
    return;
  }
  if (cluster_.options().disk_drill != 0) {
    return run_disk_drill(caller_);
  }
  if (cluster_.options().transfer == 0) {
    time_overlap(caller_, kPlainKeyspace);
  }
  time_transfer(caller_, check_, kPlainKeyspace);
  await_health();
  clients_.connect_waiters();
  cluster_.network().resume();
  caller_.run_for(kTimeBeforeOutage);
  nemesis_.begin_outage();
  clients_.start_requests();
  caller_.run_for(kSettlingTime);
  clients_.measure(kMeasuringTime);
  check_.conclude();
}

}  // namespace kvorum::sim
