#include "node/features/forwarding/hosted_wait.h"

#include "base/mutant.h"
#include "model/cluster/peer_thresholds.h"

namespace kvorum::node {
namespace {

// Longer than an election usually takes.
constexpr Duration kLeaderlessHostTime = 1s;

}  // namespace

void HostedWait::begin(const CallHead& call, bool was_held) {
  state_ = {.is_active = (call.flags & CallHead::kWaits) != 0,
            .is_resumed = (call.flags & CallHead::kResumes) != 0,
            .is_confirmed = (call.flags & CallHead::kConfirms) != 0 && !was_held};
}

bool HostedWait::on_record(const CallHead& head) {
  if (head.flags != CallHead::kConfirms) {
    return false;
  }
  if (std::exchange(state_.is_asked, false)) {
    state_.is_confirmed = true;
    runtime_.wake(lane_.id);
  }
  return true;
}

void HostedWait::check_origin(Instant heard_at) {
  const bool silent =
      runtime_.now().mono - heard_at >= kOriginSilence && !KVORUM_MUTANT(kSilentWaitersKept);
  if (std::exchange(state_.is_silent, silent) != silent) {
    runtime_.wake(lane_.id);
  }
}

bool HostedWait::check_leader(bool has_leader) {
  const auto now = runtime_.now().mono;
  auto& since = state_.leaderless_since;
  if (has_leader) {
    since.reset();
  } else if (!since) {
    since = now;
  }
  return since && now - *since >= kLeaderlessHostTime;
}

void HostedWait::on_unused_confirmation() { send_({.type = ReplyHead::Type::kWaiting}, {}); }

void HostedWait::on_blocked(const Command& command) {
  if (!std::exchange(state_.is_reported, true)) {
    send_({.path = Path::kReadIndex, .type = ReplyHead::Type::kWaiting},
          is_write(command.op) ? Bytes() : encoded(command));
  }
}

void HostedWait::ask() {
  state_.is_asked = true;
  state_.is_reported = KVORUM_MUTANT(kUnreportedEmptyPop);
  send_({.type = ReplyHead::Type::kGrant}, {});
}

}  // namespace kvorum::node
