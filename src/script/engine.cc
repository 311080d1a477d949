// A pool of Lua states, each with a cache of compiled scripts.
#include <functional>
#include <map>
#include <memory>

#include "base/check.h"
#include "base/work.h"
#include "script/api.h"
#include "script/launcher.h"
#include "script/lib/sandbox.h"
#include "script/load_globals.h"
#include "script/state.h"
#include "script/table_guard.h"

namespace kvorum::script {
namespace {

constexpr std::size_t kMaxIdleInterpreters = 4;
// An interpreter whose cache passes either limit is replaced.
constexpr std::size_t kMaxCompiledTexts = 2048;
constexpr std::size_t kMaxCompiledBytes = std::size_t{8} << 20;
constexpr std::size_t kMaxIdleGarbageBytes = std::size_t{1} << 20;
// For compiling, and for the body of a library that is being stored.
constexpr std::size_t kMaxLoadBytes = std::size_t{64} << 20;
// Shorter texts compile without yielding, so that charges do not depend on the cache.
constexpr std::size_t kLongTextBytes = std::size_t{128} << 10;
constexpr std::size_t kCompileNsPerByte = 15;
constexpr std::int64_t kRunNs = 500;
constexpr const char* kLoadLimitError = "ERR the script is too long";

Outcome failure(Bytes error) { return {End::kFailed, std::move(error)}; }

using Task = std::function<void()>;

int run_task(lua_State* lua) {
  (*static_cast<Task*>(lua_touserdata(lua, 1)))();
  return 0;
}

class Interpreter {
 public:
  Interpreter() {
    lua_pushcfunction(lua_, run_task);
    run_task_ = luaL_ref(lua_, LUA_REGISTRYINDEX);
    const auto error = protect([&] {
      for (const auto open : {open_base, open_text, open_redis, open_json_with_options,
                              open_msgpack, open_bits, open_struct, extend_api, guard_globals}) {
        open(lua_);
      }
      launcher_.open(lua_);
      state_.collect(lua_);
      guard_.record(lua_);
      return Bytes();
    });
    CHECK(error.empty(), "no memory for a Lua state");
    state_.retain(state_.used_bytes());
  }

  struct Compiled : Header {
    int reference = LUA_NOREF;  // in the registry
  };

  std::expected<const Compiled*, Outcome> load(ByteView id, ByteView text, bool is_library,
                                               Host* host) {
    auto& cache = is_library ? libraries_ : scripts_;
    if (const auto known = cache.find(id); known != cache.end()) {
      return &known->second;
    }
    Compiled compiled;
    read_first_line(text, is_library, state_.is_v5, compiled);
    if (!compiled.error.empty()) {
      return std::unexpected(failure(std::move(compiled.error)));
    }
    if (text.starts_with(LUA_SIGNATURE[0])) {
      return std::unexpected(failure(compile_error(is_library, "it is no text")));
    }
    state_.begin(host, kMaxLoadBytes, text.size() > kLongTextBytes);
    auto error = protect([&] {
      const StackGuard guard(lua_, {.slots = 1});
      const auto before = state_.used_bytes();
      if (!compile(lua_, text, is_library ? "@user_function" : "@user_script")) {
        auto reason = compile_error(is_library, raw_text(lua_, -1));
        lua_pop(lua_, 1);
        return reason;
      }
      compiled.reference = luaL_ref(lua_, LUA_REGISTRYINDEX);
      state_.retain(std::max(state_.used_bytes(), before) - before);
      return Bytes();
    });
    if (const auto stop = end(); stop == State::Stop::kStackCheck) {
      error = stack_check_error(state_.failed_stack_check);
    } else if (stop != State::Stop::kNone) {
      const bool by_host = stop == State::Stop::kRequested && host != nullptr;
      return std::unexpected(by_host ? Outcome{End::kStopped, {}} : failure(kLoadLimitError));
    }
    if (!error.empty()) {
      return std::unexpected(failure(std::move(error)));
    }
    return &cache.emplace(id, std::move(compiled)).first->second;
  }

  Outcome run(const Script& script, std::size_t memory_limit, Host& host, ReplyWriter& reply) {
    const auto compiled = load(script.id, script.text, !script.function.empty(), &host);
    if (!compiled) {
      return compiled.error();
    }
    if ((*compiled)->read_only) {
      host.forbid_writes();
    }
    if ((*compiled)->allows_oom) {
      host.allow_oom();
    }
    if (script.text.starts_with("#!") && !host.admit_shebang()) {
      return {End::kStopped, {}};
    }
    prepare_for(script.function.empty() ? RunKind::kScript : RunKind::kFunction);
    state_.begin(&host, memory_limit, true);
    auto error = protect([&] {
      if (script.function.empty()) {
        state_.chance = Prng(script.seed);
        return launcher_.call(lua_, (*compiled)->reference, script, reply);
      }
      // The body runs for each call, which resets the library's variables.
      Library unused;
      state_.only_function = script.function;
      if (auto failed = run_body(**compiled, unused); !failed.empty()) {
        return failed;
      }
      state_.chance = Prng(script.seed);
      return launcher_.call_function(lua_, script, reply);
    });
    const auto stop = end();
    if (stop == State::Stop::kRequested) {
      return {End::kStopped, {}};
    }
    if (stop == State::Stop::kMemory) {
      return {End::kFailed,
              fmt::format("ERR the script took more than {} bytes, and nothing of it was done",
                          memory_limit),
              true};
    }
    if (stop == State::Stop::kStackCheck) {
      error = stack_check_error(state_.failed_stack_check);
    }
    return error.empty() ? Outcome() : failure(std::move(error));
  }

  Result<Library> read_library(ByteView id, ByteView text) {
    const auto compiled = load(id, text, true, nullptr);
    if (!compiled) {
      return std::unexpected(Error{ErrorCode::kScript, compiled.error().error});
    }
    auto library = (*compiled)->library;
    prepare_for(RunKind::kLoading);
    state_.begin(nullptr, kMaxLoadBytes, true);
    auto error = protect([&] { return run_body(**compiled, library); });
    if (const auto stop = end(); stop == State::Stop::kStackCheck) {
      error = stack_check_error(state_.failed_stack_check);
    } else if (stop != State::Stop::kNone) {
      error = stop == State::Stop::kMemory
                  ? kLoadLimitError
                  : "ERR Error registering functions: ERR FUNCTION LOAD timeout";
    } else if (!error.empty()) {
      if (const auto other = error_in_redis(id, text); !other.empty() && other != error) {
        error += fmt::format(" (with the globals that Redis has during loading: {})", other);
      }
    }
    if (!error.empty()) {
      return std::unexpected(Error{ErrorCode::kScript, std::move(error)});
    }
    return library;
  }

  // Frees what a large run has left behind. Returns whether the interpreter can be used again.
  bool clean_up() {
    // Lua itself lets the heap double between two collections.
    const auto idle_bytes = 2 * state_.retained_bytes() + kMaxIdleGarbageBytes;
    if (state_.used_bytes() > idle_bytes) {
      protect([&] {
        forget_last_run();
        state_.collect(lua_);
        return Bytes();
      });
      end();
    }
    return !was_stopped_ && state_.used_bytes() <= idle_bytes &&
           state_.retained_bytes() <= kMaxCompiledBytes &&
           scripts_.size() + libraries_.size() <= kMaxCompiledTexts && guard_.is_intact();
  }

 private:
  enum class RunKind : std::uint8_t { kScript, kFunction, kLoading };

  // Returns the error that `body` returns or raises.
  template <class Body>
  Bytes protect(Body body) {
    Bytes error;
    const auto action = [&] { error = body(); };
    Task task = std::cref(action);
    // Unlike lua_cpcall(), this allocates nothing.
    internals::real_rawgeti(lua_, LUA_REGISTRYINDEX, run_task_);
    lua_pushlightuserdata(lua_, &task);
    if (lua_pcall(lua_, 1, 0, 0) != 0) {
      error = fmt::format("ERR {}", lua_type(lua_, -1) == LUA_TSTRING ? raw_text(lua_, -1) : "");
      lua_settop(lua_, 0);
    }
    return error;
  }

  // Runs a separate copy of a library's body with fewer globals, and returns its error.
  Bytes error_in_redis(ByteView id, ByteView text) {
    const auto copy = load(fmt::format("{} restricted", id), text, true, nullptr);
    if (!copy) {
      return {};
    }
    auto library = (*copy)->library;
    state_.begin(nullptr, kMaxLoadBytes, true);
    auto error = protect([&] {
      restrict_to_load_globals(lua_, (*copy)->reference);
      return run_body(**copy, library);
    });
    return end() == State::Stop::kNone ? error : Bytes();
  }

  State::Stop end() {
    const auto stop = state_.end();
    was_stopped_ = was_stopped_ || stop != State::Stop::kNone;
    return stop;
  }

  // A run replaces what one of its own kind has left. Anything else must not be visible to it, nor
  // count towards its memory limit. This comes before begin(), so that no charge depends on it.
  void prepare_for(RunKind kind) {
    if (std::exchange(last_run_, kind) != kind) {
      protect([&] {
        forget_last_run();
        return Bytes();
      });
    }
  }

  void forget_last_run() {
    lua_settop(lua_, 0);
    const StackGuard guard(lua_, {.slots = 2});
    lua_getfield(lua_, LUA_REGISTRYINDEX, kGlobalTable);
    for (const auto* name : {"KEYS", "ARGV"}) {
      lua_pushnil(lua_);
      lua_setfield(lua_, -2, name);
      lua_pushnil(lua_);
      lua_setfield(lua_, LUA_REGISTRYINDEX, name);  // a function's arguments
    }
    lua_pushnil(lua_);
    lua_setfield(lua_, LUA_REGISTRYINDEX, kLoaded);
    lua_pop(lua_, 1);
    forget_function();
  }

  void forget_function() {
    const StackGuard guard(lua_, {.slots = 1});
    lua_pushnil(lua_);
    lua_rawseti(lua_, LUA_REGISTRYINDEX, kCalledFunction);
  }

  Bytes run_body(const Compiled& compiled, Library& library) {
    forget_function();
    state_.library = &library;
    auto error = launcher_.run_body(lua_, compiled.reference);
    state_.library = nullptr;
    state_.resp3 = false;
    return error;
  }

  State state_;
  lua_State* const lua_ = state_.main_thread();
  int run_task_ = LUA_NOREF;  // in the registry
  Launcher launcher_;
  TableGuard guard_;
  std::map<Bytes, Compiled, std::less<>> scripts_;
  std::map<Bytes, Compiled, std::less<>> libraries_;
  RunKind last_run_ = RunKind::kScript;
  bool was_stopped_ = false;
};

thread_local std::vector<std::unique_ptr<Interpreter>> idle_interpreters;

template <class Use>
auto with_interpreter(Use use) {
  std::unique_ptr<Interpreter> interpreter;
  if (idle_interpreters.empty()) {
    interpreter = std::make_unique<Interpreter>();
  } else {
    interpreter = std::move(idle_interpreters.back());
    idle_interpreters.pop_back();
  }
  auto result = use(*interpreter);
  if (interpreter->clean_up() && idle_interpreters.size() < kMaxIdleInterpreters) {
    idle_interpreters.push_back(std::move(interpreter));
  }
  return result;
}

void charge_compiling(ByteView text) {
  work::charge(
      static_cast<std::int64_t>(std::min(text.size(), kLongTextBytes) * kCompileNsPerByte));
}

}  // namespace

Outcome run(const Script& script, std::size_t memory_limit, Host& host, ReplyWriter& reply) {
  work::charge(kRunNs);
  return with_interpreter(
      [&](Interpreter& interpreter) { return interpreter.run(script, memory_limit, host, reply); });
}

bool declares_no_writes(ByteView text) {
  Header header;
  read_first_line(text, false, false, header);
  return header.read_only;
}

bool declares_no_cluster(ByteView text) {
  Header header;
  read_first_line(text, false, false, header);
  return header.no_cluster;
}

Bytes check(ByteView id, ByteView text) {
  charge_compiling(text);
  return with_interpreter([&](Interpreter& interpreter) {
    const auto compiled = interpreter.load(id, text, false, nullptr);
    return compiled ? Bytes() : compiled.error().error;
  });
}

Result<Library> read_library(ByteView id, ByteView text) {
  charge_compiling(text);
  return with_interpreter(
      [&](Interpreter& interpreter) { return interpreter.read_library(id, text); });
}

}  // namespace kvorum::script
