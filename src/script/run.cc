// One run: memory that is the same on every machine, and the budget.
//
// Lua orders tables by the low 32 bits of addresses and counts what it allocates. So a state lives
// in an arena that begins at a multiple of 4 GiB and only grows: the same script finds each object
// at the same place of it everywhere. A fresh state is a copy of the first bytes.
#include <sys/mman.h>

#include <algorithm>
#include <cstring>
#include <utility>

#include "base/check.h"
#include "script/lua.h"

namespace kvorum::script {
namespace {

constexpr int kStepsAtOnce = 1000;  // of Lua, that are counted together
constexpr std::size_t kAlign = 16;
constexpr std::size_t kKept = std::size_t{4} << 20;  // of the arena that stays in memory
constexpr const char* kGlobals = "globals";          // in the registry

class Arena {
 public:
  Arena() {
    constexpr auto kRoom = std::size_t{1} << 32;
    void* room =
        mmap(nullptr, 2 * kRoom, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    CHECK(room != MAP_FAILED, "no address space for scripts");
    const auto at = reinterpret_cast<std::uintptr_t>(room);
    const auto begin = (at + kRoom - 1) / kRoom * kRoom;
    begin_ = static_cast<char*>(room) + (begin - at);
    CHECK_EQ(mprotect(begin_, kMostBytes, PROT_READ | PROT_WRITE), 0);
    madvise(begin_, kMostBytes, MADV_HUGEPAGE);  // else the first touch of each page takes long
    next_ = last_ = begin_;
  }

  // As lua_Alloc. What is freed is not used again, but for the last block.
  void* change(void* block, std::size_t old_size, std::size_t size) {
    const bool is_last = block != nullptr && block == last_;
    if (!is_last && size <= old_size) {
      return size == 0 ? nullptr : block;
    }
    char* const made = is_last ? last_ : next_;
    const auto whole = (size + kAlign - 1) / kAlign * kAlign;
    if (whole > static_cast<std::size_t>(begin_ + kMostBytes - made)) {
      return nullptr;
    }
    if (block != nullptr && block != made) {
      std::memcpy(made, block, std::min(old_size, size));
    }
    last_ = made;
    next_ = made + whole;
    return size == 0 ? nullptr : made;
  }

  Bytes copy() const { return {begin_, next_}; }
  void reset(const Bytes& image) {
    if (next_ > begin_ + kKept) {
      madvise(begin_ + kKept, static_cast<std::size_t>(next_ - begin_) - kKept, MADV_DONTNEED);
    }
    std::memcpy(begin_, image.data(), image.size());
    next_ = begin_ + image.size();
    last_ = nullptr;
  }

 private:
  char* begin_;
  char* next_;
  char* last_;  // the block that ends at next_
};

void count_steps(lua_State* lua, lua_Debug*) { spend(lua, kStepsAtOnce); }

// What is not there is an error, and so is a new global: it would be a forgotten `local`.
int no_global(lua_State* lua) {
  raise(lua, fmt::format("Script attempted to access nonexistent global variable '{}'",
                         raw_text(lua, 2)));
}
int no_change(lua_State* lua) { raise(lua, "Attempt to modify a readonly table"); }

void guard_globals(lua_State* lua) {
  lua_pushvalue(lua, LUA_GLOBALSINDEX);
  lua_setfield(lua, LUA_REGISTRYINDEX, kGlobals);
  lua_newtable(lua);  // what scripts see as _G
  lua_createtable(lua, 0, 3);
  lua_pushvalue(lua, LUA_GLOBALSINDEX);
  lua_createtable(lua, 0, 1);
  lua_pushcfunction(lua, no_global);
  lua_setfield(lua, -2, "__index");
  lua_setmetatable(lua, -2);
  lua_setfield(lua, -2, "__index");
  lua_pushcfunction(lua, no_change);
  lua_setfield(lua, -2, "__newindex");
  lua_pushboolean(lua, 0);
  lua_setfield(lua, -2, "__metatable");
  lua_setmetatable(lua, -2);
  lua_pushvalue(lua, -1);
  lua_setfield(lua, LUA_GLOBALSINDEX, "_G");
  lua_replace(lua, LUA_GLOBALSINDEX);
}

int open_all(lua_State* lua) {
  open_base(lua);
  open_text(lua);
  open_redis(lua);
  open_json(lua);
  open_msgpack(lua);
  open_bits(lua);
  open_struct(lua);
  guard_globals(lua);
  return 0;
}

// An error becomes a table that says where it was raised.
int note_place(lua_State* lua) {
  if (lua_type(lua, 1) != LUA_TTABLE) {
    lua_getglobal(lua, "tostring");
    lua_pushvalue(lua, 1);
    lua_call(lua, 1, 1);
    lua_replace(lua, 1);
    lua_createtable(lua, 0, 3);
    push(lua, fmt::format("ERR {}", raw_text(lua, 1)));
    lua_setfield(lua, -2, "err");
    lua_replace(lua, 1);
  }
  lua_settop(lua, 1);
  lua_Debug place;
  for (int level = 1; level <= 2 && lua_getstack(lua, level, &place) != 0; ++level) {
    lua_getinfo(lua, "Sl", &place);
    if (*place.what != 'C') {
      break;
    }
  }
  lua_pushstring(lua, place.source);
  lua_setfield(lua, 1, "source");
  lua_pushinteger(lua, place.currentline);
  lua_setfield(lua, 1, "line");
  return 1;
}

void push_list(lua_State* lua, std::span<const ByteView> items) {
  lua_createtable(lua, static_cast<int>(items.size()), 0);
  for (std::size_t i = 0; i < items.size(); ++i) {
    push(lua, items[i]);
    lua_rawseti(lua, -2, static_cast<int>(i + 1));
  }
}

// A text as far as it is the same for all its runs.
struct Loaded {
  Bytes id;
  bool is_library = false;
  Bytes error;  // why it can't run
  bool read_only = false;
  Library library;
  Bytes image;  // of the arena, with the script, or a library's functions, in the registry
};

// `#!lua name=... flags=no-writes,...`, which a library must have.
void read_first_line(ByteView& text, bool is_library, Loaded& loaded) {
  if (!text.starts_with("#!")) {
    loaded.error = is_library ? "ERR Missing library metadata" : "";
    return;
  }
  auto line = text.substr(0, text.find('\n'));
  text.remove_prefix(line.size());
  const auto take = [](ByteView& from, char end) {
    const auto word = from.substr(0, from.find(end));
    from.remove_prefix(std::min(word.size() + 1, from.size()));
    return word;
  };
  if (const auto engine = take(line, ' ').substr(2); engine != "lua") {
    loaded.error = is_library ? fmt::format("ERR Engine '{}' not found", engine)
                              : fmt::format("ERR Unexpected engine in script shebang: {}", engine);
    return;
  }
  while (!line.empty() && loaded.error.empty()) {
    auto word = take(line, ' ');
    const auto name = take(word, '=');
    if (is_library && name == "name") {
      loaded.library.name = word;
    } else if (is_library && !name.empty()) {
      loaded.error = fmt::format("ERR Invalid metadata value given: {}", name);
    } else if (name != "flags" && !name.empty()) {
      loaded.error = fmt::format("ERR Unknown lua shebang option: {}", name);
    }
    while (!is_library && !word.empty() && loaded.error.empty()) {
      const auto flag = take(word, ',');
      loaded.read_only = loaded.read_only || flag == "no-writes";
      if (flag != "no-writes" && flag != "allow-oom" && flag != "allow-stale" &&
          flag != "no-cluster" && flag != "allow-cross-slot-keys") {
        loaded.error = fmt::format("ERR Unexpected flag in script shebang: {}", flag);
      }
    }
  }
  if (is_library && loaded.library.name.empty() && loaded.error.empty()) {
    loaded.error = "ERR Library name was not given";
  }
}

// Of what was raised, which is at the top.
Bytes field_of(lua_State* lua, const char* name) {
  push(lua, name);
  lua_rawget(lua, -2);
  Bytes text(raw_text(lua, -1));
  lua_pop(lua, 1);
  return text;
}

struct Loading {
  ByteView text;
  bool is_library;
  Loaded& loaded;
};

int load_text(lua_State* lua) {
  auto& [text, is_library, loaded] = *static_cast<Loading*>(lua_touserdata(lua, 1));
  lua_settop(lua, 0);
  lua_pushcfunction(lua, note_place);
  const bool binary = text.starts_with(LUA_SIGNATURE[0]);
  const char* const name = is_library ? "@user_function" : "@user_script";
  if (binary || luaL_loadbuffer(lua, text.data(), text.size(), name) != 0) {
    loaded.error =
        fmt::format("ERR Error compiling {}: {}", is_library ? "function" : "script (new function)",
                    binary ? "it is no text" : raw_text(lua, -1));
    return 0;
  }
  if (!is_library) {
    lua_setfield(lua, LUA_REGISTRYINDEX, kLoaded);
    return 0;
  }
  lua_newtable(lua);
  lua_setfield(lua, LUA_REGISTRYINDEX, kLoaded);
  if (lua_pcall(lua, 0, 0, 1) != 0) {
    loaded.error =
        fmt::format("ERR Error registering functions: {}",
                    lua_istable(lua, -1) ? field_of(lua, "err") : "ERR it took too much");
  } else if (loaded.library.functions.empty()) {
    loaded.error = "ERR No functions registered";
  }
  return 0;
}

struct Task {
  const Script& script;
  ReplyWriter& reply;
  Outcome outcome = {};
};

void fail(Task& task, Bytes error) {
  task.outcome.end = End::kFailed;
  task.outcome.error = std::move(error);
}

int run_task(lua_State* lua) {
  auto& task = *static_cast<Task*>(lua_touserdata(lua, 1));
  const auto& script = task.script;
  lua_settop(lua, 0);
  lua_pushcfunction(lua, note_place);
  lua_getfield(lua, LUA_REGISTRYINDEX, kLoaded);
  if (script.function.empty()) {
    lua_getfield(lua, LUA_REGISTRYINDEX, kGlobals);
    push_list(lua, script.keys);
    lua_setfield(lua, -2, "KEYS");
    push_list(lua, script.args);
    lua_setfield(lua, -2, "ARGV");
    lua_pop(lua, 1);
  } else {
    push(lua, script.function);
    lua_rawget(lua, -2);
    push_list(lua, script.keys);
    push_list(lua, script.args);
  }
  if (lua_pcall(lua, script.function.empty() ? 0 : 2, 1, 1) == 0) {
    say(lua, task.reply);
  } else if (!lua_istable(lua, -1)) {
    fail(task, fmt::format("ERR {}", raw_text(lua, -1)));
  } else {
    const auto text = field_of(lua, "err");
    fail(task, fmt::format("{} script: {}, on {}:{}.", text.empty() ? "ERR unknown error" : text,
                           script.function.empty() ? script.id : script.function,
                           field_of(lua, "source"), field_of(lua, "line")));
  }
  return 0;
}

// Of this thread: what runs begin with, and the run at work.
class Engine {
 public:
  Engine() {
    run_.steps = kMostSteps;
    lua_ = lua_newstate(&Engine::allocate, this);
    CHECK(lua_ != nullptr && lua_cpcall(lua_, open_all, nullptr) == 0);
    lua_gc(lua_, LUA_GCSTOP, 0);
    lua_sethook(lua_, count_steps, LUA_MASKCOUNT, kStepsAtOnce);
    fresh_ = arena_.copy();
  }

  static Engine& here() {
    thread_local Engine engine;
    return engine;
  }

  // Good until the next one.
  const Loaded& load(ByteView id, ByteView text, bool is_library) {
    const auto known = std::find_if(texts_.begin(), texts_.end(), [&](const Loaded& one) {
      return one.id == id && one.is_library == is_library;
    });
    if (known != texts_.end()) {
      std::rotate(texts_.begin(), known, known + 1);
      return texts_.front();
    }
    arena_.reset(fresh_);
    Loaded loaded;
    loaded.is_library = is_library;
    run_ = {};
    run_.steps = kMostSteps;
    run_.library = &loaded.library;
    read_first_line(text, is_library, loaded);
    if (loaded.error.empty()) {
      Loading loading{text, is_library, loaded};
      if (lua_cpcall(lua_, load_text, &loading) != 0 || run_.steps < 0 || run_.out_of_bytes) {
        loaded.error = "ERR the script is too long";
      }
    }
    run_.library = nullptr;
    loaded.id = loaded.error.empty() ? id : ByteView();  // else nobody finds it again
    loaded.image = arena_.copy();
    texts_.resize(std::min(texts_.size(), kCachedTexts - 1));
    texts_.insert(texts_.begin(), std::move(loaded));
    return texts_.front();
  }

  Outcome run(const Script& script, Host& host, ReplyWriter& reply) {
    Task task{script, reply};
    auto& outcome = task.outcome;
    const auto& loaded = load(script.id, script.text, !script.function.empty());
    if (!loaded.error.empty()) {
      fail(task, loaded.error);
      return std::move(outcome);
    }
    if (loaded.read_only) {
      host.forbid_writes();
    }
    arena_.reset(loaded.image);
    run_ = {};
    run_.steps = kMostSteps;
    run_.host = &host;
    run_.chance = Prng(script.seed);
    const bool broke = lua_cpcall(lua_, run_task, &task) != 0;
    outcome.steps = kMostSteps - std::max<std::int64_t>(run_.steps, 0);
    if (run_.interrupted) {
      outcome.end = End::kInterrupted;
    } else if (run_.steps < 0 || run_.out_of_bytes) {
      outcome.end = End::kOverdrawn;
      outcome.error = fmt::format("ERR the script took more than {}, and nothing of it was done",
                                  run_.out_of_bytes ? fmt::format("{} bytes", kMostBytes)
                                                    : fmt::format("{} steps", kMostSteps));
    } else if (broke) {
      fail(task, fmt::format("ERR {}", raw_text(lua_, -1)));
    }
    return std::move(outcome);
  }

  Run& at_work() { return run_; }
  lua_State* lua() { return lua_; }

 private:
  static void* allocate(void* self, void* block, std::size_t old_size, std::size_t size) {
    auto& engine = *static_cast<Engine*>(self);
    if (size > 0 && std::exchange(engine.run_.stopping, false)) {
      return nullptr;
    }
    void* const made = engine.arena_.change(block, old_size, size);
    engine.run_.out_of_bytes = engine.run_.out_of_bytes || (made == nullptr && size > 0);
    return made;
  }

  Arena arena_;
  Run run_;
  lua_State* lua_;
  Bytes fresh_;
  std::vector<Loaded> texts_;  // the last ones, the newest first
};

}  // namespace

Run& run_of(lua_State*) { return Engine::here().at_work(); }

void stop(lua_State* lua) {
  // Whatever catches this fails at its next step, too.
  lua_sethook(lua, count_steps, LUA_MASKCOUNT, 1);
  // Raise a memory error, the only kind for which Lua calls no error handler. A handler called from
  // the step hook would run with hooks disabled, and nothing could end it.
  run_of(lua).stopping = true;
  lua_newuserdata(lua, 0);
  std::abort();
}

void spend(lua_State* lua, std::size_t steps) {
  auto& run = run_of(lua);
  run.steps -= static_cast<std::int64_t>(std::min(steps, static_cast<std::size_t>(kMostSteps)));
  if (run.steps < 0 || run.out_of_bytes || run.interrupted) {
    stop(lua);
  }
}

Outcome run(const Script& script, Host& host, ReplyWriter& reply) {
  return Engine::here().run(script, host, reply);
}

Bytes check(ByteView id, ByteView text) { return Engine::here().load(id, text, false).error; }

Result<Library> read_library(ByteView id, ByteView text) {
  const auto& loaded = Engine::here().load(id, text, true);
  return loaded.error.empty() ? Result<Library>(loaded.library)
                              : tl::unexpected(Error{ErrorCode::kScript, loaded.error});
}

}  // namespace kvorum::script

// Lua compares texts with this. Here they are bytes whatever the locale, and what a comparison
// takes is counted.
int strcoll(const char* left, const char* right) noexcept {
  std::size_t same = 0;
  while (left[same] == right[same] && left[same] != '\0') {
    ++same;
  }
  auto& engine = kvorum::script::Engine::here();
  engine.at_work().steps -= static_cast<std::int64_t>(same / 4);
  if (engine.at_work().steps < 0) {
    lua_sethook(engine.lua(), kvorum::script::count_steps, LUA_MASKCOUNT, 1);
  }
  return static_cast<unsigned char>(left[same]) - static_cast<unsigned char>(right[same]);
}
