// The changes of the member list and of placements that no client asks for. The leader of group 0
// takes each join, removal and move to its next step, and replaces members that are away. Every
// node stores its own address and zone. A new leader continues where the last one stopped.
#pragma once

#include <optional>
#include <vector>

#include "node/base/cluster/metadata_group.h"
#include "node/base/cluster/module.h"
#include "node/base/runtime.h"
#include "node/control/members/observer.h"

namespace kvorum::node {

class MemberController {
 public:
  struct Deps {
    Runtime& runtime;
    ClusterModule& cluster;
    MetadataGroup& meta;
    ClusterObserver& observer;
  };

  explicit MemberController(const Deps& deps) : deps_(deps) {}

  void tick();

 private:
  void lead(KeyspaceTable& table);
  bool needs_healing(const MemberList& list) const;
  void update_marks(KeyspaceTable& table) const;
  bool has_new_address() const;
  void propose(KeyspaceTable& table);
  void log_changes();

  Deps deps_;
  std::optional<Instant> stopping_since_;
  MemberList logged_;
};

}  // namespace kvorum::node
