#include "model/keyspaces/policy.h"

#include <endian.h>
#include <fmt/format.h>

#include <algorithm>
#include <cstring>

#include "base/parse.h"
#include "base/percent.h"
#include "base/words.h"

namespace kvorum {
namespace {

bool is_before(const PrefixPolicy& policy, ByteView prefix) { return policy.prefix < prefix; }

constexpr std::size_t kHeadBytes = sizeof(std::uint64_t);

std::uint64_t head_of(ByteView text) {
  std::uint64_t head = 0;
  if (text.size() >= kHeadBytes) {
    std::memcpy(&head, text.data(), kHeadBytes);
    return be64toh(head);
  }
  for (std::size_t i = 0; i < text.size(); ++i) {
    head |= std::uint64_t{static_cast<unsigned char>(text[i])} << 8 * (kHeadBytes - 1 - i);
  }
  return head;
}

// For texts with equal heads: the position of their first difference, or the end of the shorter.
std::size_t first_difference(ByteView a, ByteView b) {
  const auto size = std::min(a.size(), b.size());
  auto at = std::min(kHeadBytes, size);
  while (at < size && a[at] == b[at]) {
    ++at;
  }
  return at;
}

// For texts with equal heads: whether prefix <= key.
bool sorts_up_to(ByteView prefix, ByteView key) {
  const auto at = first_difference(prefix, key);
  return at == prefix.size() || (at < key.size() && static_cast<unsigned char>(prefix[at]) <
                                                        static_cast<unsigned char>(key[at]));
}

}  // namespace

// Every prefix of the key is also a prefix of the last policy that does not sort after the key.
const PrefixPolicy* PrefixPolicies::match(ByteView key) const {
  const auto head = head_of(key);
  std::size_t low = 0;
  for (std::size_t high = index_.size(); low < high;) {
    const auto middle = (low + high) / 2;
    const auto other = index_[middle].head;
    if (other < head || (other == head && sorts_up_to(policies_[middle].prefix, key))) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  for (auto number = low; number > 0; number = index_[number - 1].parent) {
    const auto& entry = index_[number - 1];
    if ((head & entry.mask) == entry.head && entry.size <= key.size() &&
        (entry.size <= kHeadBytes ||
         first_difference(policies_[number - 1].prefix, key) == entry.size)) {
      return &policies_[number - 1];
    }
  }
  return nullptr;
}

void PrefixPolicies::set(ByteView prefix, const Level& level) {
  const auto at = std::lower_bound(policies_.begin(), policies_.end(), prefix, is_before);
  if (at != policies_.end() && at->prefix == prefix) {
    at->level = level;
    return;
  }
  policies_.insert(at, {Bytes(prefix), level});
  build_index();
}

bool PrefixPolicies::erase(ByteView prefix) {
  const auto at = std::lower_bound(policies_.begin(), policies_.end(), prefix, is_before);
  if (at == policies_.end() || at->prefix != prefix) {
    return false;
  }
  policies_.erase(at);
  build_index();
  return true;
}

void PrefixPolicies::build_index() {
  index_.clear();
  for (const auto& policy : policies_) {
    const auto& prefix = policy.prefix;
    auto parent = index_.size();
    while (parent > 0 && !prefix.starts_with(policies_[parent - 1].prefix)) {
      parent = index_[parent - 1].parent;
    }
    const auto mask = head_of(Bytes(std::min(prefix.size(), kHeadBytes), '\xff'));
    index_.push_back({head_of(prefix), mask, prefix.size(), parent});
  }
}

void Transition::keep_counts(ByteView prefix, const Level& met) {
  const auto found = std::ranges::find_if(
      prefixes, [prefix](const EarlierCounts& one) { return ByteView(one.prefix) == prefix; });
  auto& earlier = found != prefixes.end() ? *found : prefixes.emplace_back(Bytes(prefix));
  earlier.w = std::max(earlier.w, met.w);
  earlier.r = std::max(earlier.r, met.r);
}

Level Transition::with_earlier_counts(ByteView key, const PrefixPolicy* policy, Level met,
                                      std::uint8_t n) const {
  for (const auto& earlier : prefixes) {
    // A change does not concern the keys that have a policy with a longer prefix.
    if (key.starts_with(earlier.prefix) &&
        (policy == nullptr || policy->prefix.size() <= earlier.prefix.size())) {
      met.w = std::max(met.w, std::min(earlier.w, n));
      met.r = std::max(met.r, std::min(earlier.r, n));
    }
  }
  return met;
}

Bytes escape_prefix(ByteView prefix) {
  Bytes out;
  for (const char byte : prefix) {
    const bool plain = byte > ' ' && byte <= '~' && byte != '%';
    out += plain ? Bytes(1, byte) : fmt::format("%{:02x}", static_cast<unsigned char>(byte));
  }
  return out;
}

Bytes encode_transition(const Transition& transition) {
  auto out = fmt::format("{} {} {} {} {}", transition.version, transition.least_w, transition.w,
                         transition.r, transition.flush_ms);
  for (const auto& [prefix, w, r] : transition.prefixes) {
    out += fmt::format(" {} {} {}", w, r, escape_prefix(prefix));
  }
  return out;
}

std::optional<Transition> decode_transition(ByteView line) {
  const auto number = [&line]<class Int>(Int& into) {
    const auto value = parse_number<Int>(take_until(line, ' '));
    into = value.value_or(Int());
    return value.has_value();
  };
  Transition open;
  bool is_valid = number(open.version) && number(open.least_w) && number(open.w) &&
                  number(open.r) && number(open.flush_ms);
  while (is_valid && !line.empty()) {
    auto& earlier = open.prefixes.emplace_back();
    is_valid = number(earlier.w) && number(earlier.r);
    earlier.prefix = percent_decode(take_until(line, ' ')).value_or(Bytes());
    is_valid = is_valid && !earlier.prefix.empty();
  }
  return is_valid ? std::optional(std::move(open)) : std::nullopt;
}

}  // namespace kvorum
