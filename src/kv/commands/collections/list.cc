// Lists.
#include <algorithm>
#include <limits>

#include "base/ascii.h"
#include "base/short_bytes.h"
#include "kv/base/number.h"
#include "kv/commands/call.h"
#include "kv/commands/read_ahead.h"

namespace kvorum::kv::calls {
namespace {

enum class End : std::uint8_t { kLeft, kRight };

std::optional<End> end_of(const CallStep& step, std::size_t at) {
  if (same_word(step.arg(at), "LEFT")) {
    return End::kLeft;
  }
  if (same_word(step.arg(at), "RIGHT")) {
    return End::kRight;
  }
  refuse(step, ErrorCode::kSyntax);
  return std::nullopt;
}

void add(Collection& list, End end, ByteView element) {
  end == End::kLeft ? list.add_first(element) : list.add({element, {}});
}

// One place at that end.
Span last_at(End end, std::size_t size) {
  return end == End::kLeft ? Span{0, 1} : Span{size - 1, size};
}

void push(const CallStep& step, End end, bool may_make) {
  auto list = open(step, step.arg(0), Type::kList);
  if (!list) {
    return;
  }
  if (list->size() == 0 && !may_make) {
    return step.reply.integer(0);
  }
  auto* const packed = list->packed();
  if (packed != nullptr && end == End::kLeft && step.count() > 2) {  // one walk for all of them
    Packed after(Type::kList);
    for (auto i = step.count() - 1; i > 0; --i) {
      after.append(step.arg(i));
    }
    if (packed->size() > 0) {
      after.append_rest(packed->elements());
    }
    *packed = std::move(after);
  } else {
    for (std::size_t i = 1; i < step.count(); ++i) {
      add(*list, end, step.arg(i));
    }
  }
  const auto size = list->size();
  if (keep(step, *list)) {
    step.reply.integer(static_cast<std::int64_t>(size));
  }
}

// Answers the elements from one end, as many as there are, and takes them off.
void take(const CallStep& step, Collection& list, End end, std::size_t count) {
  const auto size = list.size();
  const auto taken = std::min(count, size);
  const auto span = end == End::kLeft ? Span{0, taken} : Span{size - taken, size};
  each_at(list.elements(), span, end == End::kRight,
          [&step](const Element& element) { step.reply.bulk(element.name); });
  if (taken > 0) {
    list.erase(span);
    keep(step, list);
  }
}

void pop(const CallStep& step, End end, const char* name) {
  if (step.count() > 2) {
    return refuse(step, fmt::format("wrong number of arguments for '{}' command", name));
  }
  const bool counted = step.count() == 2;
  const auto count = counted ? positive(step, 1) : std::optional<std::int64_t>(1);
  auto list = count ? open(step, step.arg(0), Type::kList) : std::nullopt;
  if (!list) {
    return;
  }
  if (list->size() == 0) {
    return counted ? step.reply.nil_array() : step.reply.nil();
  }
  const auto wanted = static_cast<std::size_t>(*count);
  if (!reserve_pop(step, list->elements(), end == End::kLeft, wanted)) {
    return;
  }
  if (counted) {
    step.reply.array(std::min(wanted, list->size()));
  }
  take(step, *list, end, wanted);
}

void move(const CallStep& step, End from, End to) {
  auto source = open(step, step.arg(0), Type::kList);
  if (!source) {
    return;
  }
  if (source->size() == 0) {
    return step.reply.nil();
  }
  const bool same = step.arg(0) == step.arg(1);
  auto target = same ? std::nullopt : open(step, step.arg(1), Type::kList);
  if (!same && !target) {
    return;
  }
  if (!reserve_pop(step, source->elements(), from == End::kLeft, 1)) {
    return;
  }
  const auto place = last_at(from, source->size());
  const Bytes element(source->elements().from(place.first)->name);
  if (target) {
    add(*target, to, element);
    if (!keep(step, *target)) {
      return;
    }
  }
  source->erase(place);
  if (same) {
    add(*source, to, element);
  }
  keep(step, *source);
  step.reply.bulk(element);
}

// Of an index that may count from the end. Nothing: the list is not that long.
std::optional<std::size_t> place_in(std::int64_t index, std::size_t size) {
  const auto count = static_cast<std::int64_t>(size);
  const auto at = index < 0 ? index + count : index;
  return at < 0 || at >= count ? std::nullopt : std::optional(static_cast<std::size_t>(at));
}

struct ListSearch {
  ByteView element;
  End from = End::kLeft;
  std::size_t max_matches = 1;
  std::size_t max_compared = SIZE_MAX;
};

// The indexes of the matches, nearest to the starting end first. Elements can only be read
// forwards, so the search uses growing windows. A trial stops after a window with cold chunks.
// Nothing: it would read too much, and that was answered.
std::optional<std::vector<std::size_t>> find_indexes(const CallStep& step, const Elements& list,
                                                     const ListSearch& search) {
  const ReadAhead read_ahead(step);
  const auto limit = std::min(list.size(), search.max_compared);
  const bool forwards = search.from == End::kLeft;
  std::vector<std::size_t> found;
  for (std::size_t done = 0; done < limit && found.size() < search.max_matches;) {
    const auto window = std::min(16 + 3 * done, limit - done);
    const auto first = forwards ? done : list.size() - done - window;
    const auto scanned = forwards ? Span{0, first + window} : Span{first, list.size()};
    if (!reserve_range(step.table, list, scanned, RangeUse::kScan)) {
      return std::nullopt;
    }
    const auto earlier = std::ssize(found);
    auto element = list.from(first);
    for (auto index = first; index < first + window; ++index, ++element) {
      if (same_bytes(element->name, search.element)) {
        work::push_back(found, index);
      }
      if (forwards && found.size() == search.max_matches && !read_ahead.saw_cold()) {
        return found;
      }
    }
    if (!forwards) {
      std::reverse(found.begin() + earlier, found.end());
    }
    if (read_ahead.saw_cold()) {
      break;
    }
    done += window;
  }
  found.resize(std::min(found.size(), search.max_matches));
  return found;
}

}  // namespace

void lpush(const CallStep& step) { push(step, End::kLeft, true); }
void rpush(const CallStep& step) { push(step, End::kRight, true); }
void lpushx(const CallStep& step) { push(step, End::kLeft, false); }
void rpushx(const CallStep& step) { push(step, End::kRight, false); }
void lpop(const CallStep& step) { pop(step, End::kLeft, "lpop"); }
void rpop(const CallStep& step) { pop(step, End::kRight, "rpop"); }
void rpoplpush(const CallStep& step) { move(step, End::kRight, End::kLeft); }

void lmove(const CallStep& step) {
  const auto from = end_of(step, 2);
  const auto to = from ? end_of(step, 3) : std::nullopt;
  if (to) {
    move(step, *from, *to);
  }
}

void lmpop(const CallStep& step) {
  const auto keys = count_keys(step, 0);
  if (!keys) {
    return;
  }
  if (*keys + 1 >= step.count()) {
    return refuse(step, ErrorCode::kSyntax);
  }
  const auto end = end_of(step, *keys + 1);
  const auto count = end ? mpop_count(step, *keys + 2) : std::nullopt;
  for (std::size_t i = 1; count && i <= *keys; ++i) {
    auto list = open(step, step.arg(i), Type::kList);
    if (!list) {
      return;
    }
    if (list->size() > 0) {
      if (!reserve_pop(step, list->elements(), *end == End::kLeft, *count)) {
        return;
      }
      step.reply.array(2);
      step.reply.bulk(step.arg(i));
      step.reply.array(std::min(*count, list->size()));
      return take(step, *list, *end, *count);
    }
  }
  if (count) {
    step.reply.nil_array();
  }
}

void lset(const CallStep& step) {
  auto list = open(step, step.arg(0), Type::kList);
  if (!list) {
    return;
  }
  if (list->size() == 0) {
    return refuse(step, ErrorCode::kNoSuchKey);
  }
  const auto index = integer(step, 1);
  if (!index) {
    return;
  }
  const auto at = place_in(*index, list->size());
  if (!at) {
    return refuse(step, "index out of range");
  }
  list->replace(*list->elements().from(*at), step.arg(2));
  if (keep(step, *list)) {
    step.reply.status("OK");
  }
}

void lrem(const CallStep& step) {
  const auto count = integer(step, 1);
  auto list = count ? open(step, step.arg(0), Type::kList) : std::nullopt;
  if (!list) {
    return;
  }
  // 0: all
  const auto wanted =
      *count < 0 ? 0 - static_cast<std::uint64_t>(*count) : static_cast<std::uint64_t>(*count);
  const auto from = *count < 0 ? End::kRight : End::kLeft;
  auto matches =
      find_indexes(step, list->elements(), {step.arg(2), from, wanted == 0 ? SIZE_MAX : wanted});
  if (!matches) {
    return;
  }
  auto& gone = *matches;
  if (from == End::kRight) {
    std::reverse(gone.begin(), gone.end());
  }
  if (auto* const packed = list->packed(); packed != nullptr && gone.size() > 1) {
    auto after = Packed::emptied(packed->elements());  // one walk for all of them
    auto next = gone.begin();
    std::size_t index = 0;
    for (const auto& element : packed->elements()) {
      if (next != gone.end() && *next == index++) {
        ++next;
      } else {
        after.append(element);
      }
    }
    *packed = std::move(after);
  } else {
    std::for_each(gone.rbegin(), gone.rend(),
                  [&](std::size_t index) { list->erase(Span{index, index + 1}); });
  }
  if (!gone.empty()) {
    keep(step, *list);
  }
  step.reply.integer(static_cast<std::int64_t>(gone.size()));
}

void ltrim(const CallStep& step) {
  const auto start = integer(step, 1);
  const auto stop = start ? integer(step, 2) : std::nullopt;
  auto list = stop ? open(step, step.arg(0), Type::kList) : std::nullopt;
  if (!list) {
    return;
  }
  const auto size = list->size();
  const auto span = span_of(*start, *stop, size);
  if (span.size() < size) {
    list->erase(Span{span.end, size});
    list->erase(Span{0, span.first});
    keep(step, *list);
  }
  step.reply.status("OK");
}

void linsert(const CallStep& step) {
  const bool after = same_word(step.arg(1), "AFTER");
  if (!after && !same_word(step.arg(1), "BEFORE")) {
    return refuse(step, ErrorCode::kSyntax);
  }
  auto list = open(step, step.arg(0), Type::kList);
  if (!list) {
    return;
  }
  const auto size = list->size();
  const auto found = find_indexes(step, list->elements(), {step.arg(2)});
  if (!found) {
    return;
  }
  if (found->empty()) {
    return step.reply.integer(size == 0 ? 0 : -1);
  }
  const auto pivot = list->elements().from(found->front());
  list->insert(after ? pivot->end : pivot->begin, step.arg(3));
  if (keep(step, *list)) {
    step.reply.integer(static_cast<std::int64_t>(size + 1));
  }
}

void llen(const CallStep& step) {
  if (const auto list = elements_of(step, step.arg(0), Type::kList)) {
    step.reply.integer(static_cast<std::int64_t>(list->size()));
  }
}

void lindex(const CallStep& step) {
  const auto list = elements_of(step, step.arg(0), Type::kList);
  if (!list) {
    return;
  }
  if (list->size() == 0) {
    return step.reply.nil();
  }
  if (const auto index = integer(step, 1)) {
    const auto at = place_in(*index, list->size());
    if (!at || reserve_range(step.table, *list, {*at, *at + 1}, RangeUse::kReply)) {
      at ? step.reply.bulk(list->from(*at)->name) : step.reply.nil();
    }
  }
}

void lrange(const CallStep& step) {
  const auto start = integer(step, 1);
  const auto stop = start ? integer(step, 2) : std::nullopt;
  const auto list = stop ? elements_of(step, step.arg(0), Type::kList) : std::nullopt;
  if (!list) {
    return;
  }
  const auto span = span_of(*start, *stop, list->size());
  if (!reserve_range(step.table, *list, span, RangeUse::kReply)) {
    return;
  }
  step.reply.array(span.size());
  auto element = list->from(span.first);
  for (auto left = span.size(); left > 0; --left, ++element) {
    step.reply.bulk(element->name);
  }
}

void lpos(const CallStep& step) {
  std::int64_t rank = 1, most = 0;
  std::optional<std::int64_t> count;
  for (std::size_t i = 2; i < step.count(); i += 2) {
    const auto number = i + 1 < step.count() ? parse_integer(step.arg(i + 1)) : std::nullopt;
    if (i + 1 == step.count()) {
      return refuse(step, ErrorCode::kSyntax);
    }
    if (same_word(step.arg(i), "RANK")) {
      if (!number || *number == std::numeric_limits<std::int64_t>::min()) {
        return refuse(step, ErrorCode::kNotInteger);
      }
      if (*number == 0) {
        return refuse(step,
                      "RANK can't be zero: use 1 to start from the first match, 2 from the second "
                      "... or use negative to start from the end of the list");
      }
      rank = *number;
    } else if (same_word(step.arg(i), "COUNT")) {
      if (!number || *number < 0) {
        return refuse(step, "COUNT can't be negative");
      }
      count = number;
    } else if (same_word(step.arg(i), "MAXLEN")) {
      if (!number || *number < 0) {
        return refuse(step, "MAXLEN can't be negative");
      }
      most = *number;
    } else {
      return refuse(step, ErrorCode::kSyntax);
    }
  }
  const auto list = elements_of(step, step.arg(0), Type::kList);
  if (!list) {
    return;
  }
  const auto size = list->size();
  const auto looked = most == 0 ? size : std::min(size, static_cast<std::size_t>(most));
  const auto wanted = !count ? 1 : *count == 0 ? size : static_cast<std::size_t>(*count);
  const auto skipped = static_cast<std::size_t>((rank < 0 ? -rank : rank) - 1);
  const auto from = rank < 0 ? End::kRight : End::kLeft;
  auto matches = find_indexes(step, *list, {step.arg(1), from, skipped + wanted, looked});
  if (!matches || !reserve_memory(step.table, {.output = matches->size() * kReplyElementBytes})) {
    return;
  }
  auto& places = *matches;
  places.erase(places.begin(),
               places.begin() + static_cast<std::ptrdiff_t>(std::min(skipped, places.size())));
  if (!count) {
    return places.empty() ? step.reply.nil()
                          : step.reply.integer(static_cast<std::int64_t>(places.front()));
  }
  step.reply.array(places.size());
  for (const auto at : places) {
    work::charge(work::kElementNs);
    step.reply.integer(static_cast<std::int64_t>(at));
  }
}

}  // namespace kvorum::kv::calls
