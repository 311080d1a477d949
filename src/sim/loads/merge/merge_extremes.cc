#include "sim/loads/merge/merge_extremes.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>

namespace kvorum::sim {
namespace {

// The names end in an even digit, so that the restricted user may write them.
constexpr const char* kExtremesKey = "extremes0";
constexpr const char* kSketchKey = "sketch0";
constexpr std::uint64_t kScoreSpread = 1000;

}  // namespace

// Scores rise with time, so that most writes change them.
std::vector<Caller::Args> MergeExtremes::transaction(Prng& random, Instant now) {
  sent_score_ =
      now.time_since_epoch() / 1ms * 10 + static_cast<std::int64_t>(random.below(kScoreSpread));
  sent_element_ = fmt::to_string(random.next());
  return {{"MULTI"},
          {"ZMSCORE", kExtremesKey, "max", "min"},
          {"PFADD", kSketchKey, element_.empty() ? sent_element_ : element_},
          {"ZADD", kExtremesKey, "GT", fmt::to_string(sent_score_), "max"},
          {"ZADD", kExtremesKey, "LT", fmt::to_string(-sent_score_), "min"},
          {"PFADD", kSketchKey, sent_element_}};
}

std::optional<Violation> MergeExtremes::check(const wire::Reply& reply) {
  const auto& replies = reply.elements;
  if (replies.size() != 5 || replies[0].elements.size() != 2 ||
      std::ranges::any_of(replies, &wire::Reply::is_error)) {
    return Violation{"replies", "a transaction with conflict=merge has a wrong reply"};
  }
  const double maximum = std::strtod(replies[0].elements[0].text.c_str(), nullptr);
  const double minimum = -std::strtod(replies[0].elements[1].text.c_str(), nullptr);
  if (maximum < maximum_ || minimum < minimum_) {
    return Violation{"GT and LT keep the extreme score",
                     fmt::format("a session reads the scores {} and {} after {} and {}", maximum,
                                 -minimum, maximum_, -minimum_)};
  }
  if (!element_.empty() && replies[1].integer != 0) {
    return Violation{"HyperLogLogs keep their union",
                     fmt::format("PFADD of {} changes a sketch that had it", element_)};
  }
  maximum_ = std::max(maximum, static_cast<double>(sent_score_));
  minimum_ = std::max(minimum, static_cast<double>(sent_score_));
  element_ = sent_element_;
  return std::nullopt;
}

}  // namespace kvorum::sim
