// Pipelines across partitions (docs/internals/cluster-port.md, Lanes). A lane is an internal
// session for one connection and one partition. The connection's queue holds a LaneRequest for
// each request in a lane, so replies, timeouts and statistics keep the order of the requests.
#pragma once

#include <boost/unordered/unordered_flat_map.hpp>
#include <memory>

#include "node/runtime.h"
#include "node/session/pipeline.h"
#include "node/session/sessions.h"

namespace kvorum::node {

class LaneSet;

class Lanes {
 public:
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    Pipeline& pipeline;
  };

  explicit Lanes(const Deps& deps);
  Lanes(const Lanes&) = delete;  // its requests refer to it
  ~Lanes();

  // Has a read or write of one partition run in its lane. Any other request stays as it is, and
  // waits for all requests ahead of it.
  void divert(Session& connection, Pending& pending);
  void on_disconnect(ConnId conn);
  void close_idle();

 private:
  Deps deps_;
  boost::unordered_flat_map<ConnId, std::unique_ptr<LaneSet>> sets_;
};

}  // namespace kvorum::node
