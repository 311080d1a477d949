#include "base/fiber.h"

#include <algorithm>
#include <boost/context/detail/fcontext.hpp>
#include <boost/context/protected_fixedsize_stack.hpp>
#include <exception>
#include <utility>

#include "base/check.h"
#include "base/work.h"

// Defined only where AddressSanitizer is linked in, which must be told of each change of stack.
// NOLINTBEGIN
extern "C" [[gnu::weak]] void __sanitizer_start_switch_fiber(void**, const void*, std::size_t);
extern "C" [[gnu::weak]] void __sanitizer_finish_switch_fiber(void*, const void**, std::size_t*);
extern "C" [[gnu::weak]] void __asan_unpoison_memory_region(const volatile void*, std::size_t);
// NOLINTEND

namespace kvorum {

namespace fcontext = boost::context::detail;

// Runs one function after another, so that starting one costs no system call.
struct Fiber::Stack {
  Stack() = default;
  Stack(const Stack&) = delete;
  Stack& operator=(const Stack&) = delete;
  ~Stack() {
    if (__asan_unpoison_memory_region != nullptr) {
      __asan_unpoison_memory_region(other_bottom, other_bytes);
    }
    boost::context::protected_fixedsize_stack(kStackBytes).deallocate(memory);
  }

  // From the caller to the fiber, or back.
  void switch_sides() {
    void* fake_stack = nullptr;
    if (__sanitizer_start_switch_fiber != nullptr) {
      __sanitizer_start_switch_fiber(&fake_stack, other_bottom, other_bytes);
    }
    const auto from = fcontext::jump_fcontext(other, this);
    arrive(from, fake_stack);
  }

  void arrive(fcontext::transfer_t from, void* fake_stack) {
    other = from.fctx;
    if (__sanitizer_finish_switch_fiber != nullptr) {
      __sanitizer_finish_switch_fiber(fake_stack, &other_bottom, &other_bytes);
    }
  }

  [[noreturn]] static void main(fcontext::transfer_t from) {
    auto& stack = *static_cast<Stack*>(from.data);
    stack.arrive(from, nullptr);
    while (true) {
      stack.function();
      stack.function = nullptr;
      stack.switch_sides();
    }
  }

  boost::context::stack_context memory =
      boost::context::protected_fixedsize_stack(kStackBytes).allocate();
  fcontext::fcontext_t other = fcontext::make_fcontext(memory.sp, memory.size, &Stack::main);
  const void* other_bottom = static_cast<char*>(memory.sp) - memory.size;
  std::size_t other_bytes = memory.size;
  std::function<void()> function;
  std::int64_t slice_ns = 0;
  int no_yield = 0;
};

namespace {

// tidy: allow pure, because work::charge() has to find the fiber that calls it
thread_local Fiber::Stack* running_stack = nullptr;
// tidy: allow pure, because most functions end in their first slice and can share a stack
thread_local std::unique_ptr<Fiber::Stack> spare_stack;

}  // namespace

Fiber::Fiber() = default;
Fiber::~Fiber() { CHECK(!is_active(), "a fiber is destroyed before its function has returned"); }

bool Fiber::start(std::function<void()> function, std::int64_t slice_ns) {
  CHECK(!is_active());
  stack_ = spare_stack != nullptr ? std::move(spare_stack) : std::make_unique<Stack>();
  stack_->function = std::move(function);
  stack_->slice_ns = slice_ns;
  return resume();
}

bool Fiber::resume() {
  auto* const outer = std::exchange(running_stack, stack_.get());
  const auto outer_credit = std::exchange(work::credit_ns, stack_->slice_ns);
  stack_->switch_sides();
  running_stack = outer;
  work::credit_ns = outer_credit;
  if (stack_->function) {
    stack_->slice_ns = std::min(stack_->slice_ns, kLaterSliceNs);
    return false;
  }
  spare_stack = std::move(stack_);
  return true;
}

void Fiber::suspend() {
  CHECK(running_stack != nullptr && running_stack->no_yield == 0);
  running_stack->switch_sides();
}

Fiber::NoYield::NoYield() {
  if (running_stack != nullptr) {
    ++running_stack->no_yield;
  }
}

Fiber::NoYield::~NoYield() {
  if (running_stack != nullptr) {
    --running_stack->no_yield;
  }
}

void work::on_slice_used() {
  if (running_stack == nullptr) {
    credit_ns = INT64_MAX;
  } else if (running_stack->no_yield == 0 && std::uncaught_exceptions() == 0) {
    running_stack->switch_sides();
  }
}

}  // namespace kvorum
