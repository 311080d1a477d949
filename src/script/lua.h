// What the libraries of a script share: the run at work, its budget, and errors. Errors are C++
// exceptions (Debian's liblua5.1-c++), so objects on the way are destroyed.
#pragma once

#include <fmt/format.h>

#include <cstdint>
#include <lua5.1/lua.hpp>

#include "base/bytes.h"
#include "base/prng.h"
#include "script/script.h"

namespace kvorum::script {

// In the registry: the script, or a library's functions by their names.
inline constexpr const char* kLoaded = "loaded";

struct Run {
  std::int64_t steps = 0;  // left
  std::size_t work = 0;    // done; see add_work()
  bool stopping = false;   // the next allocation is that of stop()
  bool out_of_bytes = false;
  bool interrupted = false;    // by the host
  Host* host = nullptr;        // null while a text is loaded
  Library* library = nullptr;  // that is being loaded
  bool resp3 = false;          // what redis.call gives
  Prng chance{0};
};

Run& run_of(lua_State* lua);

// What some things are worth, in steps of Lua, of which some take 5 ns.
inline constexpr std::size_t kValueSteps = 10;   // a value that becomes a reply, or JSON
inline constexpr std::size_t kCatchSteps = 50;   // pcall
inline constexpr std::size_t kErrorSteps = 500;  // an error that it catches
inline constexpr std::size_t kBytesAStep = 8;    // that are copied or looked at

// Counts steps; ends the script if they are too many, in a way that pcall() does not catch.
void spend(lua_State* lua, std::size_t steps);
[[noreturn]] void stop(lua_State* lua);

// Counts work that costs no steps, and ends the script at kMaxWork. Step costs cannot be raised,
// because logged scripts must replay with the same result. A unit takes about a nanosecond or more,
// so this limit only ends scripts that hang a node for seconds.
void add_work(lua_State* lua, std::size_t work);
inline constexpr std::size_t kMaxWork = 2'000'000'000;
inline constexpr std::size_t kElementWork = 8;  // a table element that is visited or moved
inline constexpr std::size_t kCopiedBytesPerWork = 32;

// Raises an error that says where.
[[noreturn]] void raise(lua_State* lua, const Bytes& text);

inline void push(lua_State* lua, ByteView text) { lua_pushlstring(lua, text.data(), text.size()); }
// The argument, which must be a text or a number.
ByteView text_at(lua_State* lua, int at);
// The same of any value on the stack that is a text.
ByteView raw_text(lua_State* lua, int at);

// What a value becomes as a reply; the value is the top one, and is taken off.
void say(lua_State* lua, ReplyWriter& reply);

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

 private:
  enum class Kind : std::uint8_t { kArray, kMap, kSet };
  struct Open {
    Kind kind;
    std::size_t left;
    int next = 1;
    bool has_key = false;
  };

  void field(const char* name, ByteView text);
  void open(Kind kind, std::size_t count);
  void close();
  void placed();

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

}  // namespace kvorum::script
