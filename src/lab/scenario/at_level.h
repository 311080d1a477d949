// The same scenario at another level.
#pragma once

#include "lab/scenario/scenario.h"

namespace kvorum::lab {

// On a cluster of that level, with all requests at it. Nothing is expected but what the level
// promises, and that replicas agree in the end. In faults at a leader, where the level has none,
// node 1 stands for it.
Scenario at_level(Scenario scenario, const Level& level);

// The model that the levels of the scenario's requests guarantee.
check::Model promised_model(const Scenario& scenario);

}  // namespace kvorum::lab
