// Builds the parts of blocking/.
#pragma once

#include "node/base/auth/module.h"
#include "node/base/cluster/module.h"
#include "node/features/blocking/request.h"
#include "node/features/blocking/scheduler.h"
#include "node/features/blocking/waiters.h"
#include "node/replication/ordered/module.h"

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
  FeedWatchers watchers;
  ReaderSlices slices;
  Waiters waiters;
  BlockingRequest::Deps requests;
};

}  // namespace kvorum::node
