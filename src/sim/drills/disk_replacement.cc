#include "sim/drills/disk_replacement.h"

#include <algorithm>

#include "health/decode.h"
#include "node/control/members/member_plan.h"

namespace kvorum::sim {
namespace {

constexpr Duration kReadyInterval = 20ms;

// /readyz returns 200 if every field of KV.READY says so.
bool reports_ready(const wire::Reply& reply) {
  return !reply.is_error() && status::decode_readiness(reply.text).is_ready();
}

}  // namespace

void DiskReplacement::pause() {
  paused_ = true;
  awaited_ = {};
  nemesis_.protect_disks(false);
}

// A round begins only in a healthy cluster, and no disk is lost in another way until it ends.
void DiskReplacement::wait() {
  const std::chrono::milliseconds mean(options_.replace_ms);
  cluster_.events().after(draw_exponential(random_, mean), [this] {
    if (!paused_ && !awaited_ && operator_.unfinished().empty() && operator_.allows_disk_loss() &&
        !node::is_changing(cluster_.table()) && nemesis_.is_formed() && nemesis_.all_whole()) {
      remaining_ = cluster_.members().in_state(MemberState::kActive);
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
  awaited_ = remaining_[random_.below(remaining_.size())];
  std::erase(remaining_, awaited_);
  cluster_.kill(awaited_);
  cluster_.servers().at(awaited_)->wipe();
  cluster_.start(awaited_);
  poll(awaited_);
}

void DiskReplacement::poll(NodeId node) {
  caller_.call({node}, {"KV.READY"}, [this, node](const wire::Reply& reply) {
    if (node != awaited_) {
      return;
    }
    // Healing takes a group through two voters, which must both keep their disks.
    if (reports_ready(reply) && (options_.heal_ms == 0 || operator_.allows_disk_loss())) {
      ++counts_["disks replaced"];
      return replace_next();
    }
    cluster_.events().after(kReadyInterval, [this, node] { poll(node); });
  });
}

const LoadType kDiskReplacement = {.create = create_load<DiskReplacement>};

}  // namespace kvorum::sim
