#include "script/state.h"

#include <algorithm>
#include <bit>
#include <climits>
#include <cstdint>
#include <cstdlib>
#include <cstring>

#include "base/check.h"
#include "base/pages.h"
#include "base/work.h"

namespace kvorum::script {
namespace {

constexpr int kHookInstructions = 200;
constexpr std::size_t kStepNs = 8;
constexpr std::size_t kInternNs = 30;
constexpr std::size_t kPollNs = kHookInstructions * kStepNs;
constexpr std::int64_t kGcStepNs = 4000;
// Lua makes short strings and small objects where it cannot raise an error.
constexpr std::size_t kSmallObjectBytes = 256;
// The cost of a collection depends on earlier runs, so a run that allocates less is not charged.
constexpr std::size_t kUnchargedAllocationBytes = std::size_t{1} << 20;
// A string table of this size is resized in steps. Millions of strings take longer than an
// election.
constexpr int kLongStringTableBuckets = 1 << 15;

constexpr std::size_t kHugeBlockBytes = std::size_t{2} << 20;

// The allocator keeps freed blocks for seconds. A script that doubles a string can reuse none of
// them, and would take twice the memory that it is charged for.
void free_block(void* block, std::size_t size) {
  if (size >= kHugeBlockBytes) {
    discard_pages(block, size);
  }
  std::free(block);
}

void* resize_block(void* block, std::size_t old_size, std::size_t size) {
  if (old_size < kHugeBlockBytes) {
    return block == nullptr ? std::malloc(size) : std::realloc(block, size);
  }
  void* const moved = std::malloc(size);
  if (moved != nullptr) {
    std::memcpy(moved, block, std::min(old_size, size));
    free_block(block, old_size);
  }
  return moved;
}

void on_instructions(lua_State* lua, lua_Debug*) {
  // One instruction can copy all the variable arguments, which lie below the frame.
  const auto& frame = *internals::thread(lua).frame;
  const auto varargs = static_cast<std::size_t>(frame.base - frame.function);
  State::of(lua).add_work(lua, kHookInstructions * (kStepNs + varargs / 8));
}

constexpr std::size_t kReportStepBytes = std::size_t{1} << 20;

}  // namespace

State::State() : Run(false) {
  lua_ = lua_newstate(&State::allocate, static_cast<Run*>(this));
  CHECK(lua_ != nullptr, "no memory for a Lua state");
  lua_atpanic(lua_, internals::throw_out_of_memory);
  internals::check_layout(lua_);
}

State::~State() { lua_close(lua_); }

void State::begin(Host* host, std::size_t memory_limit, bool charged) {
  reported_ = reported_output_ = 0;
  static_cast<RunVariables&>(*this) = {};
  host_ = host;
  charged_ = charged;
  pending_ns_ = worked_ns_ = allocated_ = output_ = 0;
  limit_ = std::min(memory_limit, kUnlimited);
  collect_at_ = retained_ + limit_;
  refuse_at_ = std::max(used_, collect_at_ + limit_ / 8) + limit_;
  lua_sethook(lua_, on_instructions, LUA_MASKCOUNT, kHookInstructions);
}

State::Stop State::end() {
  if (std::exchange(charged_, false)) {
    work::charge(static_cast<std::int64_t>(pending_ns_));
  }
  host_ = nullptr;
  collecting_ = false;
  limit_ = collect_at_ = refuse_at_ = kUnlimited;
  return std::exchange(stop_, Stop::kNone);
}

void State::stop(lua_State* lua, Stop reason) {
  if (stop_ == Stop::kNone) {
    stop_ = reason;
  }
  // Whatever catches this calls add_work() next, which raises it again.
  internals::unwind(lua, LUA_ERRMEM);
}

void State::poll(lua_State* lua) {
  if (stop_ != Stop::kNone) {
    stop(lua, stop_);
  }
  const auto cost_ns = std::exchange(pending_ns_, 0);
  if (!charged_) {
    return;
  }
  worked_ns_ += cost_ns;
  work::charge(static_cast<std::int64_t>(cost_ns));
  if (host_ != nullptr ? host_->must_stop() : worked_ns_ > kMaxLoadWorkNs) {
    stop(lua, Stop::kRequested);
  }
}

void State::spend(lua_State* lua, std::size_t steps) { add_work(lua, steps * kStepNs); }

void State::add_work(lua_State* lua, std::size_t work) {
  pending_ns_ += work;
  if (pending_ns_ >= kPollNs || stop_ != Stop::kNone) {
    poll(lua);
    require_memory(lua, 0);
  }
}

void State::report_memory(lua_State* lua) {
  host_->hold_memory(std::min(reported_, limit_) + reported_output_);
  if (host_->must_stop()) {
    stop(lua, Stop::kRequested);
  }
}

void State::require_memory(lua_State* lua, std::size_t bytes) {
  for (const auto* buffer = buffers; buffer != nullptr; buffer = buffer->older()) {
    bytes += buffer->size();
  }
  // The garbage of earlier scripts does not count.
  const auto held = std::min(used_ - std::min(used_, retained_), allocated_) + bytes;
  if (held > reported_ + kReportStepBytes && host_ != nullptr && charged_ && !compiling) {
    reported_ = held;
    report_memory(lua);
  }
  if (used_ + bytes <= (compiling ? refuse_at_ : collect_at_)) {
    return;
  }
  if (!compiling) {
    collect(lua);
  }
  if (used_ + bytes > retained_ + limit_) {
    stop(lua, Stop::kMemory);
  }
  // Without this margin, a script just below the limit would collect after every allocation.
  collect_at_ = std::max(retained_ + limit_, used_ + bytes + limit_ / 8);
}

void State::call(lua_State* lua, std::span<const ByteView> args, ReplyWriter& reply) {
  // One string can be passed thousands of times, and the command may copy each.
  std::size_t bytes = 0;
  for (const auto arg : args) {
    bytes += arg.size();
  }
  if (bytes > limit_) {
    stop(lua, Stop::kMemory);
  }
  pending_ns_ += args.size() * kInternNs + bytes / kCopiedBytesPerWork;
  if (pending_ns_ >= kPollNs || stop_ != Stop::kNone) {
    poll(lua);
  }
  if (!host_->call(args, reply)) {
    stop(lua, Stop::kRequested);
  }
}

void State::add_output(lua_State* lua, std::size_t bytes) {
  pending_ns_ += bytes / 4;
  output_ += bytes;
  if (output_ > limit_) {
    stop(lua, Stop::kMemory);
  }
  if (output_ > reported_output_ + kReportStepBytes && host_ != nullptr && charged_) {
    reported_output_ = output_;
    report_memory(lua);
  }
}

// Must not collect: `text` may lie in a buffer of the collector's.
void* State::intern(lua_State* lua, ByteView text) {
  pending_ns_ += kInternNs + text.size() / 2;
  // Lua grows a full table with a call that cannot be wrapped, so this comes first.
  if (const auto& global = *internals::thread(lua).global;
      global.bucket_count >= kLongStringTableBuckets && global.string_count < INT_MAX / 2 &&
      global.string_count >= static_cast<std::uint32_t>(global.bucket_count)) {
    resize_strings(lua, static_cast<int>(std::bit_ceil(global.string_count + 1)));
  }
  if (text.size() < internals::kSampledStringBytes) {
    return internals::real_intern(lua, text.data(), text.size());
  }
  if (text.size() > kSmallObjectBytes && pending_ns_ >= kPollNs) {
    poll(lua);
  }
  return internals::intern_long(lua, text);
}

void State::resize_strings(lua_State* lua, int buckets) {
  if ((charged_ || collecting_) && allocated_ > kUnchargedAllocationBytes &&
      internals::thread(lua).global->bucket_count >= kLongStringTableBuckets) {
    internals::resize_strings_in_steps(lua, buckets);
  } else {
    internals::real_resize_strings(lua, buckets);
  }
}

// `lua` may be a suspended coroutine, which cannot raise an error.
int State::grow_stack(lua_State* lua, int slots) {
  const auto refuse_at = std::exchange(refuse_at_, kUnlimited);
  const int fits = internals::real_checkstack(lua, slots);
  refuse_at_ = refuse_at;
  pending_ns_ += fits != 0 && slots > 0 ? 2 * static_cast<std::size_t>(slots) : 0;
  return fits;
}

void State::gc_step(lua_State* lua) {
  // Lua's compiler does not anchor the name of its chunk at first.
  if (compiling) {
    return;
  }
  internals::real_gc_step(lua);
  if (!collecting_) {
    require_memory(lua, 0);
  } else if (allocated_ > kUnchargedAllocationBytes) {
    worked_ns_ += kGcStepNs;
    work::charge(kGcStepNs);
  }
}

void State::collect(lua_State* lua) {
  collecting_ = true;
  // The cycle in progress keeps what it has marked already.
  for (int cycles = 0; cycles < 2;) {
    cycles += lua_gc(lua, LUA_GCSTEP, 0);
  }
  collecting_ = false;
}

void* State::allocate(void* run, void* block, std::size_t old_size, std::size_t size) {
  auto& state = *static_cast<State*>(static_cast<Run*>(run));
  const auto used = state.used_ - old_size + size;
  if (size == 0) {
    state.used_ = used;
    free_block(block, old_size);
    return nullptr;
  }
  bool refused = false;
  if (used > state.collect_at_ && size > old_size && !state.collecting_) {
    refused = used > state.refuse_at_ && size > kSmallObjectBytes;
    lua_gc(state.lua_, LUA_GCRESTART, 0);  // Lua calls gc_step() at its next safe point
  }
  void* const moved = refused ? nullptr : resize_block(block, old_size, size);
  if (moved != nullptr) {
    state.used_ = used;
    state.allocated_ += size;
  } else if (state.stop_ == Stop::kNone) {
    state.stop_ = Stop::kMemory;
  }
  return moved;
}

}  // namespace kvorum::script
