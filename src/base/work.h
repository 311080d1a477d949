// Lets long work give way to the event loop. Code reports the work that it does; on a fiber
// (base/fiber.h) it is suspended each time that a slice is used up. Elsewhere nothing happens.
//
// Costs are estimates and never decide a result. They take the place of a clock, so that a
// simulated run yields at the same points every time.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/bytes.h"

namespace kvorum::work {

// What is left of the current slice, in nanoseconds.
// tidy: allow pure, because every loop over data would otherwise need an argument for it
inline constinit thread_local std::int64_t credit_ns = INT64_MAX;

void on_slice_used();

// May suspend the caller: never call it in a destructor or a catch block, or while using state
// that another partition's work can change.
[[gnu::always_inline]] inline void charge(std::int64_t cost_ns) {
  if ((credit_ns -= cost_ns) < 0) [[unlikely]] {
    on_slice_used();
  }
}

// For bytes that are copied, compared or hashed.
inline void charge_bytes(std::size_t bytes) { charge(static_cast<std::int64_t>(bytes / 2)); }

inline constexpr std::size_t kCopyStepBytes = std::size_t{1} << 20;

// Calls copy(piece) for consecutive pieces of a value. A short one never suspends the caller.
template <class Copy>
void in_steps(ByteView bytes, Copy copy) {
  for (; bytes.size() > kCopyStepBytes; bytes.remove_prefix(kCopyStepBytes)) {
    copy(bytes.substr(0, kCopyStepBytes));
    charge_bytes(2 * kCopyStepBytes);  // the target's pages are usually new
  }
  copy(bytes);
}

}  // namespace kvorum::work
