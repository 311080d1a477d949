#include "node/session/combined_reply.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "model/commands/table.h"
#include "node/session/gather.h"

namespace kvorum::node {

bool combine_replies(Op op, std::span<const ByteView> parts, ReplyWriter& reply,
                     std::uint64_t random) {
  const auto combine = cmd::spec_of(op).partitioning.combine;
  if (combine == cmd::Combine::kFirst) {
    return !parts.empty() && !parts.front().empty() && kv::replay(parts.front(), reply);
  }
  if (combine == cmd::Combine::kSum || combine == cmd::Combine::kHexSum) {
    Gather sums;
    if (!std::ranges::all_of(parts, [&sums](ByteView part) { return kv::replay(part, sums); })) {
      return false;
    }
    combine == cmd::Combine::kSum ? reply.integer(sums.sum())
                                  : reply.bulk(fmt::format("{:016x}", sums.hex_sum()));
    return true;
  }
  std::vector<ByteView> kept(parts.begin(), parts.end());
  if (combine == cmd::Combine::kRandom) {
    std::erase_if(kept, kv::is_nil);
    return kv::replay(kept.empty() ? "_" : kept[random % kept.size()], reply);
  }
  std::size_t count = 0;
  for (auto& part : kept) {
    Reader reader(part);
    count += kv::take_recorded_array(reader);
    if (!reader.ok()) {
      return false;
    }
    part = reader.rest();
  }
  reply.array(count);
  for (const auto elements : kept) {
    kv::replay_own(elements, reply);
  }
  return true;
}

}  // namespace kvorum::node
