// Clients that take part in a run. The methods are called in the order of their declaration.
#pragma once

#include <string>

#include "sim/sim.h"

namespace kvorum::sim {

class Load {
 public:
  virtual ~Load() = default;

  virtual void start() = 0;
  // False while it has a limited number of requests to complete. Faults end once all are idle.
  virtual bool idle() const { return true; }
  virtual void on_faults_end() {}
  // Open requests continue.
  virtual void stop() { stopping_ = true; }
  // What it still waits for; empty if nothing. The run fails if that never comes.
  virtual std::string unfinished() const { return {}; }
  // The cluster is at rest. This may run the simulation.
  virtual void check() {}
  // Adds its counts and its history.
  virtual void report(Outcome&) {}

 protected:
  bool stopping_ = false;
};

}  // namespace kvorum::sim
