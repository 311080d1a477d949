#include "node/features/forwarding/remote_wait.h"

namespace kvorum::node {

RemoteWait::RemoteWait(const Runtime& runtime, Session& connection, LaneCall& call,
                       Duration blocked_before)
    : runtime_(runtime),
      connection_(connection),
      call_(call),
      arrived_(runtime.now().mono - blocked_before),
      deadline_(request_deadline()),
      confirms_on_arrival_(std::exchange(connection.has_popped, false) && call.writes) {}

void RemoteWait::on_send() {
  call_.may_pop = std::exchange(confirms_on_arrival_, false);
  const int others = call_.head.flags & ~CallHead::kConfirms;
  call_.head.flags = static_cast<std::uint8_t>(others | CallHead::kWaits |
                                               (call_.may_pop ? CallHead::kConfirms : 0));
}

bool RemoteWait::on_notice() {
  if (call_.result.type == ReplyHead::Type::kGrant) {
    is_granted_ = call_.writes;
    return call_.writes;
  }
  call_.may_pop = false;
  is_served_ = is_served_ || call_.result.path != Path::kNone;
  return call_.body().empty() || adopt_command(call_.body());
}

bool RemoteWait::adopt_command(ByteView resolved) {
  Command command;
  Reader reader(resolved);
  if (call_.writes || !decode(reader, command) || command.op != decoded(call_.command).op) {
    return false;
  }
  call_.command = resolved;
  call_.is_resolved = true;
  return true;
}

bool RemoteWait::take_confirmation() {
  call_.may_pop = call_.may_pop || is_granted_;
  return std::exchange(is_granted_, false);
}

bool RemoteWait::is_outcome_unknown() const {
  return call_.may_pop && call_.result.type == ReplyHead::Type::kReply && call_.has_valid_reply() &&
         kv::is_recorded_error(call_.body()) &&
         kv::recorded_error(call_.body()).code == ErrorCode::kUnknown;
}

bool RemoteWait::on_answered() {
  if (call_.result.type != ReplyHead::Type::kReply || !call_.has_valid_reply()) {
    return false;
  }
  const auto reply = call_.body();
  if (!kv::is_recorded_error(reply)) {
    connection_.has_popped = call_.writes && !kv::is_nil(reply);
    return false;
  }
  const auto code = kv::recorded_error(reply).code;
  return (call_.writes ? code == ErrorCode::kNoLeader : is_timeout(code)) && !is_overdue();
}

void RemoteWait::on_moved() {
  call_.may_pop = is_granted_ = confirms_on_arrival_ = false;
  if (std::exchange(is_served_, false)) {
    deadline_ = request_deadline();
    call_.head.flags |= CallHead::kResumes;
  }
}

Instant RemoteWait::request_deadline() const {
  return runtime_.now().mono + runtime_.options().request_timeout;
}

}  // namespace kvorum::node
