#include "node/features/advisor/summary.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <functional>
#include <utility>

namespace kvorum::node {
namespace {

struct SuggestionTotals {
  std::size_t count = 0;
  std::uint64_t share_ppm = 0;
  std::uint64_t saved_us = 0;

  double percent() const { return static_cast<double>(share_ppm) / 1e4; }
  double seconds() const { return static_cast<double>(saved_us) / 1e6; }
};

}  // namespace

void rank_advice(std::vector<RankedAdvice>& rows) {
  std::ranges::stable_sort(rows, std::greater(), [](const RankedAdvice& row) {
    return std::pair(row.advice.counts.saved_us, row.advice.counts.reads);
  });
  double total_us = 0;
  for (const auto& row : rows) {
    total_us += static_cast<double>(row.advice.counts.saved_us);
  }
  std::size_t suggestions = 0;
  for (auto& row : rows) {
    const auto share = static_cast<double>(row.advice.counts.saved_us) / std::max(total_us, 1.0);
    row.wait_share_ppm = static_cast<std::uint64_t>(std::llround(share * 1e6));
    row.is_top = !row.advice.command.empty() && ++suggestions <= kTopSuggestions;
  }
}

std::string summarize_advice(const std::vector<RankedAdvice>& rows) {
  if (rows.empty()) {
    return "There is nothing to report yet. Run the application, and try again.";
  }
  SuggestionTotals top;
  SuggestionTotals others;
  for (const auto& row : rows) {
    if (!row.advice.command.empty()) {
      auto& totals = row.is_top ? top : others;
      ++totals.count;
      totals.share_ppm += row.wait_share_ppm;
      totals.saved_us += row.advice.counts.saved_us;
    }
  }
  const auto unknown = std::ranges::count_if(
      rows, [](const RankedAdvice& row) { return !row.advice.unknown.empty(); });
  if (top.count == 0 && unknown > 0) {
    return fmt::format(
        "Keep the current levels for now: the advisor cannot tell whether a weaker one suits {}.",
        unknown == 1 ? "1 prefix" : fmt::format("{} prefixes", unknown));
  }
  if (top.count == 0) {
    return "Keep the current levels: the traffic so far supports no suggestion.";
  }
  auto text = fmt::format(
      "If the keys below are a cache, {} would save {:.1f}% of the time that reads wait "
      "({:.3f} s so far).",
      top.count == 1 ? "1 policy" : fmt::format("{} policies", top.count), top.percent(),
      top.seconds());
  if (others.count > 0) {
    text += fmt::format(" {} more would save another {:.1f}%.", others.count, others.percent());
  }
  return text;
}

}  // namespace kvorum::node
