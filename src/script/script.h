// Runs Lua 5.1 scripts with the API of Redis. A run sees nothing of earlier runs. All functions
// here call work::charge(), so on a fiber they may suspend; several runs can be suspended at once.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>
#include <vector>

#include "base/bytes.h"
#include "base/error.h"
#include "model/reply.h"

namespace kvorum::script {

struct Script {
  ByteView id;    // the text's SHA-1
  ByteView text;  // a script; or a library, and `function` is the one of it to run
  ByteView function = {};
  std::span<const ByteView> keys;
  std::span<const ByteView> args;
  std::uint64_t seed = 0;  // of math.random
};

class Host {
 public:
  virtual ~Host() = default;
  // redis.call. May suspend the fiber. It must write the reply only after the command has finished,
  // because `reply` may suspend too, or throw a Lua error. Returning false stops the script.
  virtual bool call(std::span<const ByteView> args, ReplyWriter& reply) = 0;
  // redis.acl_check_cmd. An error is raised in the script.
  virtual Result<bool> may_run(std::span<const ByteView> args) = 0;
  // redis.log. Levels go from 0 (debug) to 3 (warning).
  virtual void log(int level, ByteView message) = 0;
  // The script's first line has the flag no-writes.
  virtual void forbid_writes() = 0;
  // It has the flag allow-oom.
  virtual void allow_oom() {}
  // Called after those two for a function or a script with a `#!` line. Returning false stops it.
  virtual bool admit_shebang() { return true; }
  // Called before its Lua objects grow to this size, in steps of at least 1 MiB. May suspend.
  virtual void hold_memory(std::size_t /*bytes*/) {}
  // Polled after every few microseconds of work.
  virtual bool must_stop() = 0;
};

enum class End : std::uint8_t {
  kReplied,
  kFailed,   // by an error or at the memory limit
  kStopped,  // by the host
};

struct Outcome {
  End end = End::kReplied;
  Bytes error;  // kFailed: with its code
  bool exceeded_memory = false;
};

// `memory_limit` applies to live memory, and separately to the reply. With garbage, a run can take
// about twice as much. Unless the run ends with kReplied, `reply` may hold a part of a reply.
Outcome run(const Script& script, std::size_t memory_limit, Host& host, ReplyWriter& reply);
// Compiles a script. Returns the error, or an empty string.
Bytes check(ByteView id, ByteView text);
// Whether the script's first line has the flag no-writes, or no-cluster.
bool declares_no_writes(ByteView text);
bool declares_no_cluster(ByteView text);

struct Function {
  Bytes name;
  Bytes description;
  std::vector<Bytes> flags;

  bool has(ByteView flag) const {
    return std::find(flags.begin(), flags.end(), flag) != flags.end();
  }
};
struct Library {
  Bytes name;
  std::vector<Function> functions;
};
// Runs the body of a library, with limited work and memory, and returns what it registers.
Result<Library> read_library(ByteView id, ByteView text);

}  // namespace kvorum::script
