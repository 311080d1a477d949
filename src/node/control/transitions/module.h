// Builds the parts of transitions/, and delivers their messages.
#pragma once

#include "model/cluster/query.h"
#include "node/base/cluster/metadata_group.h"
#include "node/base/cluster/module.h"
#include "node/base/runtime.h"
#include "node/control/transitions/controller.h"
#include "node/control/transitions/message.h"
#include "node/control/transitions/participant.h"
#include "node/replication/leaderless/leaderless.h"

namespace kvorum::node {

class TransitionsModule {
 public:
  struct Deps {
    Runtime& runtime;
    MetadataGroup& meta;
    ClusterModule& cluster;
    Leaderless& leaderless;
  };

  explicit TransitionsModule(const Deps& deps);
  TransitionsModule(const TransitionsModule&) = delete;  // the query router refers to it

  void on_metadata() { controller_.on_metadata(); }
  void on_peer_up(NodeId node) { controller_.on_peer_up(node); }
  void on_message(const Query& query, const TransitionMessage& message) {
    receive({query.from, message});
  }
  // Call it before the leaderless core is drained.
  void drain() {
    if (!controller_.is_idle() || !participant_.is_idle()) {
      advance();
    }
  }

 private:
  void advance();
  void receive(const TransitionEnvelope& envelope);

  Deps deps_;
  TransitionController controller_;
  TransitionParticipant participant_;
};

}  // namespace kvorum::node
