// An administrator who changes the policies of two keyspaces and one user, through any node.
#pragma once

#include <cstdint>
#include <string>

#include "base/prng.h"
#include "sim/engine/caller.h"
#include "sim/loads/policy/policy_history.h"

namespace kvorum::sim {

class PolicyAdmin {
 public:
  explicit PolicyAdmin(Caller& caller);

  void start() { next(); }
  void stop() { stopping_ = true; }
  // A recovery has lost entries.
  void on_loss();

  const PolicyHistory& history() const { return history_; }
  bool has_user() const { return has_user_; }
  bool idle() const { return unanswered_ == 0; }
  // N of the leaderless keyspace; 0 if the members change. W and R then remain 1, because larger
  // counts forbid the removal of nodes.
  int fixed_replicas() const { return fixed_replicas_; }
  // Whether R + W > N holds for every default level that the leaderless keyspace has in this run.
  bool keeps_overlap() const { return keeps_overlap_; }
  std::uint64_t confirmed() const { return confirmed_; }
  std::uint64_t unconfirmed() const { return unconfirmed_; }

 private:
  struct Change {
    Caller::Args command;
    PolicyHistory::Settings settings;
  };

  void next();
  Change draw_change();
  Change draw_prefix_change(bool leaderless);
  Change draw_counts_change();
  std::string draw_level(bool leaderless);
  void on_reply(std::size_t change, const wire::Reply& reply, bool spans_loss);

  Caller& caller_;
  Prng random_;
  int fixed_replicas_;
  bool keeps_overlap_;
  PolicyHistory history_;
  std::uint64_t losses_ = 0;
  std::uint64_t unanswered_ = 0;
  std::uint64_t confirmed_ = 0;
  std::uint64_t unconfirmed_ = 0;
  bool has_user_ = false;
  bool stopping_ = false;
};

}  // namespace kvorum::sim
