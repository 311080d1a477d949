// What the threads of an audit share. No thread holds the mutex while it waits for a node.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>

#include "app/common/admin/admin.h"
#include "check/positions/history.h"

namespace kvorum::app {

struct AuditedNode {
  std::optional<Error> problem;  // why it is not being recorded
  bool was_recorded = false;
};

struct AuditState {
  // The only clock that verdicts depend on.
  Duration now() const { return std::chrono::steady_clock::now() - start; }

  // Constant once the threads run.
  std::chrono::steady_clock::time_point start = std::chrono::steady_clock::now();
  std::uint64_t seed = 0;
  std::string prefix;
  NodeId entry_node;  // the one that the command line named
  client::Endpoint entry;

  std::atomic<bool> is_ending = false;

  std::mutex mutex;                     // for the rest
  std::set<Formation> formations;       // each recovery gives the cluster a new one
  MemberTable members;                  // the newest list that any node has returned
  std::map<NodeId, AuditedNode> nodes;  // from the end of the first attempt to record each
  BySampleClass<std::uint64_t> sample;
  check::positions::History history;
};

}  // namespace kvorum::app
