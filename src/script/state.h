// A Lua state with its limits: it counts work and memory, and ends a script that has to stop.
#pragma once

#include "script/lib/lua.h"

namespace kvorum::script {

class State final : public Run {
 public:
  // For work without a host, which nobody could stop.
  static constexpr std::size_t kMaxLoadWorkNs = 500'000'000;

  enum class Stop : std::uint8_t { kNone, kRequested, kMemory, kStackCheck };

  State();
  ~State() override;

  static State& of(lua_State* lua) { return static_cast<State&>(run_of(lua)); }
  lua_State* main_thread() const { return lua_; }
  // Null while a library's body runs.
  Host* host() const { return library == nullptr ? host_ : nullptr; }

  // Limits apply between these two calls. Work is reported only if `charged`.
  void begin(Host* host, std::size_t memory_limit, bool charged);
  Stop end();

  // The estimated CPU time since begin().
  std::size_t work_ns() const { return worked_ns_ + pending_ns_; }
  std::size_t used_bytes() const { return used_; }
  // Memory that belongs to no run: the libraries and compiled scripts.
  std::size_t retained_bytes() const { return retained_; }
  void retain(std::size_t bytes) { retained_ += bytes; }
  // A full collection that can suspend.
  void collect(lua_State* lua);

  void spend(lua_State* lua, std::size_t steps) override;
  void add_work(lua_State* lua, std::size_t work) override;
  void require_memory(lua_State* lua, std::size_t bytes) override;
  void call(lua_State* lua, std::span<const ByteView> args, ReplyWriter& reply) override;
  void add_output(lua_State* lua, std::size_t bytes) override;
  void stop_for_stack_check(lua_State* lua) override { stop(lua, Stop::kStackCheck); }
  void* intern(lua_State* lua, ByteView text) override;
  void resize_strings(lua_State* lua, int buckets) override;
  int grow_stack(lua_State* lua, int slots) override;
  void gc_step(lua_State* lua) override;

 private:
  static constexpr std::size_t kUnlimited = SIZE_MAX / 8;

  static void* allocate(void* run, void* block, std::size_t old_size, std::size_t size);
  // Reports the pending work, and ends the script if it has to stop.
  void poll(lua_State* lua);
  // Ends the script if the host has no memory for it.
  void report_memory(lua_State* lua);
  [[noreturn]] void stop(lua_State* lua, Stop reason);

  lua_State* lua_ = nullptr;
  Host* host_ = nullptr;
  Stop stop_ = Stop::kNone;

  bool charged_ = false;
  std::size_t pending_ns_ = 0;
  std::size_t worked_ns_ = 0;

  // Lua 5.1 cannot collect inside an allocation. So passing collect_at_ only schedules a
  // collection, which compares live memory with the limit. Allocations fail at refuse_at_.
  std::size_t limit_ = kUnlimited;
  std::size_t collect_at_ = kUnlimited;
  std::size_t refuse_at_ = kUnlimited;
  std::size_t used_ = 0;
  std::size_t retained_ = 0;
  std::size_t allocated_ = 0;  // since begin(), freed or not
  std::size_t output_ = 0;
  // To Host::hold_memory(), which gets their sum.
  std::size_t reported_ = 0;
  std::size_t reported_output_ = 0;
  bool collecting_ = false;
};

}  // namespace kvorum::script
