#include "node/base/resources/memory_budget.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "node/base/options.h"

namespace kvorum::node {
namespace {

// Records that one iteration examines for values to evict, divided among the partitions. The higher
// number applies once usage exceeds the budget by 1/kUrgentExcess of it.
constexpr std::size_t kEvictRows = 512;
constexpr std::size_t kUrgentEvictRows = 2048;
constexpr std::size_t kUrgentExcess = 32;
constexpr std::size_t kEvictLeast = 64;
// With rows above the budget, some of them until the next checkpoint: then it is too small.
constexpr Duration kPatience = 30s;
constexpr Duration kFreePause = 5ms;  // between slices of discarded keys, unless memory is short
constexpr std::size_t kAlwaysAllowedReplyBytes = std::size_t{16} << 20;

}  // namespace

std::size_t MemoryBudget::used() const {
  std::size_t bytes = 0;
  for (const auto* user : tracked_) {
    bytes += user->memory_bytes();
  }
  return bytes;
}

std::size_t MemoryBudget::available() const {
  if (runtime_.options().memory_budget == 0) {
    return SIZE_MAX;
  }
  return runtime_.options().memory_budget - std::min(runtime_.options().memory_budget, used());
}

std::size_t MemoryBudget::key_bytes() const {
  std::size_t bytes = 0;
  for (const auto* user : tracked_) {
    bytes += user->key_bytes();
  }
  return bytes;
}

std::size_t MemoryBudget::key_and_index_bytes() const {
  auto bytes = key_bytes();
  for (const auto* user : tracked_) {
    bytes += user->index_bytes();
  }
  return bytes;
}

bool MemoryBudget::is_overrun() const {
  const auto budget = runtime_.options().memory_budget;
  return budget != 0 && used() > budget + plan().writing_bytes;
}

bool MemoryBudget::is_exceeded() const {
  return above_since_ && runtime_.now().mono - *above_since_ >= kPatience;
}

bool MemoryBudget::is_too_long(std::size_t reply_bytes) const {
  const auto budget = runtime_.options().memory_budget;
  return reply_bytes > runtime_.options().kv.command_memory_bytes ||
         (budget != 0 && reply_bytes > std::max(budget, kAlwaysAllowedReplyBytes));
}

Error MemoryBudget::too_long() {
  return {ErrorCode::kRefused, "the reply is larger than the memory budget"};
}

void MemoryBudget::discard(std::unique_ptr<kv::Machine> machine) {
  machine->drop_keys();
  discarded_.push_back(std::move(machine));
}

void MemoryBudget::free_discarded() {
  if (discarded_.empty() || free_pause_.is_pending()) {
    return;
  }
  if (!discarded_.back()->free_some()) {
    discarded_.pop_back();
  }
  if (!discarded_.empty() && available() > 0) {
    free_pause_.set(runtime_.now().mono + kFreePause);
  } else if (!discarded_.empty()) {
    runtime_.continue_at_once();
  }
}

void MemoryBudget::drain(Output& out, std::size_t unsent_bytes, std::size_t client_limit) {
  free_discarded();
  work_.set_limits({runtime_.options().kv.command_memory_bytes, client_limit});
  if (runtime_.options().memory_budget != 0) {
    drain_data(out, unsent_bytes);
  }
  if (work_.drain(runtime_.now().mono)) {
    runtime_.continue_at_once();
  }
}

void MemoryBudget::drain_data(Output& out, std::size_t unsent_bytes) {
  auto reserved = unsent_bytes + writing_.bytes() + runtime_.windows().held_bytes();
  for (auto* user : tracked_) {
    reserved += user->unwritten_bytes();
    user->fetch(work_, out);
  }
  work_.set_reserved(reserved);
  runtime_.windows().set_limit(work_.transfer_limit());
  evict();
  if (available() > 0) {
    above_since_.reset();
  } else if (!above_since_) {
    above_since_ = runtime_.now().mono;
  }
  if (const bool above = is_exceeded(); above != std::exchange(logged_, above)) {
    runtime_.log(
        above ? LogLevel::kWarn : LogLevel::kInfo,
        above ? fmt::format(
                    "data has been using more memory ({} bytes) than the memory budget of {} for "
                    "some time: keys, and values that are not yet on disk, must stay in memory",
                    used(), runtime_.options().memory_budget)
              : Bytes("data is within the memory budget again"));
  }
}

void MemoryBudget::evict() {
  if (available() > 0) {
    return;
  }
  std::size_t partitions = 0;
  for (const auto* user : tracked_) {
    partitions += user->partitions();
  }
  const auto budget = runtime_.options().memory_budget;
  const auto rows = used() > budget + budget / kUrgentExcess ? kUrgentEvictRows : kEvictRows;
  const auto share = std::max(rows / partitions, kEvictLeast);
  for (auto* user : tracked_) {
    if (user->evict(share)) {
      runtime_.continue_at_once();
    }
  }
}

}  // namespace kvorum::node
