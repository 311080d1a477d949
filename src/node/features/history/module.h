// The subcommands of KV.BACKUP that a follower uses (log_reply.h).
#pragma once

#include "commands/arguments.h"
#include "node/base/resources/disk_budget.h"
#include "node/features/history/follower_request.h"
#include "node/features/history/log_server.h"

namespace kvorum::node {

class HistoryModule {
 public:
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    DiskBudget& disk;
    const Partitions& partitions;
    ClusterModule& cluster;
    const GroupDirectory& groups;
  };

  explicit HistoryModule(const Deps& deps);
  HistoryModule(const HistoryModule&) = delete;  // its parts refer to one another

  // For LOG, CONFIRM and FORGET. Anything else is a syntax error.
  Result<RequestPtr> make_request(Args args);
  // Sets KeptLog::since from the time in group 0. Call it when that changes, and every second,
  // since the clock may be stepped.
  void update_kept_log();
  LogServer& server() { return server_; }
  void on_answer(const Answer& answer) { slow_.on_answer(answer); }

 private:
  Deps deps_;
  SlowPartitions slow_{deps_.runtime};
  LogServer server_{deps_.runtime, deps_.cluster.queries, deps_.partitions, slow_};
};

}  // namespace kvorum::node
