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
#include "base/fiber.h"
#include "script/legacy/reply.h"
#include "script/legacy/script.h"
#include "script/legacy/steps.h"
#include "script/lib/sandbox.h"

namespace kvorum::script::v5 {
namespace {

constexpr int kStepsAtOnce = 1000;  // of Lua, that are counted together
constexpr std::size_t kAlign = 16;
constexpr std::size_t kKept = std::size_t{4} << 20;  // of the arena that stays in memory
// Step costs cannot be raised, because logged scripts must replay with the same result. This limit
// on other work only ends scripts that hang a node for seconds.
constexpr std::size_t kMaxWork = 2'000'000'000;
// Lua interns short strings while it builds a state and while it handles a memory error. Neither
// has a run to end.
constexpr std::size_t kShortStringBytes = 256;
constexpr int kFewStackSlots = 64;
// One string can appear thousands of times in a command, a reply or a library's metadata, and each
// may be copied. This limit only ends scripts that exhaust a node's memory.
constexpr std::size_t kMaxCopiedBytes = std::size_t{1} << 30;

// Tries the multiples of 4 GiB below the kernel's own choice, to map no more than the arena needs.
char* map_arena() {
  constexpr auto kRoom = std::uintptr_t{1} << 32;
  for (char* hint = nullptr;;) {
    void* const room =
        mmap(hint, kMostBytes, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    CHECK(room != MAP_FAILED, "no address space for scripts");
    const auto offset = reinterpret_cast<std::uintptr_t>(room) % kRoom;
    if (offset == 0) {
      return static_cast<char*>(room);
    }
    munmap(room, kMostBytes);
    hint = hint == nullptr ? static_cast<char*>(room) - offset : hint - kRoom;
    CHECK(reinterpret_cast<std::uintptr_t>(hint) > kRoom, "no address space for scripts");
  }
}

class Arena {
 public:
  Arena() : begin_(map_arena()) {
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
    // Lua can read a stack slot that it never wrote (see checked_resume()). Zeros are a nil.
    if (size > old_size) {
      std::memset(made + old_size, 0, size - old_size);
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

int open_all(lua_State* lua) {
  open_base(lua);
  add_step_counters(lua);
  open_text(lua);
  open_redis(lua);
  open_json(lua);
  open_msgpack(lua);
  open_bits(lua);
  open_struct(lua);
  guard_globals(lua);
  return 0;
}

// A text as far as it is the same for all its runs.
struct Loaded : Header {
  Bytes id;
  bool is_library = false;
  Bytes image;  // of the arena, with the script, or a library's functions, in the registry
};

struct Loading {
  ByteView text;
  bool is_library;
  Loaded& loaded;
};

int load_text(lua_State* lua) {
  auto& [text, is_library, loaded] = *static_cast<Loading*>(lua_touserdata(lua, 1));
  lua_settop(lua, 0);
  const StackGuard guard(lua, {.slots = 2});
  lua_pushcfunction(lua, note_place);
  const bool binary = text.starts_with(LUA_SIGNATURE[0]);
  const char* const name = is_library ? "@user_function" : "@user_script";
  if (binary || luaL_loadbuffer(lua, text.data(), text.size(), name) != 0) {
    loaded.error = compile_error(is_library, binary ? "it is no text" : raw_text(lua, -1));
    lua_pop(lua, binary ? 1 : 2);
    return 0;
  }
  if (!is_library) {
    lua_setfield(lua, LUA_REGISTRYINDEX, kLoaded);
    lua_pop(lua, 1);
    return 0;
  }
  loaded.error = register_functions(lua);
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
  if (auto error = call_loaded(lua, task.script, task.reply, reply_as_released); !error.empty()) {
    fail(task, std::move(error));
  }
  return 0;
}

struct Budget {
  std::int64_t steps = kMostSteps;  // left
  std::size_t work = 0;             // done; see add_work()
  std::size_t output = 0;           // bytes; see add_output()
  bool stopping = false;            // the next allocation is that of stop()
  bool out_of_bytes = false;
  bool interrupted = false;  // by the host
  Host* host = nullptr;      // null while a text is loaded
};

thread_local bool running = false;

// A thread has one engine, so nothing else may run until it has finished.
struct Exclusive {
  ~Exclusive() { running = was_running; }

  bool was_running = std::exchange(running, true);
  Fiber::NoYield no_yield;
};

// Of this thread: what runs begin with, and the run at work.
class Engine final : public Run {
 public:
  Engine() : Run(true) {
    lua_ = lua_newstate(&Engine::allocate, static_cast<Run*>(this));
    CHECK(lua_ != nullptr && lua_cpcall(lua_, open_all, nullptr) == 0);
    lua_atpanic(lua_, internals::throw_out_of_memory);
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
    const Exclusive exclusive;
    arena_.reset(fresh_);
    Loaded loaded;
    loaded.is_library = is_library;
    run_ = {};
    static_cast<RunVariables&>(*this) = {};
    library = &loaded.library;
    read_first_line(text, is_library, is_v5, loaded);
    if (loaded.error.empty()) {
      Loading loading{text, is_library, loaded};
      if (lua_cpcall(lua_, load_text, &loading) != 0 || run_.steps < 0 || run_.out_of_bytes) {
        loaded.error = failed_stack_check != nullptr ? stack_check_error(failed_stack_check)
                                                     : "ERR the script is too long";
        loaded.library = {};
      }
    }
    library = nullptr;
    loaded.id = loaded.error.empty() ? id : ByteView();  // else nobody finds it again
    loaded.image = arena_.copy();
    texts_.resize(std::min(texts_.size(), kCachedTexts - 1));
    texts_.insert(texts_.begin(), std::move(loaded));
    return texts_.front();
  }

  Outcome run(const Script& script, Host& host, ReplyWriter& reply) {
    const Exclusive exclusive;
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
    static_cast<RunVariables&>(*this) = {};
    run_.host = &host;
    chance = Prng(script.seed);
    const bool broke = lua_cpcall(lua_, run_task, &task) != 0;
    outcome.steps = kMostSteps - std::max<std::int64_t>(run_.steps, 0);
    if (failed_stack_check != nullptr) {
      fail(task, stack_check_error(failed_stack_check));
    } else if (run_.interrupted) {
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

  void spend(lua_State* lua, std::size_t steps) override {
    run_.steps -= static_cast<std::int64_t>(std::min(steps, static_cast<std::size_t>(kMostSteps)));
    if (run_.steps < 0 || run_.out_of_bytes || run_.interrupted) {
      stop(lua);
    }
  }

  bool count_work(std::size_t work) {
    run_.work += work;
    if (run_.work > kMaxWork) {
      run_.steps = -1;
    }
    return run_.work <= kMaxWork;
  }

  void add_work(lua_State* lua, std::size_t work) override {
    if (!count_work(work)) {
      stop(lua);
    }
  }

  void count_comparison(std::size_t equal_bytes) {
    run_.steps -= static_cast<std::int64_t>(equal_bytes / 4);
    if (run_.steps < 0) {
      lua_sethook(lua_, count_steps, LUA_MASKCOUNT, 1);
    }
  }

  void require_memory(lua_State* lua, std::size_t bytes) override {
    if (bytes > kMostBytes) {
      run_.out_of_bytes = true;
      stop(lua);
    }
  }

  void call(lua_State* lua, std::span<const ByteView> args, ReplyWriter& reply) override {
    std::size_t bytes = 0;
    for (const auto arg : args) {
      bytes += arg.size();
    }
    add_work(lua, bytes > kMaxCopiedBytes ? kMaxWork + 1 : bytes / kCopiedBytesPerWork);
    const auto steps = run_.host->call(args, reply);
    if (!steps) {
      run_.interrupted = true;
      stop(lua);
    }
    spend(lua, static_cast<std::size_t>(*steps));
  }

  void add_output(lua_State* lua, std::size_t bytes) override {
    run_.output += bytes;
    require_memory(lua, run_.output > kMaxCopiedBytes ? run_.output : 0);
  }

  void stop_for_stack_check(lua_State* lua) override {
    run_.steps = -1;
    stop(lua);
  }

  // A string that exists already takes no memory, but is compared in full.
  void* intern(lua_State* lua, ByteView text) override {
    if (text.size() > kShortStringBytes) {
      add_work(lua, text.size() / kCopiedBytesPerWork);
    }
    return internals::real_intern(lua, text.data(), text.size());
  }

  int grow_stack(lua_State* lua, int slots) override {
    const int fits = internals::real_checkstack(lua, slots);
    if (fits != 0 && slots > kFewStackSlots) {
      // `lua` may be a suspended coroutine, which cannot raise an error. The step hook ends the
      // run.
      count_work(static_cast<std::size_t>(slots));
    }
    return fits;
  }

 private:
  [[noreturn]] void stop(lua_State* lua) {
    // Whatever catches this fails at its next step, too.
    lua_sethook(lua, count_steps, LUA_MASKCOUNT, 1);
    // Raise a memory error, the only kind for which Lua calls no error handler. A handler called
    // from the step hook would run with hooks disabled, and nothing could end it.
    run_.stopping = true;
    lua_newuserdata(lua, 0);
    std::abort();
  }

  static void* allocate(void* self, void* block, std::size_t old_size, std::size_t size) {
    auto& engine = *static_cast<Engine*>(static_cast<Run*>(self));
    if (size > 0 && std::exchange(engine.run_.stopping, false)) {
      return nullptr;
    }
    void* const made = engine.arena_.change(block, old_size, size);
    engine.run_.out_of_bytes = engine.run_.out_of_bytes || (made == nullptr && size > 0);
    return made;
  }

  Arena arena_;
  Budget run_;
  lua_State* lua_;
  Bytes fresh_;
  std::vector<Loaded> texts_;  // the last ones, the newest first
};

}  // namespace

bool is_running() { return running; }
bool count_work(std::size_t work) { return Engine::here().count_work(work); }
void count_comparison(std::size_t equal_bytes) { Engine::here().count_comparison(equal_bytes); }

Outcome run(const Script& script, Host& host, ReplyWriter& reply) {
  return Engine::here().run(script, host, reply);
}

Bytes check(ByteView id, ByteView text) { return Engine::here().load(id, text, false).error; }

Result<Library> read_library(ByteView id, ByteView text) {
  const auto& loaded = Engine::here().load(id, text, true);
  return loaded.error.empty() ? Result<Library>(loaded.library)
                              : std::unexpected(Error{ErrorCode::kScript, loaded.error});
}

}  // namespace kvorum::script::v5
