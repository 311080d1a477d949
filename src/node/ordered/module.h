// Builds the parts of ordered/, except Partitions, which cluster/ needs first.
#pragma once

#include "node/auth/module.h"
#include "node/cluster/metadata_group.h"
#include "node/cluster/module.h"
#include "node/ordered/group_directory.h"
#include "node/ordered/keyspace_reader.h"
#include "node/ordered/leadership.h"
#include "node/ordered/lifecycle.h"
#include "node/ordered/partition.h"
#include "node/ordered/partitions.h"
#include "node/ordered/quarantine.h"
#include "node/ordered/read.h"
#include "node/ordered/script_directory.h"
#include "node/ordered/voter_recovery.h"
#include "node/ordered/watches.h"
#include "node/ordered/write.h"
#include "node/ordered/write_replies.h"
#include "node/resources/disk_budget.h"
#include "node/resources/memory_budget.h"
#include "node/runtime.h"
#include "node/session/handlers.h"
#include "node/session/pipeline.h"
#include "node/session/sessions.h"

namespace kvorum::node {

struct OrderedModule {
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    Pipeline& pipeline;
    Handlers& handlers;
    DiskBudget& disk;
    MemoryBudget& memory;
    MetadataGroup& meta;
    Partitions& partitions;
    ClusterModule& cluster;
    AuthModule& auth;
  };

  explicit OrderedModule(const Deps& deps);
  OrderedModule(const OrderedModule&) = delete;  // its parts refer to one another

  GroupDirectory groups;
  Quarantine quarantine;
  ScriptDirectory script_directory;
  Watches watches;
  KeyspaceReader keyspace_reader;
  OrderedRead::Deps reads;
  OrderedWrite::Deps writes;
  WriteReplies write_replies;
  Reconfigurer reconfigurer;
  LeaderBalancer balancer;
  Leadership leadership;
  VoterRecovery voter_recovery;
  MarkerGate marker_gate;
  Partition::Deps partition_deps;
  PartitionLifecycle lifecycle;
};

}  // namespace kvorum::node
