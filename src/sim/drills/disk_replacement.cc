#include "sim/drills/disk_replacement.h"

#include <algorithm>

#include "model/status/decode.h"
#include "node/members/member_plan.h"
#include "sim/engine/chance.h"

namespace kvorum::sim {
namespace {

constexpr Duration kReadyInterval = 20ms;

// /readyz returns 200 if every field of KV.READY says so.
bool reports_ready(const wire::Reply& reply) {
  return !reply.is_error() && status::decode_readiness(reply.text).is_ready();
}

}  // namespace

DiskReplacement::DiskReplacement(Caller& caller, Nemesis& nemesis, const Operator& members)
    : caller_(caller),
      nemesis_(nemesis),
      operator_(members),
      random_(chance_of(caller.cluster().options().seed, "disk replacement")) {}

void DiskReplacement::pause() {
  paused_ = true;
  awaited_ = {};
  nemesis_.protect_disks(false);
}

// A round begins only in a healthy cluster, and no disk is lost in another way until it ends.
void DiskReplacement::wait() {
  auto& cluster = caller_.cluster();
  const std::chrono::milliseconds mean(cluster.options().replace_ms);
  cluster.events().after(draw_exponential(random_, mean), [this, &cluster] {
    if (!paused_ && !awaited_ && operator_.unfinished().empty() && operator_.allows_disk_loss() &&
        !node::is_changing(cluster.table()) && nemesis_.is_formed() && nemesis_.all_whole()) {
      remaining_ = cluster.members().in_state(MemberState::kActive);
      nemesis_.protect_disks(true);
      replace_next();
    }
    wait();
  });
}

void DiskReplacement::replace_next() {
  if (remaining_.empty()) {
    awaited_ = {};
    return nemesis_.protect_disks(false);
  }
  auto& cluster = caller_.cluster();
  awaited_ = remaining_[random_.below(remaining_.size())];
  std::erase(remaining_, awaited_);
  cluster.kill(awaited_);
  cluster.servers().at(awaited_)->wipe();
  cluster.start(awaited_);
  poll(awaited_);
}

void DiskReplacement::poll(NodeId node) {
  caller_.call({node}, {"KV.READY"}, [this, node](const wire::Reply& reply) {
    if (node != awaited_) {
      return;
    }
    // Healing takes a group through two voters, which must both keep their disks.
    if (reports_ready(reply) &&
        (caller_.cluster().options().heal_ms == 0 || operator_.allows_disk_loss())) {
      ++replaced_;
      return replace_next();
    }
    caller_.cluster().events().after(kReadyInterval, [this, node] { poll(node); });
  });
}

}  // namespace kvorum::sim
