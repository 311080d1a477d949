#include "node/base/auth/guesses.h"

#include <fmt/format.h>

#include <algorithm>

#include "commands/arguments.h"
#include "node/base/auth/quotas.h"

namespace kvorum::node {

// Without the port: it is another one each time.
std::string Guesses::key_of(ByteView user, ByteView address) {
  return fmt::format("{} {}", user.substr(0, kShownWord), host_of(address));
}

Duration Guesses::wait(ByteView user, ByteView address, Instant now) const {
  const auto found = counts_.find(key_of(user, address));
  if (found == counts_.end() || found->second.failures <= kFree ||
      now - found->second.last > kForgotten) {
    return {};
  }
  constexpr int kDoublings = 5;  // reach kLongest
  const auto doublings = std::min(found->second.failures - kFree - 1, kDoublings);
  return std::min(kFirstWait * (1 << doublings), kLongest);
}

void Guesses::failed(ByteView user, ByteView address, Instant now) {
  if (counts_.size() >= kMostKept) {
    std::erase_if(counts_, [now](const auto& one) { return now - one.second.last > kForgotten; });
  }
  if (counts_.size() >= kMostKept) {
    counts_.clear();
  }
  auto& count = counts_[key_of(user, address)];
  count.failures = now - count.last > kForgotten ? 1 : count.failures + 1;
  count.last = now;
}

// No user's name has a space.
void Guesses::forget(ByteView user) {
  const std::string name(user.substr(0, kShownWord));
  counts_.erase(counts_.lower_bound(name + ' '), counts_.lower_bound(name + '!'));
}

}  // namespace kvorum::node
