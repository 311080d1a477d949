// Parts of sorted sets, by place, score or name.
#include <algorithm>
#include <cmath>
#include <cstdlib>

#include "base/ascii.h"
#include "kv/base/number.h"
#include "kv/commands/call.h"

namespace kvorum::kv::calls {
namespace {

enum class By : std::uint8_t { kRank, kScore, kName };

// What a command asks for.
struct Query {
  By by = By::kRank;
  bool reversed = false;
  bool may_choose = false;  // ZRANGE: BYSCORE, BYLEX, REV
  bool with_scores = false;
  std::int64_t offset = 0;
  std::int64_t limit = -1;
};

// One end of a range: of scores, or of names.
struct Bound {
  bool open = false;  // excludes its own value
  double score = 0;
  ByteView name;
  int infinite = 0;  // of names: before all, or behind all
};

std::optional<Bound> score_bound(ByteView text) {
  Bound bound;
  bound.open = text.starts_with('(');
  text.remove_prefix(bound.open ? 1 : 0);
  if (const auto score = parse_double(text)) {
    bound.score = *score;
    return bound;
  }
  // Unlike a score, a bound may be empty, start with blanks, or be out of range.
  const Bytes number(text);
  char* end = nullptr;
  bound.score = std::strtod(number.c_str(), &end);
  return *end != '\0' || std::isnan(bound.score) ? std::nullopt : std::optional(bound);
}

std::optional<Bound> name_bound(ByteView text) {
  Bound bound;
  if (text == "-" || text == "+") {
    bound.infinite = text == "-" ? -1 : 1;
    return bound;
  }
  if (!text.starts_with('(') && !text.starts_with('[')) {
    return std::nullopt;
  }
  bound.open = text.starts_with('(');
  bound.name = text.substr(1);
  return bound;
}

// Of the element against the bound: below, at or above it.
int compare(By by, const Element& element, const Bound& bound) {
  if (by == By::kScore) {
    return element.score < bound.score ? -1 : element.score > bound.score ? 1 : 0;
  }
  return bound.infinite != 0 ? -bound.infinite : element.name.compare(bound.name);
}

struct Range {
  Bound least, most;
};

// Nothing: that was answered.
std::optional<Range> range_of(const CallStep& step, By by, std::size_t least, std::size_t most) {
  const auto parse = by == By::kScore ? score_bound : name_bound;
  const auto from = parse(step.arg(least));
  const auto to = parse(step.arg(most));
  if (!from || !to) {
    refuse(step, by == By::kScore ? "min or max is not a float"
                                  : "min or max not valid string range item");
    return std::nullopt;
  }
  return Range{*from, *to};
}

// A binary search whose probes depend on the number of members alone.
template <class Before>
std::size_t search_by_rank(const Elements& set, const Before& is_before, std::size_t first) {
  for (auto end = set.size(); first < end;) {
    const auto middle = first + (end - first) / 2;
    if (is_before(*set.from(middle))) {
      first = middle + 1;
    } else {
      end = middle;
    }
  }
  return first;
}

// From the first element that is not below the range until the first one above it.
Span within(const Elements& set, By by, const Range& range) {
  // With mixed scores the names are not sorted. A search through the tree would then depend on
  // chunk boundaries, which differ between replicas.
  const bool unsorted = by == By::kName && set.large() != nullptr &&
                        set.begin()->score != set.from(set.size() - 1)->score;
  const auto search = [&](const Bound& bound, bool skips_equal, std::size_t from) {
    const auto is_before = [&](const Element& element) {
      const auto order = compare(by, element, bound);
      return order < 0 || (order == 0 && skips_equal);
    };
    const auto score = by == By::kScore ? std::optional(bound.score) : std::nullopt;
    return unsorted ? search_by_rank(set, is_before, from) : set.lower(score, is_before, from);
  };
  const auto first = search(range.least, range.least.open, 0);
  return {first, search(range.most, !range.most.open, first)};
}

// The options behind key, start and stop. False: that was answered.
bool read_options(const CallStep& step, std::size_t at, bool may_score, Query& query) {
  for (; at < step.count(); ++at) {
    const auto word = step.arg(at);
    const auto left = step.count() - at - 1;
    if (may_score && same_word(word, "WITHSCORES")) {
      query.with_scores = true;
    } else if (same_word(word, "LIMIT") && left >= 2) {
      const auto offset = integer(step, at + 1);
      const auto limit = offset ? integer(step, at + 2) : std::nullopt;
      if (!limit) {
        return false;
      }
      query.offset = *offset;
      query.limit = *limit;
      at += 2;
    } else if (query.may_choose && same_word(word, "REV")) {
      query.reversed = true;
    } else if (query.may_choose && query.by == By::kRank && same_word(word, "BYLEX")) {
      query.by = By::kName;
    } else if (query.may_choose && query.by == By::kRank && same_word(word, "BYSCORE")) {
      query.by = By::kScore;
    } else {
      refuse(step, ErrorCode::kSyntax);
      return false;
    }
  }
  if (query.limit != -1 && query.by == By::kRank) {
    refuse(step,
           "syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX");
    return false;
  }
  if (query.with_scores && query.by == By::kName) {
    refuse(step, "syntax error, WITHSCORES not supported in combination with BYLEX");
    return false;
  }
  return true;
}

// Of the places, those that LIMIT leaves.
Span cut(Span span, const Query& query) {
  const auto size = static_cast<std::int64_t>(span.size());
  const auto skipped = query.offset < 0 ? size : std::min(query.offset, size);
  const auto left = query.limit < 0 ? size - skipped : std::min(query.limit, size - skipped);
  const auto first = query.reversed ? span.end - static_cast<std::size_t>(skipped + left)
                                    : span.first + static_cast<std::size_t>(skipped);
  return {first, first + static_cast<std::size_t>(left)};
}

struct SelectedRange {
  Elements set;
  Span places;
};

// What the arguments from `key` on ask for. Nothing: that was answered.
std::optional<SelectedRange> select(const CallStep& step, std::size_t key, bool may_score,
                                    Query& query) {
  if (!read_options(step, key + 3, may_score, query)) {
    return std::nullopt;
  }
  const bool swapped = query.reversed && query.by != By::kRank;
  const auto start =
      query.by == By::kRank ? integer(step, key + 1) : std::optional<std::int64_t>(0);
  const auto stop =
      start && query.by == By::kRank ? integer(step, key + 2) : std::optional<std::int64_t>(0);
  const auto range = query.by == By::kRank ? std::optional(Range())
                                           : range_of(step, query.by, key + (swapped ? 2 : 1),
                                                      key + (swapped ? 1 : 2));
  const auto set =
      start && stop && range ? elements_of(step, step.arg(key), Type::kZset) : std::nullopt;
  if (!set) {
    return std::nullopt;
  }
  auto span =
      query.by == By::kRank ? span_of(*start, *stop, set->size()) : within(*set, query.by, *range);
  if (query.by == By::kRank && query.reversed) {
    span = {set->size() - span.end, set->size() - span.first};
  }
  span = cut(span, query);
  if (!reserve_range(step.table, *set, span, RangeUse::kCollect)) {
    return std::nullopt;
  }
  return SelectedRange{*set, span};
}

void reply_range(const CallStep& step, Query query) {
  const auto found = select(step, 0, true, query);
  if (!found) {
    return;
  }
  const auto count = found->places.size();
  query.with_scores ? step.reply.pairs(count) : step.reply.array(count);
  each_at(found->set, found->places, query.reversed, [&](const Element& element) {
    if (query.with_scores) {
      step.reply.pair();
    }
    step.reply.bulk(element.name);
    if (query.with_scores) {
      step.reply.real(format_score(step, element.score));
    }
  });
}

void count_range(const CallStep& step, By by) {
  const auto range = range_of(step, by, 1, 2);
  const auto set = range ? elements_of(step, step.arg(0), Type::kZset) : std::nullopt;
  if (set) {
    step.reply.integer(static_cast<std::int64_t>(within(*set, by, *range).size()));
  }
}

void remove_range(const CallStep& step, By by) {
  const auto start = by == By::kRank ? integer(step, 1) : std::optional<std::int64_t>(0);
  const auto stop = start && by == By::kRank ? integer(step, 2) : std::optional<std::int64_t>(0);
  const auto range = by == By::kRank ? std::optional(Range()) : range_of(step, by, 1, 2);
  auto set = start && stop && range ? open(step, step.arg(0), Type::kZset) : std::nullopt;
  if (!set) {
    return;
  }
  const auto span =
      by == By::kRank ? span_of(*start, *stop, set->size()) : within(set->elements(), by, *range);
  if (!reserve_range(step.table, set->elements(), span, RangeUse::kScan)) {
    return;
  }
  if (span.size() > 0) {
    set->erase(span);
    keep(step, *set);
  }
  step.reply.integer(static_cast<std::int64_t>(span.size()));
}

}  // namespace

void zrange(const CallStep& step) { reply_range(step, {.may_choose = true}); }
void zrevrange(const CallStep& step) { reply_range(step, {.reversed = true}); }
void zrangebyscore(const CallStep& step) { reply_range(step, {.by = By::kScore}); }
void zrevrangebyscore(const CallStep& step) {
  reply_range(step, {.by = By::kScore, .reversed = true});
}
void zrangebylex(const CallStep& step) { reply_range(step, {.by = By::kName}); }
void zrevrangebylex(const CallStep& step) {
  reply_range(step, {.by = By::kName, .reversed = true});
}

void zrangestore(const CallStep& step) {
  Query query{.may_choose = true};
  const auto found = select(step, 1, false, query);
  if (!found) {
    return;
  }
  std::vector<Scored> members;
  members.reserve(found->places.size());
  each_at(found->set, found->places, false, [&members](const Element& element) {
    members.emplace_back(element.score, element.name);
  });
  const auto set = sorted(Elements(Type::kZset, {}), std::move(members));
  if (replace(step, step.arg(0), set)) {
    step.reply.integer(static_cast<std::int64_t>(set.size()));
  }
}

void zcount(const CallStep& step) { count_range(step, By::kScore); }
void zlexcount(const CallStep& step) { count_range(step, By::kName); }
void zremrangebyrank(const CallStep& step) { remove_range(step, By::kRank); }
void zremrangebyscore(const CallStep& step) { remove_range(step, By::kScore); }
void zremrangebylex(const CallStep& step) { remove_range(step, By::kName); }

}  // namespace kvorum::kv::calls
