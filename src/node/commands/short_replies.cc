#include "node/commands/short_replies.h"

#include <algorithm>
#include <array>

#include "base/ascii.h"
#include "model/calls.h"
#include "node/commands/prefixes.h"

namespace kvorum::node {
namespace {

constexpr std::array kShortOps = {Op::kMSet,   Op::kMSetNx,   Op::kSetNx,  Op::kDel,
                                  Op::kAppend, Op::kSetRange, Op::kIncrBy, Op::kIncrByFloat,
                                  Op::kExpire, Op::kPersist};
// Besides those with kIntegerReply.
constexpr std::array kShortCalls = {Call::hmset,
                                    Call::hsetnx,
                                    Call::hdel,
                                    Call::hincrbyfloat,
                                    Call::hsetex,
                                    Call::msetex,
                                    Call::lpushx,
                                    Call::rpushx,
                                    Call::lset,
                                    Call::lrem,
                                    Call::ltrim,
                                    Call::linsert,
                                    Call::srem,
                                    Call::smove,
                                    Call::zincrby,
                                    Call::zrem,
                                    Call::zremrangebyrank,
                                    Call::zremrangebyscore,
                                    Call::zremrangebylex,
                                    Call::xadd,
                                    Call::xtrim,
                                    Call::xdel,
                                    Call::xack,
                                    Call::geoadd,
                                    Call::pfadd,
                                    Call::setbit,
                                    Call::rename,
                                    Call::restore,
                                    Call::publish,
                                    Call::spublish};

}  // namespace

bool has_short_reply(std::span<const ByteView> args) {
  const auto [inner, spec] = Invocation(args).innermost();
  if (spec == nullptr || !spec->accepts(inner.size())) {
    return false;
  }
  if (spec->handler != Handler::kData) {
    return spec->has(cmd::kPubSub) && spec->has(cmd::kChangesSession);
  }
  if (spec->op == Op::kSet) {
    return (spec->preset_flags & kReturnOld) == 0 &&
           std::ranges::none_of(inner.subspan(3),
                                [](ByteView option) { return same_word(option, "GET"); });
  }
  if (spec->op == Op::kCall) {
    return spec->has(cmd::kIntegerReply) ||
           std::ranges::count(kShortCalls, static_cast<Call>(spec->preset_number)) > 0;
  }
  return std::ranges::count(kShortOps, spec->op) > 0;
}

}  // namespace kvorum::node
