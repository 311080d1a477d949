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
  // Returns false if the query is malformed.
  bool on_query(const Query& query);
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
