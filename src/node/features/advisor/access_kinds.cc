#include "node/features/advisor/access_kinds.h"

#include <algorithm>
#include <array>

#include "base/keys/key_prefix.h"
#include "health/node_status.h"
#include "model/calls.h"

namespace kvorum::node {

bool consumes_items(const Command& command) {
  static constexpr auto kConsumes = [] {
    std::array<bool, std::tuple_size_v<decltype(cmd::kByCall)>> by_call{};
    for (const auto call :
         {Call::lpop, Call::rpop, Call::lmpop, Call::lmove, Call::rpoplpush, Call::spop,
          Call::zpopmin, Call::zpopmax, Call::zmpop, Call::xack, Call::hgetdel}) {
      by_call.at(static_cast<std::size_t>(call)) = true;
    }
    return by_call;
  }();
  return command.op == Op::kGetDel || may_block(command) ||
         (command.op == Op::kCall && kConsumes.at(static_cast<std::size_t>(command.number)));
}

bool inspects_key(const Command& command) {
  constexpr Op kOps[] = {Op::kType, Op::kTtl, Op::kStrLen};
  constexpr Call kCalls[] = {Call::hlen, Call::llen, Call::scard, Call::zcard, Call::xlen};
  return std::ranges::count(kOps, command.op) > 0 ||
         (command.op == Op::kAsk &&
          std::ranges::count(kCalls, static_cast<Call>(command.number)) > 0);
}

bool stores_value(const Command& command) {
  constexpr Op kOps[] = {Op::kDel, Op::kGetDel, Op::kExpire, Op::kPersist, Op::kGetEx};
  return is_write(command.op) && std::ranges::count(kOps, command.op) == 0;
}

// A client of a protocol without passwords can neither send EXISTS nor choose a level.
bool is_protocol_probe(const Session& session, const Command& command, const Request& request) {
  return (command.op == Op::kExists || command.op == Op::kGet) && !takes_passwords(session.door) &&
         request.level_class && request.level_class->kind == LevelKind::kEventual &&
         request.receipt().source == LevelSource::kRequest;
}

bool is_local_read_level(const Level& met, bool is_leaderless) {
  return is_leaderless ? met.r <= 1
                       : met.kind != LevelKind::kLinearizable && met.kind != LevelKind::kLease;
}

bool is_tool_key(ByteView key) {
  constexpr ByteView kExperimentPrefix = "experiment:kvorum:";  // as in experiment_view.js
  return key == status::kProbeKey || key.starts_with(kExperimentPrefix);
}

bool is_django_page(ByteView key) {
  return key.substr(0, KeyPrefix::kMaxBytes).find("views.decorators.cache.cache_") !=
         ByteView::npos;
}

}  // namespace kvorum::node
