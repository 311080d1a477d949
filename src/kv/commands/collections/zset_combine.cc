// Several sorted sets, or sets, put together: ZUNION, ZINTER, ZDIFF and what stores their results.
#include <algorithm>
#include <cmath>
#include <numeric>
#include <utility>

#include "base/ascii.h"
#include "kv/base/number.h"
#include "kv/commands/call.h"
#include "kv/commands/read_ahead.h"
#include "kv/legacy/rules.h"

namespace kvorum::kv::calls {
namespace {

enum class How : std::uint8_t { kUnion, kInter, kDiff };
enum class Aggregate : std::uint8_t { kSum, kMin, kMax, kCount };

struct Plan {
  How how = How::kUnion;
  const char* name = "";
  bool stores = false;
  bool counts = false;  // ZINTERCARD
  std::vector<Elements> inputs = {};
  std::vector<double> weights = {};
  Aggregate aggregate = Aggregate::kSum;
  bool with_scores = false;
  std::int64_t limit = 0;
  bool keeps_nan = false;  // in the weighted scores of all inputs but the first
};

bool read_weights(const CallStep& step, std::size_t at, Plan& plan) {
  for (auto& weight : plan.weights) {
    const auto number = parse_double(step.arg(at++));
    if (!number) {
      refuse(step, "weight value is not a float");
      return false;
    }
    weight = *number;
  }
  return true;
}

bool read_aggregate(const CallStep& step, ByteView word, Plan& plan) {
  const std::pair<ByteView, Aggregate> words[] = {{"SUM", Aggregate::kSum},
                                                  {"MIN", Aggregate::kMin},
                                                  {"MAX", Aggregate::kMax},
                                                  {"COUNT", Aggregate::kCount}};
  for (const auto& [name, aggregate] : words) {
    if (same_word(word, name)) {
      plan.aggregate = aggregate;
      return aggregate != Aggregate::kCount || !legacy::lacks_redis8_options(step.command);
    }
  }
  return false;
}

// False: that was answered.
bool read_options(const CallStep& step, std::size_t at, Plan& plan) {
  while (at < step.count()) {
    const auto word = step.arg(at);
    const auto left = step.count() - at - 1;
    const bool weighs = plan.how != How::kDiff && !plan.counts;
    if (weighs && same_word(word, "WEIGHTS") && left >= plan.weights.size()) {
      if (!read_weights(step, at + 1, plan)) {
        return false;
      }
      at += 1 + plan.weights.size();
    } else if (weighs && same_word(word, "AGGREGATE") && left >= 1 &&
               read_aggregate(step, step.arg(at + 1), plan)) {
      at += 2;
    } else if (!plan.stores && !plan.counts && same_word(word, "WITHSCORES")) {
      plan.with_scores = true;
      ++at;
    } else if (plan.counts && same_word(word, "LIMIT") && left >= 1) {
      const auto limit = parse_integer(step.arg(at + 1));
      if (!limit || *limit < 0) {
        refuse(step, "LIMIT can't be negative");
        return false;
      }
      plan.limit = *limit;
      at += 2;
    } else {
      refuse(step, ErrorCode::kSyntax);
      return false;
    }
  }
  return true;
}

// The order affects the rounding of sums, and Redis starts with the smallest input.
void order_by_size(Plan& plan) {
  if (std::ranges::is_sorted(plan.inputs, {}, &Elements::size)) {
    return;
  }
  std::vector<std::size_t> order(plan.inputs.size());
  std::iota(order.begin(), order.end(), 0);
  work::stable_sort(order, [&](std::size_t a, std::size_t b) {
    return plan.inputs[a].size() < plan.inputs[b].size();
  });
  const auto inputs = std::exchange(plan.inputs, {});
  const auto weights = std::exchange(plan.weights, {});
  for (const auto i : order) {
    work::push_back(plan.inputs, inputs[i]);
    work::push_back(plan.weights, weights[i]);
  }
}

// The sets from the argument `at`, their count, on. False: that was answered.
bool read_plan(const CallStep& step, std::size_t at, Plan& plan) {
  const auto count = integer(step, at);
  if (!count) {
    return false;
  }
  if (*count < 1) {
    refuse(step, fmt::format("at least 1 input key is needed for '{}' command", plan.name));
    return false;
  }
  if (static_cast<std::uint64_t>(*count) > step.count() - at - 1) {
    refuse(step, ErrorCode::kSyntax);
    return false;
  }
  plan.inputs.reserve(static_cast<std::size_t>(*count));
  for (auto i = at + 1; i <= at + static_cast<std::size_t>(*count); ++i) {
    const auto* row = step.table.find(step.arg(i));
    const auto type = row != nullptr ? row->type() : Type::kZset;
    if (type != Type::kZset && type != Type::kSet) {
      refuse(step, ErrorCode::kWrongType);
      return false;
    }
    plan.inputs.push_back(row != nullptr ? step.table.elements(*row) : Elements(type, {}));
  }
  plan.weights.assign(plan.inputs.size(), 1);
  if (!read_options(step, at + 1 + plan.inputs.size(), plan)) {
    return false;
  }
  if (plan.how != How::kDiff && !legacy::aggregates_in_argument_order(step.command)) {
    order_by_size(plan);
    plan.keeps_nan = plan.how == How::kInter;
  }
  return true;
}

// The score of an element of input `i`. Infinity times 0 is NaN, which resets a sum to 0 and leaves
// a minimum or maximum as it is.
double weighted(const Plan& plan, std::size_t i, const Element& element) {
  const bool counts = plan.aggregate == Aggregate::kCount || plan.inputs[i].type() == Type::kSet;
  const auto score = (counts ? 1 : element.score) * plan.weights[i];
  return std::isnan(score) && (i == 0 || !plan.keeps_nan) ? 0 : score;
}

double together(double a, double b, Aggregate aggregate) {
  switch (aggregate) {
    case Aggregate::kMin:
      return std::min(a, b);
    case Aggregate::kMax:
      return std::max(a, b);
    case Aggregate::kSum:
    case Aggregate::kCount:
      break;
  }
  return std::isnan(a + b) ? 0 : a + b;  // of two infinities
}

// The score in an intersection or difference of a member of `source`; empty if it is excluded.
std::optional<double> score_by_lookup(const Plan& plan, const Elements& source,
                                      const Element& member) {
  double total = 0;
  for (std::size_t i = 0; i < plan.inputs.size(); ++i) {
    const auto& input = plan.inputs[i];
    const auto found = &input == &source ? member : input.find(member.name);
    if (found.has_value() != (plan.how == How::kInter || i == 0)) {
      return std::nullopt;
    }
    if (found) {
      const auto score = weighted(plan, i, *found);
      total = i == 0 ? score : together(total, score, plan.aggregate);
    }
  }
  return total;
}

// The input whose members should be looked up in the others; null if reading all is cheaper.
const Elements* lookup_source(const Plan& plan) {
  constexpr std::size_t kReadsPerLookup = 4;
  const auto* source = &plan.inputs.front();
  std::size_t total = 0;
  for (const auto& input : plan.inputs) {
    total += input.size();
    if (plan.how == How::kInter && input.size() < source->size()) {
      source = &input;
    }
  }
  const bool has_large =
      std::any_of(plan.inputs.begin(), plan.inputs.end(),
                  [](const Elements& input) { return input.large() != nullptr; });
  const bool is_small = kReadsPerLookup * source->size() * plan.inputs.size() < total;
  return plan.how != How::kUnion && has_large && (is_small || plan.limit > 0) ? source : nullptr;
}

std::vector<Scored> combine_by_lookup(const CallStep& step, const Plan& plan,
                                      const Elements& source) {
  std::vector<Scored> result;
  ReadAhead read_ahead(step);
  for (const auto& member : source) {
    if (const auto score = score_by_lookup(plan, source, member)) {
      work::push_back(result, {*score, member.name});
    }
    if (plan.limit > 0 && read_ahead.should_stop(std::ssize(result) == plan.limit)) {
      break;
    }
  }
  return result;
}

// Nothing: it needs too much memory, and that was answered.
std::optional<std::vector<Scored>> combine(const CallStep& step, const Plan& plan) {
  if (const auto* const source = lookup_source(plan)) {
    return combine_by_lookup(step, plan, *source);
  }
  std::vector<Scored> members;
  std::vector<std::size_t> seen;  // of each: in so many sets
  NameMap places;                 // in both
  members.reserve(initial_names(plan.inputs.front().size()));
  seen.reserve(members.capacity());
  places.reserve(members.capacity());
  for (std::size_t i = 0; i < plan.inputs.size(); ++i) {
    const bool adds = plan.how == How::kUnion || i == 0;
    for (const auto& element : plan.inputs[i]) {
      const auto known =
          adds ? places.try_emplace(element.name, members.size()).first : places.find(element.name);
      if (known == places.end()) {
        continue;
      }
      const auto score = weighted(plan, i, element);
      if (known->second < members.size()) {
        auto& old = members[known->second].first;
        old = plan.how == How::kDiff ? old : together(old, score, plan.aggregate);
        ++seen[known->second];
      } else {
        work::push_back(members, {score, element.name});
        work::push_back(seen, 1);
        if (!reserve_memory(step.table, {.working = members.size() * kWorkElementBytes})) {
          return std::nullopt;
        }
      }
    }
  }
  const auto wanted = plan.how == How::kInter ? plan.inputs.size() : 1;
  std::size_t kept = 0;
  for (std::size_t i = 0; i < members.size(); ++i) {
    work::charge_bytes(sizeof(Scored));
    if (plan.how == How::kUnion || seen[i] == wanted) {
      members[kept++] = members[i];
    }
  }
  members.resize(kept);
  return members;
}

// The size of the intersection. Nothing: it needs too much memory, and that was answered.
std::optional<std::size_t> count_common(const CallStep& step, const Plan& plan) {
  if (lookup_source(plan) != nullptr || !std::ranges::all_of(plan.inputs, &Elements::large)) {
    const auto members = combine(step, plan);
    return members ? std::optional(members->size()) : std::nullopt;
  }
  // What combine() would reserve: the verdict is part of the log format.
  const auto& first = plan.inputs.front();
  if (!reserve_memory(step.table, {.working = first.size() * kWorkElementBytes})) {
    return std::nullopt;
  }
  std::vector<MemberFinder> others(plan.inputs.begin() + 1, plan.inputs.end());
  std::size_t count = 0;
  first.large()->scan(0, SIZE_MAX, [&](const Element& member) {
    const auto has = [&](MemberFinder& other) { return other.contains(member.name); };
    count += std::ranges::all_of(others, has) ? 1U : 0U;
  });
  return count;
}

// Also reserves memory for the result.
std::optional<std::vector<Scored>> combine_reserved(const CallStep& step, const Plan& plan) {
  auto members = combine(step, plan);
  if (!members) {
    return std::nullopt;
  }
  std::size_t bytes = 0;
  for (const auto& [score, member] : *members) {
    bytes += member.size() + kReplyElementBytes;
  }
  if (!reserve_memory(step.table, {.working = bytes, .output = bytes})) {
    return std::nullopt;
  }
  return members;
}

void reply_combined(const CallStep& step, Plan plan) {
  auto members = read_plan(step, 0, plan) ? combine_reserved(step, plan) : std::nullopt;
  if (!members) {
    return;
  }
  sort_scored(*members);
  plan.with_scores ? step.reply.pairs(members->size()) : step.reply.array(members->size());
  for (const auto& [score, member] : *members) {
    work::charge_element(member.size());
    if (plan.with_scores) {
      step.reply.pair();
    }
    step.reply.bulk(member);
    if (plan.with_scores) {
      step.reply.real(format_score(step, score));
    }
  }
}

void store_combined(const CallStep& step, Plan plan) {
  plan.stores = true;
  auto members = read_plan(step, 1, plan) ? combine_reserved(step, plan) : std::nullopt;
  if (!members) {
    return;
  }
  const auto set = sorted(Elements(Type::kZset, {}), std::move(*members));
  if (replace(step, step.arg(0), set)) {
    step.reply.integer(static_cast<std::int64_t>(set.size()));
  }
}

}  // namespace

void zunion(const CallStep& step) { reply_combined(step, {.how = How::kUnion, .name = "zunion"}); }
void zinter(const CallStep& step) { reply_combined(step, {.how = How::kInter, .name = "zinter"}); }
void zdiff(const CallStep& step) { reply_combined(step, {.how = How::kDiff, .name = "zdiff"}); }
void zunionstore(const CallStep& step) {
  store_combined(step, {.how = How::kUnion, .name = "zunionstore"});
}
void zinterstore(const CallStep& step) {
  store_combined(step, {.how = How::kInter, .name = "zinterstore"});
}
void zdiffstore(const CallStep& step) {
  store_combined(step, {.how = How::kDiff, .name = "zdiffstore"});
}

void zintercard(const CallStep& step) {
  Plan plan{.how = How::kInter, .name = "zintercard", .counts = true};
  if (const auto count = read_plan(step, 0, plan) ? count_common(step, plan) : std::nullopt) {
    const auto size = static_cast<std::int64_t>(*count);
    step.reply.integer(plan.limit > 0 ? std::min(size, plan.limit) : size);
  }
}

}  // namespace kvorum::kv::calls
