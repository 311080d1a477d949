#include "node/control/members/rollback_guard.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/prng.h"
#include "node/base/cluster/identity.h"
#include "node/control/members/messages.h"

namespace kvorum::node {
namespace {

constexpr ByteView kDiskHistoryRecord = "disk-history";
constexpr Duration kDiskMarkInterval = 250ms;

}  // namespace

Result<void> RollbackGuard::open(const store::Store& store) {
  const auto wall = static_cast<std::uint64_t>(deps_.runtime.now().wall.value());
  run_ = Prng(deps_.runtime.options().seed ^ wall).next();
  return store.record(kDiskHistoryRecord).and_then([this](const auto& stored) -> Result<void> {
    auto history = stored ? DiskHistory::decode(*stored) : DiskHistory();
    if (!history) {
      return fail(ErrorCode::kCorrupt, "the history record in the data directory is damaged");
    }
    history_ = std::move(*history);
    return {};
  });
}

void RollbackGuard::meet(const PeerHello& peer) {
  const auto marks = decode_marks(peer.disk_marks).value_or(DiskMarks());
  const auto own = std::ranges::find(marks, deps_.runtime.options().incarnation, &DiskMark::disk);
  if (own != marks.end() && history_.has_lost(*own)) {
    return fence(fmt::format(
        "this node runs on an older copy of its data directory: node {} has seen a later state of "
        "it",
        peer.node.value()));
  }
  has_met_peer_ = true;
  urgent_ = std::exchange(history_.wrote_unchecked, false) || urgent_;
}

// Writes under reused counters would pass for the lost ones, and make other replicas drop those.
void RollbackGuard::fence(std::string reason) {
  if (is_fenced()) {
    return;
  }
  reason_ = std::move(reason);
  successor_ = Incarnation(deps_.runtime.random().next() | 1);
  auto& leaderless = deps_.leaderless;
  if (history_.wrote_unchecked || leaderless.has_continued_counters()) {
    deps_.runtime.log(LogLevel::kWarn,
                      "this node has accepted leaderless writes on an older copy of its data "
                      "directory: its leaderless data is dropped, and copied from other replicas");
    leaderless.start_over(leaderless.replica(), deps_.cluster.clock.now());
  }
  leaderless.stop_at_once();
}

void RollbackGuard::on_peer_up(NodeId peer) const {
  if (durable_ && !is_fenced()) {
    const auto self = deps_.runtime.self();
    const auto body = encode_marks({*durable_});
    deps_.cluster.queries.tell(
        MembersMessage{MembersMessage::Type::kDiskMark, {}, body}.to_query(self, peer));
  }
}

void RollbackGuard::on_mark(ByteView encoded) {
  if (const auto marks = decode_marks(encoded); marks && marks->size() == 1) {
    urgent_ = history_.note_peer(marks->front()) || urgent_;
  }
}

void RollbackGuard::persist(store::Batch& batch) {
  if (is_fenced()) {
    return persist_fence(batch);
  }
  const auto& membership = deps_.cluster.membership;
  if (membership.nodes().size() == 1) {
    return;
  }
  if (!has_met_peer_ && !history_.wrote_unchecked && deps_.leaderless.has_continued_counters()) {
    history_.wrote_unchecked = urgent_ = true;
  }
  const auto now = deps_.runtime.now().mono;
  if (!std::exchange(urgent_, false) && (!batch.sync || write_ || now < mark_at_)) {
    return;
  }
  mark_at_ = now + kDiskMarkInterval;
  write_ = Write{history_.advance(deps_.runtime.options().incarnation, run_)};
  batch.operations.emplace_back(store::PutRecord{Bytes(kDiskHistoryRecord), history_.encode()});
  batch.sync = true;
}

// In every batch, so that no later write brings the old identity back. Skipping a boot count makes
// the next start an unclean one, after which the leaderless replica is a new one and refills.
void RollbackGuard::persist_fence(store::Batch& batch) {
  if (fence_ticket_ != 0 && batch.empty()) {
    return;
  }
  const auto& options = deps_.runtime.options();
  batch.operations.push_back(
      put_identity({options.cluster, options.self, successor_, false, options.boot + 1}));
  batch.sync = true;
}

void RollbackGuard::ticketed(std::uint64_t ticket) {
  if (write_ && write_->ticket == 0) {
    write_->ticket = ticket;
  }
  if (is_fenced() && fence_ticket_ == 0) {
    fence_ticket_ = ticket;
  }
}

void RollbackGuard::persisted(std::uint64_t ticket) {
  if (fence_ticket_ != 0 && fence_ticket_ <= ticket) {
    return deps_.runtime.stop(objection() +
                              ". The node has given up its vote. Start it again with the same "
                              "directory: it then catches up, and regains the vote");
  }
  if (!write_ || write_->ticket == 0 || write_->ticket > ticket) {
    return;
  }
  CHECK(!durable_ || durable_->count != write_->mark.count, "a disk mark is used twice");
  durable_ = write_->mark;
  write_.reset();
  for (const auto& [node, peer] : deps_.cluster.membership.peers()) {
    if (peer.up) {
      on_peer_up(node);
    }
  }
}

}  // namespace kvorum::node
