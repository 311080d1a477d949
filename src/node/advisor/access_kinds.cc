#include "node/advisor/access_kinds.h"

#include <algorithm>

#include "model/calls.h"

namespace kvorum::node {

bool consumes_items(const Command& command) {
  constexpr Call kCalls[] = {Call::lpop,      Call::rpop, Call::lmpop,   Call::lmove,
                             Call::rpoplpush, Call::spop, Call::zpopmin, Call::zpopmax,
                             Call::zmpop,     Call::xack, Call::hgetdel};
  return command.op == Op::kGetDel || may_block(command) ||
         (command.op == Op::kCall &&
          std::ranges::count(kCalls, static_cast<Call>(command.number)) > 0);
}

bool inspects_key(const Command& command) {
  constexpr Op kOps[] = {Op::kType, Op::kTtl, Op::kStrLen};
  constexpr Call kCalls[] = {Call::hlen, Call::llen, Call::scard, Call::zcard, Call::xlen};
  return std::ranges::count(kOps, command.op) > 0 ||
         (command.op == Op::kAsk &&
          std::ranges::count(kCalls, static_cast<Call>(command.number)) > 0);
}

}  // namespace kvorum::node
