// Builds the parts of blocking/.
#pragma once

#include "node/auth/module.h"
#include "node/blocking/request.h"
#include "node/blocking/scheduler.h"
#include "node/blocking/waiters.h"
#include "node/cluster/module.h"
#include "node/ordered/module.h"

namespace kvorum::node {

struct BlockingModule {
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    Partitions& partitions;
    ClusterModule& cluster;
    AuthModule& auth;
    OrderedModule& ordered;
  };

  explicit BlockingModule(const Deps& deps);
  BlockingModule(const BlockingModule&) = delete;  // its parts refer to one another

  void drain() {
    if (!waiters.empty() || !scheduler.empty()) {
      waiters.drain();
    }
  }

  WaitScheduler scheduler;
  StreamReaders readers;
  Waiters waiters;
  BlockingRequest::Deps requests;
};

}  // namespace kvorum::node
