#include "node/features/forwarding/remote_lane.h"

#include <algorithm>
#include <cstring>

#include "base/mutant.h"
#include "model/cluster/peer_thresholds.h"
#include "node/base/version.h"

namespace kvorum::node {
namespace {

constexpr std::uint64_t kMaxForwardedReplyBytes = std::uint64_t{1} << 40;

bool is_valid(const ReplyHead& head) {
  return head.type <= ReplyHead::Type::kGrant && head.path <= Path::kLease &&
         std::max(head.body_bytes, head.appendix_bytes) < kMaxForwardedReplyBytes;
}

HostNeed need_of(const LaneCall& call) {
  if (call.writes || call.blocks || call.head.level == LevelKind::kLinearizable) {
    return HostNeed::kLeader;
  }
  return call.head.level == LevelKind::kLease ? HostNeed::kLease : HostNeed::kNothing;
}

ByteView take_up_to(ByteView& bytes, std::size_t count) {
  const auto taken = bytes.substr(0, count);
  bytes.remove_prefix(taken.size());
  return taken;
}

}  // namespace

void RemoteLane::submit(LaneCall& call) {
  if (enqueue(call)) {
    seen_partition_ = connection_.seen_partition;
    seen_index_ = connection_.seen_index;
    lower_bound_ = connection_.lower_bound(partition_);
    blocked_before_ = std::exchange(connection_.blocked_before, {});
    needs_context_ = true;
  }
  if (call.blocks) {
    wait_.emplace(deps_.runtime, connection_, call, blocked_before_);
  }
  open_.size() == 1 ? connect() : request_send();
}

void RemoteLane::finish(const LaneCall& call) {
  Lane::finish(call);
  awaits_elements_ = false;
  if (!is_full(connection_)) {
    release();
  }
}

void RemoteLane::resume() {
  if (!is_full(connection_) || (deps_.sessions.has_room(connection_) &&
                                deps_.sessions.has_memory(connection_, kChunkBytes))) {
    release();
  }
}

void RemoteLane::cancel(LaneCall&) {
  if (!is_at_host() && (!wait_ || wait_->is_overdue())) {
    answer(record_error(deps_.hosts.no_leader(partition_)));
  }
}

void RemoteLane::unblock(Bytes reply) {
  const bool was_at_host = is_at_host();
  answer(std::move(reply));
  if (was_at_host) {
    restart();
  }
}

void RemoteLane::tick() {
  if (is_at_host()) {
    const auto best = deps_.hosts.choose(partition_, need_);
    const bool is_replaced = best && best != host_;
    is_draining_ = is_draining_ || is_replaced;
    const bool moves_wait = is_replaced && wait_ && received_bytes_ == 0 &&
                            deps_.hosts.is_worth_moving(partition_, host_, best) &&
                            wait_->try_follow(best);
    // A follower that has lost its leader would hold them until their timeout.
    const bool moves_reads = is_replaced && received_bytes_ == 0 &&
                             !deps_.cluster.peer_health.ranking().is_ready(host_, partition_) &&
                             deps_.cluster.peer_health.ranking().is_ready(best, partition_) &&
                             std::ranges::none_of(open_, [](const LaneCall* call) {
                               return call->writes || call->blocks;
                             });
    if (moves_wait || moves_reads || (is_draining_ && KVORUM_MUTANT(kBusyLaneMoves))) {
      restart();
    } else if (is_replaced && host_ != deps_.runtime.self() &&
               host_ != deps_.hosts.leader(partition_) &&
               deps_.runtime.now().mono - heard_at() >= kReplacedHostSilence) {
      close(awaits_elements_);
      on_broken(false);
    }
  } else if (!open_.empty()) {
    connect();
  }
}

void RemoteLane::connect() {
  CHECK(!is_at_host(), "a lane changes its host while a call is there");
  is_draining_ = false;
  need_ = need_of(first());
  host_ = deps_.hosts.choose(partition_, need_);
  has_other_hosts_ = host_ != deps_.runtime.self() &&
                     (!deps_.hosts.has_full_disk(host_) || deps_.hosts.has_disk_room(partition_));
  if (host_ != peer()) {
    host_ ? deps_.links.open(*this, host_) : close();
    needs_context_ = true;
    unsent_head_.clear();
  }
  request_send();
  while (!host_ && !open_.empty() && deps_.cluster.metadata.is_dropped(partition_)) {
    answer(record_error(deps_.cluster.keyspaces.missing()));
  }
}

void RemoteLane::produce(Bytes& frame, std::size_t room) {
  for (const auto end = frame.size() + room; frame.size() < end;) {
    if (!unsent_head_.empty()) {
      const auto count = std::min(unsent_head_.size(), end - frame.size());
      frame.append(unsent_head_.data(), count);
      unsent_head_.erase(0, count);
    } else if (!unsent_command_.empty()) {
      frame += take_up_to(unsent_command_, end - frame.size());
      if (unsent_command_.empty()) {
        awaits_elements_ = open_[sent_++]->blocks;
      }
    } else if (sent_ < open_.size() && !is_draining_) {
      put_head(*open_[sent_]);
    } else if (wait_ && wait_->take_confirmation()) {
      put_fixed(unsent_head_, CallHead{.flags = CallHead::kConfirms});
    } else {
      return;
    }
  }
}

void RemoteLane::put_head(LaneCall& call) {
  if (wait_) {
    wait_->on_send();
    blocked_before_ = wait_->age();
  }
  Bytes context;
  if (std::exchange(needs_context_, false)) {
    const auto* const user = connection_.login.user;
    put_varint(context, partition_.value());
    put_varint(context, seen_partition_.value());
    put_varint(context, seen_index_.value());
    put_varint(context, static_cast<std::uint64_t>(blocked_before_.count()));
    put_bytes(context, user != nullptr ? ByteView(user->name) : ByteView());
    if (!KVORUM_MUTANT(kForgetLowerBound)) {
      put_varint(context, lower_bound_.value());
    }
  }
  call.head.flags &= ~CallHead::kHasOtherHosts;
  call.head.flags |= has_other_hosts_ ? CallHead::kHasOtherHosts : 0;
  call.head.context_bytes = static_cast<std::uint32_t>(context.size());
  call.head.command_bytes = static_cast<std::uint32_t>(call.command.size());
  put_fixed(unsent_head_, call.head);
  if (!context.empty()) {
    unsent_head_ += context;
  }
  unsent_command_ = call.command;
}

void RemoteLane::consume(ByteView bytes) {
  deps_.runtime.wake(connection_.id);
  while (!bytes.empty()) {
    if (sent_ == 0 || !receive(bytes)) {
      return on_broken(false);
    }
  }
  if (!is_full(connection_)) {
    release();
  }
}

bool RemoteLane::receive(ByteView& bytes) {
  auto& call = first();
  auto& head = call.result;
  if (received_bytes_ < sizeof head) {
    const auto part = take_up_to(bytes, sizeof head - received_bytes_);
    std::memcpy(reinterpret_cast<char*>(&head) + received_bytes_, part.data(), part.size());
    received_bytes_ += part.size();
    if (received_bytes_ < sizeof head || !is_valid(head)) {
      return received_bytes_ < sizeof head;
    }
  }
  const auto size = head.body_bytes + head.appendix_bytes;
  const auto part = take_up_to(bytes, sizeof head + size - received_bytes_);
  received_bytes_ += part.size();
  if (!call.is_unwanted) {
    if (part.size() < size) {
      call.received.reserve(std::min<std::size_t>(size, kMaxReservedBytes));
    }
    call.received += part;
    replies().add(part.size());
  }
  if (received_bytes_ == sizeof head + size) {
    received_bytes_ = 0;
    if (is_notice(head)) {
      return on_notice(call);
    }
    on_answered(call);
  }
  return true;
}

bool RemoteLane::on_notice(LaneCall& call) {
  const bool is_expected = wait_ && wait_->on_notice();
  if (call.result.type == ReplyHead::Type::kGrant) {
    request_send();
  }
  discard_received(call);
  return is_expected;
}

void RemoteLane::on_answered(LaneCall& call) {
  CHECK(sent_ > 0 && sent_ <= open_.size(), "{} of {} calls are sent", sent_, open_.size());
  if (call.result.type == ReplyHead::Type::kRefused) {
    deps_.hosts.on_refused(partition_, host_);
    return restart();
  }
  if (call.result.type == ReplyHead::Type::kReturned) {
    const bool is_replaced = call.writes && !call.body().empty();
    is_replaced ? void(call.command = call.body()) : deps_.hosts.avoid(partition_, host_);
    return restart();
  }
  if (wait_ && wait_->is_outcome_unknown()) {
    return on_broken(false);
  }
  if (wait_ && wait_->on_answered()) {
    deps_.hosts.on_no_leader(partition_, host_);
    return restart();
  }
  wait_.reset();
  if (call.result.seen_index != 0) {
    seen_partition_ = partition_;
    seen_index_ = Index(call.result.seen_index);
  }
  lower_bound_ = std::max(lower_bound_, call.seen());
  call.host = host_;
  call.is_done = true;
  open_.pop_front();
  --sent_;
  if (is_draining_ && !is_at_host() && !open_.empty()) {
    connect();
  }
}

void RemoteLane::on_broken(bool) {
  fail_sent_calls([this](bool writes) -> Error {
    return {writes ? ErrorCode::kUnknown : ErrorCode::kTimeout,
            fmt::format("the link to node {} broke before it replied{}", host_.value(),
                        writes ? ": the write may take effect, now or later, or never" : "")};
  });
  deps_.hosts.avoid(partition_, host_);
  restart();
}

void RemoteLane::on_split() {
  if (open_.empty()) {
    return;
  }
  close(awaits_elements_ && first().may_pop);
  if (!KVORUM_MUTANT(kSplitResends)) {
    fail_sent_calls(interrupted_by_split);
  }
  if (wait_) {
    connection_.blocked_before = wait_->age();
    connection_.discount_wait(deps_.runtime.now().mono);
    wait_.reset();
  }
  while (!open_.empty()) {
    return_first();
  }
  restart();
  deps_.runtime.wake(connection_.id);
}

void RemoteLane::fail_sent_calls(const std::function<Error(bool)>& failure) {
  // A repeated read would see the writes behind it. Without `wait_`, a blocked one could miss
  // stream entries.
  auto lost = wait_ || KVORUM_MUTANT(kResentWrite) ? 0 : sent_;
  if (wait_ && sent_ > 0 && first().may_pop && !KVORUM_MUTANT(kResentPop)) {
    // This closes the connection. Job libraries survive that, but not -UNKNOWN.
    answer(record_error({ErrorCode::kMoved, {}}));
  }
  while (lost > 0 && !open_[lost - 1]->writes && !open_[lost - 1]->blocks) {
    --lost;
  }
  for (; lost > 0; --lost) {
    answer(record_error(failure(first().writes)));
  }
}

void RemoteLane::answer(Bytes reply) {
  wait_.reset();
  discard_received(first());
  complete({}, std::move(reply));
  deps_.runtime.wake(connection_.id);
}

void RemoteLane::restart() {
  close();
  sent_ = received_bytes_ = 0;
  unsent_command_ = {};
  awaits_elements_ = false;
  if (wait_) {
    wait_->on_moved();
    cancel(first());  // if it is overdue
  }
  if (!open_.empty()) {
    discard_received(first());
    connect();
  }
}

}  // namespace kvorum::node
