// The cluster that a scenario is to be played on.
#pragma once

#include <string>

#include "base/error.h"
#include "base/time.h"
#include "lab/scenario/scenario.h"
#include "model/keyspaces/keyspace.h"

namespace kvorum::lab {

struct Formation {
  Keyspace main;
  std::string level;  // of requests that name none, in the words of `kvorum cluster start`
  Duration election_timeout{};
  Duration heartbeat{};
  Duration request_timeout{};
};

// The default level of a cluster that serves `level`. It differs for the levels that only a request
// can name: bounded, session and sloppy quorums.
Level default_level_for(const Level& level);

// kConfig: the scenario asks for a cluster that can't be.
Result<Formation> form(const Scenario& scenario);

}  // namespace kvorum::lab
