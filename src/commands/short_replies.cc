#include "commands/short_replies.h"

#include <algorithm>
#include <array>

#include "base/ascii.h"
#include "commands/prefixes.h"

namespace kvorum::node {
namespace {

constexpr std::array kShortOps = {Op::kMSet,   Op::kMSetNx,   Op::kSetNx,  Op::kDel,
                                  Op::kAppend, Op::kSetRange, Op::kIncrBy, Op::kIncrByFloat,
                                  Op::kExpire, Op::kPersist};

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
    return spec->has(cmd::kShortReply);
  }
  return std::ranges::count(kShortOps, spec->op) > 0;
}

}  // namespace kvorum::node
