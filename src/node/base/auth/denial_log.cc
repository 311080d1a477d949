#include "node/base/auth/denial_log.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "node/base/resources/memory_plan.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kKeptDenials = 128;
constexpr Duration kSameDenial = 60s;
constexpr std::size_t kMaxDenialFieldBytes = 4096;
static_assert(kKeptDenials * (sizeof(DenialLog::Entry) + 3 * kMaxDenialFieldBytes) <= kAclLogBytes);

}  // namespace

void DenialLog::add(Entry entry) {
  for (auto* const field : {&entry.object, &entry.user, &entry.client}) {
    if (field->size() > kMaxDenialFieldBytes) {
      field->resize(kMaxDenialFieldBytes);
      field->shrink_to_fit();
    }
  }
  for (auto& one : entries_) {
    if (one.reason == entry.reason && one.context == entry.context && one.object == entry.object &&
        one.user == entry.user && entry.last - one.last < kSameDenial) {
      ++one.count;
      one.last = entry.last;
      one.client = std::move(entry.client);
      return;
    }
  }
  entries_.push_front(std::move(entry));
  if (entries_.size() > kKeptDenials) {
    entries_.pop_back();
  }
}

void DenialLog::tell(std::size_t most, Instant now, ReplyWriter& reply) const {
  const auto count = std::min(most, entries_.size());
  reply.array(count);
  for (std::size_t i = 0; i < count; ++i) {
    const auto& entry = entries_[i];
    const auto age =
        fmt::format("{:.3f}", std::chrono::duration<double>(now - entry.since).count());
    reply.map(7);
    reply.bulk("count");
    reply.integer(static_cast<std::int64_t>(entry.count));
    for (const auto& [name, text] : {std::pair<ByteView, ByteView>("reason", entry.reason),
                                     {"context", entry.context},
                                     {"object", entry.object},
                                     {"username", entry.user},
                                     {"age-seconds", age},
                                     {"client-info", entry.client}}) {
      reply.bulk(name);
      reply.bulk(text);
    }
  }
}

}  // namespace kvorum::node
