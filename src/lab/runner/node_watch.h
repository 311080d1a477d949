// Samples the values and roles of Redis servers, which record no events of their own.
#pragma once

#include <cstdint>
#include <functional>
#include <latch>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "client/client.h"
#include "lab/runner/dialect.h"
#include "lab/runner/run_record.h"

namespace kvorum::lab {

// Of one node: what changed from look to look.
class NodeSights {
 public:
  // An empty glance: it did not answer.
  void add(NodeId node, std::int64_t at_ns, const std::optional<Glance>& glance);

  std::vector<Holding> holdings;
  std::vector<Leading> leadings;

 private:
  Glance last_;
  bool leads_ = false;
};

// Looks at each node from a thread of its own, as often as a picture of the play can show.
class NodeWatch {
 public:
  // Has looked at each node once when it returns. All of it must live until end(). `now_ns` is the
  // time since the clients began, by any thread.
  NodeWatch(const std::vector<client::Endpoint>& endpoints, const RedisDialect& dialect,
            std::vector<std::string> keys, std::function<std::int64_t()> now_ns);

  void end();
  // After that: what was seen, and what the nodes held at rest.
  void take(RunRecord& record);

 private:
  void look(std::size_t node, const std::stop_token& stop);

  const std::vector<client::Endpoint>& endpoints_;
  const RedisDialect& dialect_;
  const std::vector<std::string> keys_;
  const std::function<std::int64_t()> now_ns_;
  std::vector<NodeSights> sights_;  // by node; each its thread's alone
  std::latch first_looks_;
  std::vector<std::jthread> threads_;
};

}  // namespace kvorum::lab
