#include "node/base/session/combined_reply.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "model/commands/table.h"
#include "node/base/session/gather.h"

namespace kvorum::node {
namespace {

// KV.DUMP is sorted by key, which is the first element of each record.
bool merge_dumps(std::span<const ByteView> parts, ReplyWriter& reply) {
  std::vector<std::pair<ByteView, ByteView>> records;
  for (const auto part : parts) {
    Reader reader(part);
    for (auto left = kv::take_recorded_array(reader); left > 0; --left) {
      const auto record = kv::take_recorded_value(reader);
      Reader fields(record);
      kv::take_recorded_array(fields);
      const auto key = kv::take_recorded_value(fields);
      if (!reader.ok() || !fields.ok() || !key.starts_with('$')) {
        return false;
      }
      records.emplace_back(kv::recorded_bulk(key), record);
    }
    if (!reader.done()) {
      return false;
    }
  }
  std::ranges::sort(records);
  reply.array(records.size());
  for (const auto& [key, record] : records) {
    kv::replay_own(record, reply);
  }
  return true;
}

}  // namespace

bool combine_replies(Op op, std::span<const ByteView> parts, ReplyWriter& reply,
                     std::uint64_t random) {
  if (op == Op::kDump) {
    return merge_dumps(parts, reply);
  }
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
