// Sets.
#include <algorithm>
#include <span>

#include "base/ascii.h"
#include "kv/base/number.h"
#include "kv/commands/call.h"
#include "kv/commands/read_ahead.h"

namespace kvorum::kv::calls {
namespace {

enum class Combine : std::uint8_t { kInter, kUnion, kDiff };

// The members of the first set that none of the others has. Each of those is walked if it is the
// smaller one, and else looked into, so the time is linear in the sizes of the sets.
std::vector<ByteView> difference(const std::vector<Elements>& sets) {
  const auto& first = sets.front();
  NameMap removed;
  std::vector<MemberFinder> larger;
  for (const auto& other : std::span(sets).subspan(1)) {
    if (other.size() >= first.size()) {
      larger.emplace_back(other);
      continue;
    }
    for (const auto& element : other) {
      if (first.large() == nullptr || first.find(element.name)) {
        removed.try_emplace(element.name);
      }
    }
  }
  std::vector<ByteView> members;
  for (const auto& element : first) {
    const auto has = [&](MemberFinder& other) { return other.contains(element.name); };
    if ((removed.empty() || !removed.contains(element.name)) && std::ranges::none_of(larger, has)) {
      work::push_back(members, element.name);
    }
  }
  return members;
}

// Walks the smallest set, and looks its members up in the others.
std::vector<ByteView> intersection(const CallStep& step, const std::vector<Elements>& sets,
                                   std::size_t limit) {
  const auto chosen =
      std::ranges::min_element(sets, {}, [](const auto& set) { return set.size(); });
  std::vector<MemberFinder> others;
  for (const auto& set : sets) {
    if (&set != &*chosen) {
      others.emplace_back(set);
    }
  }
  std::vector<ByteView> members;
  members.reserve(initial_names(limit > 0 ? limit : chosen->size()));
  ReadAhead read_ahead(step);
  for (const auto& element : *chosen) {
    const auto has = [&](MemberFinder& other) { return other.contains(element.name); };
    if (std::ranges::all_of(others, has)) {
      work::push_back(members, element.name);
    }
    if (limit > 0 && read_ahead.should_stop(members.size() == limit)) {
      break;
    }
  }
  return members;
}

// Walks all sets. Nothing: it needs too much memory, and that was answered.
std::optional<std::vector<ByteView>> combined_by_counting(const CallStep& step, Combine how,
                                                          const std::vector<Elements>& sets) {
  std::vector<ByteView> members;
  members.reserve(initial_names(sets.front().size()));
  NameMap seen;  // in how many sets
  seen.reserve(members.capacity());
  for (const auto& set : sets) {
    const bool adds = how == Combine::kUnion || &set == &sets.front();
    for (const auto& element : set) {
      const auto known = adds ? seen.try_emplace(element.name).first : seen.find(element.name);
      if (known != seen.end() && ++known->second == 1) {
        work::push_back(members, element.name);
        if (!reserve_memory(step.table, {.working = members.size() * kWorkElementBytes})) {
          return std::nullopt;
        }
      }
    }
  }
  if (how != Combine::kUnion) {
    const auto wanted = how == Combine::kInter ? sets.size() : 1;
    std::erase_if(members, [&](ByteView member) { return seen[member] != wanted; });
  }
  return members;
}

// The members of the keys' sets put together, in the order of the sets. Nothing: a value is no set;
// that was answered. It may stop after `limit` members, unless that is 0.
std::optional<std::vector<ByteView>> combined(const CallStep& step, Combine how, std::size_t first,
                                              std::size_t count, std::size_t limit = 0) {
  std::vector<Elements> sets;
  sets.reserve(count);
  for (std::size_t i = first; i < first + count; ++i) {
    const auto set = elements_of(step, step.arg(i), Type::kSet);
    if (!set) {
      return std::nullopt;
    }
    sets.push_back(*set);
  }
  if (how == Combine::kInter &&
      std::any_of(sets.begin(), sets.end(), [](const Elements& set) { return set.size() == 0; })) {
    return std::vector<ByteView>();
  }
  const bool walks_all = how == Combine::kUnion ||
                         std::none_of(sets.begin(), sets.end(),
                                      [](const Elements& set) { return set.large() != nullptr; });
  if (!walks_all) {
    return how == Combine::kDiff ? difference(sets) : intersection(step, sets, limit);
  }
  return combined_by_counting(step, how, sets);
}

bool reserve_members(const CallStep& step, const std::vector<ByteView>& members) {
  std::size_t bytes = 0;
  for (const auto member : members) {
    bytes += member.size() + kReplyElementBytes;
  }
  return reserve_memory(step.table, {.output = bytes});
}

void reply_combined(const CallStep& step, Combine how) {
  const auto members = combined(step, how, 0, step.count());
  if (members && reserve_members(step, *members)) {
    step.reply.set(members->size());
    for (const auto member : *members) {
      work::charge_element(member.size());
      step.reply.bulk(member);
    }
  }
}

void store_combined(const CallStep& step, Combine how) {
  const auto members = combined(step, how, 1, step.count() - 1);
  if (!members || !reserve_members(step, *members)) {
    return;
  }
  Packed set(Type::kSet);
  for (const auto member : *members) {
    set.append(member);
  }
  if (replace(step, step.arg(0), set)) {
    step.reply.integer(static_cast<std::int64_t>(set.size()));
  }
}

}  // namespace

void sadd(const CallStep& step) {
  auto set = open(step, step.arg(0), Type::kSet);
  if (!set) {
    return;
  }
  const auto before = set->size();
  std::vector<std::size_t> missing;
  const auto* const packed = step.count() > 1 + kFewNames ? set->packed() : nullptr;
  if (packed != nullptr) {
    const auto found = find_all(step, packed->elements());
    const Names names(step, 1);
    for (std::size_t i = 1; i < step.count(); ++i) {
      if (!found[i] && names.first_like(i) == i) {
        missing.push_back(i);
      }
    }
  }
  // Only now, since what was found is borrowed from what changes.
  for (const auto at : missing) {
    set->add({step.arg(at), {}});
  }
  for (std::size_t i = 1; packed == nullptr && i < step.count(); ++i) {
    if (!set->find(step.arg(i))) {
      set->add({step.arg(i), {}});
    }
  }
  const auto added = set->size() - before;
  if (added == 0 || keep(step, *set)) {
    step.reply.integer(static_cast<std::int64_t>(added));
  }
}

void srem(const CallStep& step) { remove_named(step, Type::kSet); }

void spop(const CallStep& step) {
  if (step.count() > 2) {
    return refuse(step, ErrorCode::kSyntax);
  }
  const bool counted = step.count() == 2;
  const auto count = counted ? positive(step, 1) : std::optional<std::int64_t>(1);
  auto set = count ? open(step, step.arg(0), Type::kSet) : std::nullopt;
  if (!set) {
    return;
  }
  const auto size = std::min(static_cast<std::size_t>(*count), set->size());
  if (!reserve_memory(step.table, {.working = size * kWorkElementBytes})) {
    return;
  }
  const auto drawn = draw(set->elements(), *count, step.chance());
  if (!reserve_reply(step, drawn, false)) {
    return;
  }
  if (counted) {
    step.reply.set(drawn.size());
  } else if (drawn.empty()) {
    return step.reply.nil();
  }
  for (const auto& one : drawn) {
    work::charge_element(one.name.size());
    step.reply.bulk(one.name);
  }
  if (auto* const packed = set->packed(); packed != nullptr && drawn.size() > 1) {
    auto rest = Packed::emptied(packed->elements());  // one walk for all of them
    auto next = drawn.begin();
    for (const auto& element : packed->elements()) {
      if (next != drawn.end() && next->begin == element.begin) {
        ++next;
      } else {
        rest.append(element);
      }
    }
    *packed = std::move(rest);
  } else {
    std::for_each(drawn.rbegin(), drawn.rend(), [&](const Element& one) { set->erase(one); });
  }
  if (!drawn.empty()) {
    keep(step, *set);
  }
}

void smove(const CallStep& step) {
  if (step.table.find(step.arg(0)) == nullptr) {
    return step.reply.integer(0);
  }
  auto from = open(step, step.arg(0), Type::kSet);
  auto to = from ? open(step, step.arg(1), Type::kSet) : std::nullopt;
  if (!to) {
    return;
  }
  const auto found = from->find(step.arg(2));
  if (!found || step.arg(0) == step.arg(1)) {
    return step.reply.integer(found ? 1 : 0);
  }
  if (!to->find(step.arg(2))) {
    to->add({step.arg(2), {}});
    if (!keep(step, *to)) {
      return;
    }
  }
  from->erase(*found);
  keep(step, *from);
  step.reply.integer(1);
}

void sinter(const CallStep& step) { reply_combined(step, Combine::kInter); }
void sunion(const CallStep& step) { reply_combined(step, Combine::kUnion); }
void sdiff(const CallStep& step) { reply_combined(step, Combine::kDiff); }
void sinterstore(const CallStep& step) { store_combined(step, Combine::kInter); }
void sunionstore(const CallStep& step) { store_combined(step, Combine::kUnion); }
void sdiffstore(const CallStep& step) { store_combined(step, Combine::kDiff); }

void sintercard(const CallStep& step) {
  const auto count = count_keys(step, 0);
  if (!count) {
    return;
  }
  if (*count > step.count() - 1) {
    return refuse(step, "Number of keys can't be greater than number of args");
  }
  std::int64_t limit = 0;
  for (auto i = *count + 1; i < step.count(); i += 2) {
    if (!same_word(step.arg(i), "LIMIT") || i + 1 == step.count()) {
      return refuse(step, ErrorCode::kSyntax);
    }
    const auto number = parse_integer(step.arg(i + 1));
    if (!number || *number < 0) {
      return refuse(step, "LIMIT can't be negative");
    }
    limit = *number;
  }
  if (const auto members =
          combined(step, Combine::kInter, 1, *count, static_cast<std::size_t>(limit))) {
    const auto size = static_cast<std::int64_t>(members->size());
    step.reply.integer(limit > 0 ? std::min(size, limit) : size);
  }
}

void sismember(const CallStep& step) {
  if (const auto set = elements_of(step, step.arg(0), Type::kSet)) {
    step.reply.integer(set->find(step.arg(1)) ? 1 : 0);
  }
}

void smismember(const CallStep& step) {
  if (const auto set = elements_of(step, step.arg(0), Type::kSet)) {
    const auto found = find_all(step, *set);
    step.reply.array(step.count() - 1);
    for (std::size_t i = 1; i < step.count(); ++i) {
      step.reply.integer(found[i] ? 1 : 0);
    }
  }
}

void smembers(const CallStep& step) {
  if (const auto set = elements_of(step, step.arg(0), Type::kSet)) {
    step.reply.set(set->size());
    for (const auto& element : *set) {
      step.reply.bulk(element.name);
    }
  }
}

void scard(const CallStep& step) {
  if (const auto set = elements_of(step, step.arg(0), Type::kSet)) {
    step.reply.integer(static_cast<std::int64_t>(set->size()));
  }
}

void srandmember(const CallStep& step) { draw_elements(step, Type::kSet, {}); }
void sscan(const CallStep& step) { scan_elements(step, Type::kSet); }

}  // namespace kvorum::kv::calls
