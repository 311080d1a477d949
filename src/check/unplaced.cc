#include "check/unplaced.h"

#include <algorithm>
#include <ranges>
#include <unordered_set>

namespace kvorum::check {

std::optional<std::uint32_t> first_unplaced(const History& history, const Verdict& verdict) {
  if (verdict.state.empty()) {
    return std::nullopt;
  }
  const std::unordered_set<std::uint32_t> placed(verdict.prefix.begin(), verdict.prefix.end());
  auto unplaced = verdict.core | std::views::filter([&](std::uint32_t i) {
                    return !placed.contains(i) && history.operations[i].observes();
                  });
  const auto first = std::ranges::min_element(
      unplaced, {}, [&history](std::uint32_t i) { return history.operations[i].end_ns; });
  return first == unplaced.end() ? std::nullopt : std::optional(*first);
}

}  // namespace kvorum::check
