#include "health/catch_ups.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "health/phrases.h"
#include "text/counts.h"

namespace kvorum::status {
namespace {

void add_catch_up_part(const CatchUpProgress& part, CatchUpProgress& sum) {
  sum.partitions += part.partitions;
  sum.done_bytes += part.done_bytes;
  sum.total_bytes += part.total_bytes;
  sum.bytes_per_sec += part.bytes_per_sec;
  sum.elapsed_seconds = std::max(sum.elapsed_seconds, part.elapsed_seconds);
}

CatchUpProgress total_of(const std::vector<CatchUpProgress>& catch_ups, NodeId node) {
  CatchUpProgress total;
  for (const auto& one : catch_ups) {
    if (one.node == node) {
      add_catch_up_part(one, total);
    }
  }
  return total;
}

}  // namespace

std::uint64_t unfinished_total(std::uint64_t done, std::uint64_t estimate) {
  return estimate > done ? estimate : done + done / 20 + 1;
}

std::vector<CatchUpProgress> sum_catch_ups(const std::vector<CatchUpProgress>& parts) {
  std::map<std::pair<NodeId, std::string>, std::map<std::string, CatchUpProgress>> groups;
  for (const auto& part : parts) {
    const CatchUpProgress empty{part.node, part.kind, part.keyspace};
    auto& keyspaces = groups[{part.node, part.kind}];
    add_catch_up_part(part, keyspaces.try_emplace(part.keyspace, empty).first->second);
  }
  std::vector<CatchUpProgress> sums;
  for (const auto& [key, keyspaces] : groups) {
    const bool is_folded =
        keyspaces.size() > kMaxCatchUpKeyspaces || keyspaces.contains(kManyKeyspaces);
    if (is_folded) {
      sums.push_back({key.first, key.second, kManyKeyspaces});
    }
    for (const auto& [name, one] : keyspaces) {
      if (is_folded) {
        add_catch_up_part(one, sums.back());
      } else {
        sums.push_back(one);
      }
    }
  }
  return sums;
}

std::vector<CatchUpProgress> list_catch_ups(const HealthFacts& facts) {
  std::vector<CatchUpProgress> parts;
  for (const auto& node : facts.nodes) {
    parts.insert(parts.end(), node.vitals.catch_ups.begin(), node.vitals.catch_ups.end());
  }
  auto sums = sum_catch_ups(parts);
  std::erase_if(sums, [](const CatchUpProgress& one) { return one.partitions == 0; });
  for (auto& one : sums) {
    one.total_bytes = unfinished_total(one.done_bytes, one.total_bytes);
    if (one.bytes_per_sec > 0) {
      one.remaining_seconds = (one.total_bytes - one.done_bytes - 1) / one.bytes_per_sec + 1;
    }
  }
  return sums;
}

std::string describe_catch_ups(const std::vector<CatchUpProgress>& catch_ups,
                               const NodeIds& nodes) {
  std::string text;
  for (const auto node : nodes) {
    if (const auto total = total_of(catch_ups, node); total.partitions > 0) {
      append_sentence(
          text, fmt::format("The transfer to node {} {} {} of about {} bytes after {} s, at {} "
                            "bytes/s.",
                            node.value(), total.bytes_per_sec == 0 ? "has stalled at" : "is at",
                            with_commas(total.done_bytes), with_commas(total.total_bytes),
                            total.elapsed_seconds, with_commas(total.bytes_per_sec)));
    }
  }
  return text;
}

std::optional<std::string> stalled_catch_up_remedy(const std::vector<CatchUpProgress>& catch_ups,
                                                   NodeIds nodes) {
  std::erase_if(nodes, [&catch_ups](NodeId node) {
    const auto total = total_of(catch_ups, node);
    return total.partitions == 0 || total.bytes_per_sec > 0;
  });
  if (nodes.empty()) {
    return std::nullopt;
  }
  return fmt::format("Check the links, disk and log of {}, and stop no other node.",
                     name_nodes(nodes));
}

}  // namespace kvorum::status
