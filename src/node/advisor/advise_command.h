// KV.ADVISE: collects the observations of all nodes, and replies with the advice.
#pragma once

#include "model/query.h"
#include "node/advisor/sampler.h"
#include "node/cluster/module.h"
#include "node/commands/arguments.h"
#include "node/runtime.h"
#include "node/session/request.h"
#include "node/session/sessions.h"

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
