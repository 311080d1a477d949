// Builds the parts of ordered/, except Partitions, which cluster/ needs first.
#pragma once

#include "node/base/auth/module.h"
#include "node/base/cluster/metadata_group.h"
#include "node/base/cluster/module.h"
#include "node/base/resources/disk_budget.h"
#include "node/base/resources/memory_budget.h"
#include "node/base/runtime.h"
#include "node/base/session/handlers.h"
#include "node/base/session/pipeline.h"
#include "node/base/session/sessions.h"
#include "node/replication/ordered/checkpoint/final_commits.h"
#include "node/replication/ordered/group_directory.h"
#include "node/replication/ordered/integrity/quarantine.h"
#include "node/replication/ordered/leadership/leadership.h"
#include "node/replication/ordered/leadership/voter_recovery.h"
#include "node/replication/ordered/lifecycle.h"
#include "node/replication/ordered/partition.h"
#include "node/replication/ordered/partitions.h"
#include "node/replication/ordered/reads/keyspace_reader.h"
#include "node/replication/ordered/reads/read.h"
#include "node/replication/ordered/reads/watches.h"
#include "node/replication/ordered/script_directory.h"
#include "node/replication/ordered/write.h"
#include "node/replication/ordered/write_replies.h"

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
  FinalCommits final_commits;
};

}  // namespace kvorum::node
