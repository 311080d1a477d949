// The Lua libraries that both engines share. Errors are C++ exceptions (Debian's liblua5.1-c++), so
// objects on the way are destroyed.
//
// Old log entries run this code through script/v5. Where Run::is_v5 is true, no result, no call of
// spend() or add_work() and no allocation in Lua may change. legacy_rules.h has the differences.
#pragma once

#include <fmt/format.h>

#include <boost/container/small_vector.hpp>
#include <cstdint>
#include <lua5.1/lua.hpp>
#include <utility>

#include "base/bytes.h"
#include "base/prng.h"
#include "script/lib/internals.h"
#include "script/lib/stack_guard.h"
#include "script/script.h"

namespace kvorum::script {

// In the registry: the script, or a library's functions by their names.
inline constexpr const char* kLoaded = "loaded";
// Also in the registry: the table behind the read-only _G.
inline constexpr const char* kGlobalTable = "globals";
// And the function that RunVariables::only_function names. luaL_ref() never uses this index.
inline constexpr int kCalledFunction = -1;

// The options of cjson, by the names of its functions. Switches are 0 or 1.
struct JsonOptions {
  static constexpr int kAsNull = 2;  // for encode_invalid_numbers

  int sparse_convert = 0;
  int sparse_ratio = 2;
  int sparse_safe = 10;
  int encode_max_depth = 1000;
  int decode_max_depth = 1000;
  int encode_number_precision = 14;
  int encode_keep_buffer = 1;
  int encode_invalid_numbers = 0;
  int decode_invalid_numbers = 1;
};

// Reset for each run.
struct RunVariables {
  Library* library = nullptr;  // that is being loaded
  ByteView only_function;      // if not empty, loading ignores the library's other functions
  bool resp3 = false;          // what redis.call gives
  Prng chance{0};
  JsonOptions json;
  const char* failed_stack_check = nullptr;  // the function in which it failed
};

class Buffer;

// The engine, as the libraries see it. It is the user data of its state's allocator.
class Run : public RunVariables {
 public:
  explicit Run(bool v5) : is_v5(v5) {}
  virtual ~Run() = default;
  Run(const Run&) = delete;
  Run& operator=(const Run&) = delete;

  // These four may collect garbage, or end the script in a way that pcall() cannot catch.
  virtual void spend(lua_State* lua, std::size_t steps) = 0;
  virtual void add_work(lua_State* lua, std::size_t work) = 0;
  // Checks that so many more bytes fit into the memory limit.
  virtual void require_memory(lua_State* lua, std::size_t bytes) = 0;
  virtual void call(lua_State* lua, std::span<const ByteView> args, ReplyWriter& reply) = 0;
  // Counts bytes of the reply, or of a library's metadata. May end the script.
  virtual void add_output(lua_State* lua, std::size_t bytes) = 0;
  // Does not return.
  virtual void stop_for_stack_check(lua_State* lua) = 0;

  // In place of functions inside Lua (wrappers.cc).
  virtual void* intern(lua_State* lua, ByteView text) = 0;
  virtual void resize_strings(lua_State* lua, int buckets) {
    internals::real_resize_strings(lua, buckets);
  }
  virtual int grow_stack(lua_State* lua, int slots) = 0;
  virtual void gc_step(lua_State* lua) { internals::real_gc_step(lua); }

  const bool is_v5;
  bool compiling = false;
  const Buffer* buffers = nullptr;  // the newest one
};

inline Run& run_of(lua_State* lua) {
  return *static_cast<Run*>(internals::thread(lua).global->allocator_data);
}

// Working memory of a library function, which counts towards the memory limit.
class Buffer : public Bytes {
 public:
  explicit Buffer(lua_State* lua) : run_(run_of(lua)), older_(std::exchange(run_.buffers, this)) {}
  ~Buffer() { run_.buffers = older_; }
  Buffer(const Buffer&) = delete;
  Buffer& operator=(const Buffer&) = delete;

  const Buffer* older() const { return older_; }

 private:
  Run& run_;
  const Buffer* older_;
};

// What some things are worth, in steps of Lua, of which some take 5 ns.
inline constexpr std::size_t kValueSteps = 10;   // a value that becomes a reply, or JSON
inline constexpr std::size_t kCatchSteps = 50;   // pcall
inline constexpr std::size_t kErrorSteps = 500;  // an error that it catches
inline constexpr std::size_t kBytesAStep = 8;    // that are copied or looked at

inline void spend(lua_State* lua, std::size_t steps) { run_of(lua).spend(lua, steps); }
// Counts work that costs no steps in version 5. A unit takes about a nanosecond.
inline void add_work(lua_State* lua, std::size_t work) { run_of(lua).add_work(lua, work); }
inline constexpr std::size_t kElementWork = 8;  // a table element that is visited or moved
inline constexpr std::size_t kCopiedBytesPerWork = 32;

// Raises an error that says where.
[[noreturn]] void raise(lua_State* lua, const Bytes& text);
// Raises {err = text}, as redis.call() does.
int raise_error(lua_State* lua, ByteView text);

// Pushes the compiled function, or returns false and pushes the error.
bool compile(lua_State* lua, ByteView text, const char* name);
using CallArguments = boost::container::small_vector<ByteView, 8>;
// Converts all arguments to strings. Returns false if one is neither a string nor a number.
bool take_arguments(lua_State* lua, CallArguments& args);
int load_string(lua_State* lua);
int json_encode(lua_State* lua);
int json_decode(lua_State* lua);
// The options of the running cjson function.
JsonOptions& json_options(lua_State* lua);

inline void push(lua_State* lua, ByteView text) {
  const StackGuard guard(lua, {.pushes = 1});
  lua_pushlstring(lua, text.data(), text.size());
}
// The argument, which must be a text or a number.
ByteView text_at(lua_State* lua, int at);
// The same of any value on the stack that is a text.
ByteView raw_text(lua_State* lua, int at);

// Pops a value and writes it as a reply.
void reply_with_value(lua_State* lua, ReplyWriter& reply);
// Replaces the line breaks in a script's error by spaces, except in version 5.
Bytes error_line(lua_State* lua, Bytes text);

// Puts the replies that it is given on the stack, as redis.call() gives them.
class ToLua final : public ReplyWriter {
 public:
  explicit ToLua(lua_State* lua) : lua_(lua), resp3_(run_of(lua).resp3) {}

  void status(ByteView text) override { field("ok", text); }
  void integer(std::int64_t value) override;
  void bulk(ByteView bytes) override;
  void nil() override;
  void put_error(const Error& error) override { field("err", to_string(error)); }
  void array(std::size_t count) override { open(Kind::kArray, count); }
  void map(std::size_t pairs) override;
  void set(std::size_t count) override { open(resp3_ ? Kind::kSet : Kind::kArray, count); }
  void real(ByteView number) override;
  void pairs(std::size_t count) override { array(resp3_ ? count : 2 * count); }
  void pair() override;
  void nested_map(std::size_t count) override { resp3_ ? map(count) : array(count); }
  void nested_pair() override { resp3_ ? void() : array(2); }

 private:
  enum class Kind : std::uint8_t { kArray, kMap, kSet };
  struct Open {
    Kind kind;
    std::size_t left;
    int next = 1;
    bool has_key = false;
  };

  template <class Push>
  void add(int slots, Push push_value);
  void field(const char* name, ByteView text);
  void open(Kind kind, std::size_t count);
  void close();
  void placed();
  void store(Open& in);

  lua_State* lua_;
  bool resp3_;
  std::vector<Open> open_;
};

// Each adds its functions to the global tables.
void open_base(lua_State* lua);
void open_text(lua_State* lua);
void open_redis(lua_State* lua);
void open_json(lua_State* lua);
void open_msgpack(lua_State* lua);
void open_bits(lua_State* lua);
void open_struct(lua_State* lua);

// Adds functions to the global table of that name, which is made if there is none.
struct Named {
  const char* name;
  lua_CFunction function;
};
void add(lua_State* lua, const char* table, std::span<const Named> functions);
// Replaces functions by `counter`, whose upvalues are the original and `flag`.
void count_with(lua_State* lua, const char* table, std::span<const char* const> names,
                lua_CFunction counter, bool flag = false);
// Continues as the original function, so that errors name that one.
int go_on(lua_State* lua);
// The counter of coroutine.resume.
int resume(lua_State* lua);

}  // namespace kvorum::script
