#include "check/weak_consistency/causal_order.h"

#include <algorithm>
#include <unordered_map>

namespace kvorum::check {

CausalOrder::CausalOrder(const Frame& frame, const Given& given, const Budget& budget)
    : links(frame.nodes.size(), budget), frame_(&frame), given_(&given) {
  const auto count = frame.nodes.size();
  slot_.assign(count, kNoNode);
  place_.assign(count, 0);
  marked_.assign(count, 0);
  writes_.resize(frame.keys.size());
  slots_ = frame.sessions.size();
  std::unordered_map<std::uint64_t, std::size_t> index;  // into writes_[key], by key and slot
  for (Node node = 0; node < count; ++node) {
    const auto& at = frame.nodes[node];
    if (at.loose && !given.used[node]) {
      continue;
    }
    // Nothing comes after a write of unknown outcome in its session: it is a session by itself.
    slot_[node] = at.loose ? static_cast<std::uint32_t>(slots_++) : at.session;
    place_[node] = at.loose ? 0 : at.place;
    if (at.before != kNoNode) {
      links.add({at.before, node, Why::kSession});
    }
    if (at.writes) {
      auto& of_key = writes_[at.key];
      const auto [mine, is_new] =
          index.try_emplace(std::uint64_t{at.key} << 32 | slot_[node], of_key.size());
      if (is_new) {
        of_key.push_back({slot_[node], {}});
      }
      of_key[mine->second].writes.push_back(node);
    }
    if (given.saw[node] != nullptr) {
      for (const auto write : given.saw[node]->writes) {
        if (write != kInitial) {
          links.add({write, node, Why::kReadsFrom});
        }
      }
    }
  }
}

std::optional<Reasons> CausalOrder::stopped() const {
  const char* reason = links.spent(frame_->nodes.size() * slots_ * sizeof(std::uint32_t));
  if (reason == nullptr) {
    return std::nullopt;
  }
  Reasons none;
  none.stopped = reason;
  return none;
}

Reasons CausalOrder::cycle(std::string_view heading) const {
  auto out = reasons(*frame_, links, links.cycle());
  out.sentence.insert(0, heading);
  return out;
}

std::optional<Reasons> CausalOrder::find_cycle(std::string_view heading) {
  return links.sorted().size() < frame_->nodes.size() ? std::optional(cycle(heading))
                                                      : std::nullopt;
}

std::optional<Reasons> CausalOrder::settle(std::string_view heading) {
  const auto order = links.sorted();
  if (order.size() < frame_->nodes.size()) {
    return cycle(heading);
  }
  // Even clearing the clocks can take seconds.
  clocks_.clear();
  for (std::size_t cleared = 0; cleared < order.size(); ++cleared) {
    if (auto stop = stopped()) {
      return stop;
    }
    clocks_.reserve(order.size() * slots_);
    clocks_.resize(clocks_.size() + slots_);
  }
  for (const auto node : order) {
    if (!in_use(node)) {
      continue;
    }
    if (auto stop = stopped()) {
      return stop;
    }
    auto* mine = &clocks_[std::size_t{node} * slots_];
    mine[slot_[node]] = std::max(mine[slot_[node]], place_[node] + 1);
    links.each_out(node, [&](const Link& link, std::uint32_t) {
      auto* next = &clocks_[std::size_t{link.to} * slots_];
      std::transform(mine, mine + slots_, next, next,
                     [](std::uint32_t a, std::uint32_t b) { return std::max(a, b); });
    });
  }
  return std::nullopt;
}

std::size_t CausalOrder::known(const std::vector<Node>& writes, std::uint32_t limit) const {
  const auto end =
      std::lower_bound(writes.begin(), writes.end(), limit,
                       [&](Node write, std::uint32_t place) { return place_[write] < place; });
  return static_cast<std::size_t>(end - writes.begin());
}

}  // namespace kvorum::check
