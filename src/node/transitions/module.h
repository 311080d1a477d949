// Builds the parts of transitions/, and delivers their messages.
#pragma once

#include "model/query.h"
#include "node/cluster/metadata_group.h"
#include "node/cluster/module.h"
#include "node/leaderless/leaderless.h"
#include "node/runtime.h"
#include "node/transitions/controller.h"
#include "node/transitions/message.h"
#include "node/transitions/participant.h"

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
