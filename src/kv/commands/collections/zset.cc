// Sorted sets: members and their scores.
#include <algorithm>
#include <boost/container/small_vector.hpp>
#include <cmath>

#include "base/ascii.h"
#include "kv/base/number.h"
#include "kv/commands/call.h"
#include "kv/commands/strings/write_options.h"

namespace kvorum::kv::calls {
namespace {

// What became of one member.
struct Added {
  enum class What : std::uint8_t { kNothing, kNew, kChanged, kSame, kNoNumber };
  What what = What::kNothing;
  double score = 0;
};

Added add_one(const ScoreOptions& options, std::optional<double> old, double score) {
  using What = Added::What;
  if (!old) {
    return options.only_old ? Added{} : Added{What::kNew, score};
  }
  if (options.only_new) {
    return {};
  }
  score += options.adds ? *old : 0;
  if (std::isnan(score)) {
    return {What::kNoNumber, 0};
  }
  if ((options.less && score >= *old) || (options.greater && score <= *old)) {
    return {};
  }
  return {score == *old ? What::kSame : What::kChanged, score};
}

std::optional<ScoreOptions> add_options(const CallStep& step) {
  const auto options = zadd_options(step.command);
  const auto at = options.end;
  const auto pairs = (step.count() - at) / 2;
  if (pairs == 0 || (step.count() - at) % 2 != 0) {
    refuse(step, ErrorCode::kSyntax);
  } else if (options.only_new && options.only_old) {
    refuse(step, "XX and NX options at the same time are not compatible");
  } else if ((options.only_new && (options.greater || options.less)) ||
             (options.greater && options.less)) {
    refuse(step, "GT, LT, and/or NX options at the same time are not compatible");
  } else if (options.adds && pairs > 1) {
    refuse(step, "INCR option supports a single increment-element pair");
  } else {
    return options;
  }
  return std::nullopt;
}

bool is_ahead(const Element& one, const Element& other) {
  return one.score < other.score || (one.score == other.score && one.name < other.name);
}

void reply_added(const CallStep& step, const ScoreOptions& options, const Added& last,
                 std::int64_t fresh, std::int64_t changed) {
  if (!options.adds) {
    return step.reply.integer(fresh + (options.changes ? changed : 0));
  }
  last.what == Added::What::kNothing ? step.reply.nil()
                                     : step.reply.real(format_score(step, last.score));
}

void add(const CallStep& step, const ScoreOptions& options) {
  const auto first = options.end;
  boost::container::small_vector<double, 8> scores;
  for (auto i = first; i < step.count(); i += 2) {
    const auto score = parse_double(step.arg(i));
    if (!score) {
      return refuse(step, ErrorCode::kNotFloat);
    }
    scores.push_back(*score);
  }
  auto set = open(step, step.arg(0), Type::kZset);
  if (!set) {
    return;
  }
  // Where many are added to one buffer, all are sorted anew; each by itself would walk over it.
  auto* const packed = scores.size() > 1 ? set->packed() : nullptr;
  const auto before = packed != nullptr ? Packed(*packed) : Packed(Type::kZset);
  std::vector<Scored> all;
  NameMap places;  // in `all`
  if (packed != nullptr) {
    all.reserve(initial_names(before.size() + scores.size()));
    places.reserve(all.capacity());
    for (const auto& element : before.elements()) {
      places[element.name] = all.size();
      all.emplace_back(element.score, element.name);
    }
  }
  Added last;
  std::int64_t fresh = 0, changed = 0;
  for (std::size_t i = 0; i < scores.size(); ++i) {
    const auto member = step.arg(first + 2 * i + 1);
    const auto place = packed != nullptr ? std::nullopt : set->find(member);
    const auto known = packed != nullptr ? places.find(member) : places.end();
    const auto old = place                   ? std::optional(place->score)
                     : known != places.end() ? std::optional(all[known->second].first)
                                             : std::nullopt;
    last = add_one(options, old, scores[i]);
    if (last.what == Added::What::kNoNumber) {
      return refuse(step, "resulting score is not a number (NaN)");
    }
    const bool is_new = last.what == Added::What::kNew;
    const bool is_changed = last.what == Added::What::kChanged;
    fresh += is_new ? 1 : 0;
    changed += is_changed ? 1 : 0;
    if (is_new && packed == nullptr) {
      set->add({member, {}, last.score});
    } else if (is_changed && packed == nullptr) {
      set->set_score(*place, last.score);
    } else if (is_new) {
      places[member] = all.size();
      work::push_back(all, {last.score, member});
    } else if (is_changed) {
      all[known->second].first = last.score;
    }
  }
  if (packed != nullptr) {
    *packed = sorted(before.elements(), std::move(all));
  }
  if (fresh + changed == 0 || keep(step, *set)) {
    reply_added(step, options, last, fresh, changed);
  }
}

void reply_rank(const CallStep& step, bool from_last) {
  const bool with_score = step.count() == 3;
  if (step.count() > 3) {
    return refuse(step, fmt::format("wrong number of arguments for '{}' command",
                                    cmd::spec_of(step.command).name));
  }
  if (with_score && !same_word(step.arg(2), "WITHSCORE")) {
    return refuse(step, ErrorCode::kSyntax);
  }
  const auto set = elements_of(step, step.arg(0), Type::kZset);
  if (!set) {
    return;
  }
  const auto found = set->find(step.arg(1));
  if (!found) {
    return with_score ? step.reply.nil_array() : step.reply.nil();
  }
  const auto is_before = [&](const Element& other) { return is_ahead(other, *found); };
  const auto rank =
      set->large() != nullptr ? set->large()->rank(*found) : set->lower(found->score, is_before);
  if (with_score) {
    step.reply.array(2);
  }
  step.reply.integer(static_cast<std::int64_t>(from_last ? set->size() - 1 - rank : rank));
  if (with_score) {
    step.reply.real(format_score(step, found->score));
  }
}

// Takes members off one end and answers them.
void take(const CallStep& step, Collection& set, bool lowest, std::size_t count, bool nested) {
  const auto size = set.size();
  const auto taken = std::min(count, size);
  const auto span = lowest ? Span{0, taken} : Span{size - taken, size};
  each_at(set.elements(), span, !lowest, [&](const Element& element) {
    nested ? step.reply.array(2) : step.reply.pair();
    step.reply.bulk(element.name);
    step.reply.real(format_score(step, element.score));
  });
  if (taken > 0) {
    set.erase(span);
    keep(step, set);
  }
}

void pop(const CallStep& step, bool lowest) {
  if (step.count() > 2) {
    return refuse(step, ErrorCode::kSyntax);
  }
  const bool counted = step.count() == 2;
  const auto count = counted ? positive(step, 1) : std::optional<std::int64_t>(1);
  auto set = count ? open(step, step.arg(0), Type::kZset) : std::nullopt;
  if (!set) {
    return;
  }
  const auto taken = std::min(static_cast<std::size_t>(*count), set->size());
  if (!reserve_pop(step, set->elements(), lowest, taken)) {
    return;
  }
  if (counted) {
    step.reply.pairs(taken);
    return take(step, *set, lowest, taken, false);
  }
  step.reply.array(2 * taken);
  if (taken == 0) {
    return;
  }
  const Span place = lowest ? Span{0, 1} : Span{set->size() - 1, set->size()};
  const auto one = *set->elements().from(place.first);
  step.reply.bulk(one.name);
  step.reply.real(format_score(step, one.score));
  set->erase(place);
  keep(step, *set);
}

}  // namespace

void zadd(const CallStep& step) {
  if (const auto options = add_options(step)) {
    add(step, *options);
  }
}

void zincrby(const CallStep& step) {
  ScoreOptions options;
  options.adds = true;
  add(step, options);
}

void zrem(const CallStep& step) { remove_named(step, Type::kZset); }
void zpopmin(const CallStep& step) { pop(step, true); }
void zpopmax(const CallStep& step) { pop(step, false); }

void zmpop(const CallStep& step) {
  const auto keys = count_keys(step, 0);
  if (!keys) {
    return;
  }
  if (*keys + 1 >= step.count()) {
    return refuse(step, ErrorCode::kSyntax);
  }
  const bool lowest = same_word(step.arg(*keys + 1), "MIN");
  if (!lowest && !same_word(step.arg(*keys + 1), "MAX")) {
    return refuse(step, ErrorCode::kSyntax);
  }
  const auto count = mpop_count(step, *keys + 2);
  for (std::size_t i = 1; count && i <= *keys; ++i) {
    auto set = open(step, step.arg(i), Type::kZset);
    if (!set) {
      return;
    }
    if (set->size() > 0) {
      if (!reserve_pop(step, set->elements(), lowest, *count)) {
        return;
      }
      step.reply.array(2);
      step.reply.bulk(step.arg(i));
      step.reply.array(std::min(*count, set->size()));
      return take(step, *set, lowest, *count, true);
    }
  }
  if (count) {
    step.reply.nil_array();
  }
}

void zcard(const CallStep& step) {
  if (const auto set = elements_of(step, step.arg(0), Type::kZset)) {
    step.reply.integer(static_cast<std::int64_t>(set->size()));
  }
}

void zscore(const CallStep& step) {
  if (const auto set = elements_of(step, step.arg(0), Type::kZset)) {
    const auto found = set->find(step.arg(1));
    found ? step.reply.real(format_score(step, found->score)) : step.reply.nil();
  }
}

void zmscore(const CallStep& step) {
  if (const auto set = elements_of(step, step.arg(0), Type::kZset)) {
    const auto found = find_all(step, *set);
    step.reply.array(step.count() - 1);
    for (std::size_t i = 1; i < step.count(); ++i) {
      found[i] ? step.reply.real(format_score(step, found[i]->score)) : step.reply.nil();
    }
  }
}

void zrank(const CallStep& step) { reply_rank(step, false); }
void zrevrank(const CallStep& step) { reply_rank(step, true); }
void zrandmember(const CallStep& step) { draw_elements(step, Type::kZset, "WITHSCORES"); }
void zscan(const CallStep& step) { scan_elements(step, Type::kZset); }

}  // namespace kvorum::kv::calls
