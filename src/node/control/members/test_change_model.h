// An exhaustive model of membership changes, over the real planning functions. It visits every
// state that a few commands and deaths can produce while all groups keep a majority. From each, it
// looks for a way out: to a settled cluster of live nodes, without removing a live one.
//
// There is one placed and one leaderless partition. A Raft group is only its committed voters, and
// all nodes have the same view; raft/test_move_model.h and the simulator cover the rest.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

namespace kvorum::node::change_model {

struct Bounds {
  std::uint32_t nodes = 4;
  int commands = 1;  // additions, removals and cancellations
  int deaths = 1;
  int spares = 0;          // machines that only the way out may add
  std::string zones = {};  // a letter for each node id
  bool heals = false;      // dead nodes may be marked as away
  bool stalls = false;     // dead nodes keep their links, as with a stalled disk
};

// What the way out may use.
struct Rules {
  bool cancels = true;
  bool joins_during_change = true;
  bool removes_during_change = true;
};

struct Outcome {
  std::size_t states = 0;
  std::string dead_end;  // the shortest history that leads to one; empty if there is none
};

Outcome search(const Bounds& bounds, Rules rules = {});

}  // namespace kvorum::node::change_model
