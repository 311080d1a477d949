// Builds the parts of scripts/.
#pragma once

#include "node/replication/ordered/module.h"
#include "node/replication/scripts/change.h"
#include "node/replication/scripts/kill.h"
#include "node/replication/scripts/running.h"
#include "node/replication/scripts/sharing.h"

namespace kvorum::node {

struct ScriptsModule {
  ScriptsModule(Runtime& runtime, Sessions& sessions, Partitions& partitions,
                ClusterModule& cluster, OrderedModule& ordered)
      : cache(runtime.options(), cluster.changes.meta),
        sharing(cache, partitions, ordered.script_directory),
        checker(runtime),
        changes{cluster.changes,          partitions, ordered.quarantine,
                ordered.script_directory, checker,    ordered.groups},
        running(runtime, cluster, partitions),
        kills{runtime,    sessions, cluster.membership, cluster.queries,
              partitions, running,  cluster.metadata} {
    cluster.query_router.add<RunningScriptNotice>(running);
  }
  ScriptsModule(const ScriptsModule&) = delete;  // its parts refer to one another

  ScriptCache cache;
  ScriptSharing sharing;
  ScriptChecker checker;
  ScriptChange::Deps changes;
  RunningScripts running;
  ScriptKill::Deps kills;
};

}  // namespace kvorum::node
