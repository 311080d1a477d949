// Runs a function on its own stack, in slices of a few milliseconds (base/work.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>

namespace kvorum {

class Fiber {
 public:
  static constexpr std::int64_t kSliceNs = 2'000'000;
  static constexpr std::int64_t kLaterSliceNs = 400'000;
  // Address space; pages are taken as they are used. A guard page lies below.
  static constexpr std::size_t kStackBytes = std::size_t{8} << 20;

  Fiber();
  // The function must have returned.
  ~Fiber();
  Fiber(const Fiber&) = delete;
  Fiber& operator=(const Fiber&) = delete;

  // Both run one slice, and return whether the function has returned. It must not throw.
  bool start(std::function<void()> function, std::int64_t slice_ns = kSliceNs);
  // Work that has turned out to be long gets shorter slices: its cost is often underestimated.
  bool resume();
  // Started, and has not returned.
  bool is_active() const { return stack_ != nullptr; }

  // Ends the slice of the calling fiber.
  static void suspend();

  // While it exists, work::charge() does not suspend the calling fiber.
  class NoYield {
   public:
    NoYield();
    ~NoYield();
    NoYield(const NoYield&) = delete;
    NoYield& operator=(const NoYield&) = delete;
  };

  struct Stack;

 private:
  std::unique_ptr<Stack> stack_;
};

}  // namespace kvorum
