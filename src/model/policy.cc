#include "model/policy.h"

#include <algorithm>

namespace kvorum {
namespace {

bool is_before(const PrefixPolicy& policy, ByteView prefix) { return policy.prefix < prefix; }

std::size_t common_prefix(ByteView a, ByteView b) {
  const auto size = std::min(a.size(), b.size());
  return static_cast<std::size_t>(std::mismatch(a.begin(), a.begin() + size, b.begin()).first -
                                  a.begin());
}

}  // namespace

// Every prefix of the key is also a prefix of the last policy that does not sort after the key.
const PrefixPolicy* PrefixPolicies::match(ByteView key) const {
  std::size_t low = 0;
  std::size_t common = 0;  // bytes that the policy before `low` shares with the key
  for (std::size_t high = policies_.size(); low < high;) {
    const auto middle = (low + high) / 2;
    const ByteView prefix = policies_[middle].prefix;
    const auto shared = common_prefix(prefix, key);
    if (shared == prefix.size() ||
        (shared < key.size() &&
         static_cast<unsigned char>(prefix[shared]) < static_cast<unsigned char>(key[shared]))) {
      low = middle + 1;
      common = shared;
    } else {
      high = middle;
    }
  }
  for (auto number = low; number > 0; number = parents_[number - 1]) {
    if (policies_[number - 1].prefix.size() <= common) {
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
  link_parents();
}

bool PrefixPolicies::erase(ByteView prefix) {
  const auto at = std::lower_bound(policies_.begin(), policies_.end(), prefix, is_before);
  if (at == policies_.end() || at->prefix != prefix) {
    return false;
  }
  policies_.erase(at);
  link_parents();
  return true;
}

void PrefixPolicies::link_parents() {
  parents_.clear();
  for (const auto& policy : policies_) {
    auto parent = parents_.size();
    while (parent > 0 && !policy.prefix.starts_with(policies_[parent - 1].prefix)) {
      parent = parents_[parent - 1];
    }
    parents_.push_back(parent);
  }
}

}  // namespace kvorum
