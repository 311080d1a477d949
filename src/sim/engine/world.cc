#include "sim/engine/world.h"

#include <algorithm>

#include "sim/engine/load.h"

namespace kvorum::sim {

World::World(const Options& options, const Trace::Sink& sink)
    : sink_(sink),
      cluster_(options, sink, *this),
      nemesis_(cluster_, [this] { return std::ranges::all_of(loads_, &Load::allows_disk_loss); }),
      faults_end_(1ms * options.faults_end_ms) {
  new_caller(kFirstFeatureConn);
  for (const auto* type : kLoadTypes) {
    loads_.push_back(type->create(*this));
  }
}

World::~World() = default;

NodeId World::node_for_last_checks() {
  auto random = chance_of(cluster_.options().seed, "last checks");
  return caller().any_node(random);
}

void World::started(const Server& server) { call_loads(&Load::on_start, server); }
void World::turned(const Server& server) { call_loads(&Load::on_iteration, server); }
void World::retired(const Server& server) { call_loads(&Load::on_retired, server); }

}  // namespace kvorum::sim
