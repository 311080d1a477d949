// KV.ADVISE: collects the observations of all nodes, and replies with the advice.
#pragma once

#include "commands/arguments.h"
#include "model/cluster/query.h"
#include "node/base/cluster/module.h"
#include "node/base/runtime.h"
#include "node/base/session/request.h"
#include "node/base/session/sessions.h"
#include "node/features/advisor/sampler.h"

namespace kvorum::node {

class AdviseCommand {
 public:
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    ClusterModule& cluster;
    Sampler& sampler;
  };

  explicit AdviseCommand(const Deps& deps) : deps_(deps) {}

  Result<RequestPtr> make_request(Args args) const;
  void on_message(const Query& query, const ObservationsRequest& request);

 private:
  Deps deps_;
};

}  // namespace kvorum::node
