// The engine for log entries of cluster version 5 and below. It is frozen: every result, step count
// and allocation must stay as released. It never suspends its fiber.
//
// Runs Lua 5.1 scripts as Redis does: the same script with the same answers from its host does the
// same on every machine. A run begins with a fresh state and has no clock, file, locale or address
// but what it is given; its steps and bytes are bounded.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "base/bytes.h"
#include "base/error.h"
#include "model/reply.h"
#include "script/script.h"

namespace kvorum::script::v5 {

// What one run may use. So many steps take some 20 ms, so that a leader that runs the longest
// scripts keeps its office.
inline constexpr std::int64_t kMostSteps = 4'000'000;
inline constexpr std::size_t kMostBytes = std::size_t{32} << 20;  // allocated in all, freed or not

// Compiled scripts and libraries that each thread caches.
inline constexpr std::size_t kCachedTexts = 64;

// Whom a script calls.
class Host {
 public:
  virtual ~Host() = default;
  // redis.call: runs one command and answers it; gives the steps that it was worth. Nothing: the
  // script must end here, and `reply` has got nothing.
  virtual std::optional<std::int64_t> call(std::span<const ByteView> args, ReplyWriter& reply) = 0;
  // The script says of itself that it does not write.
  virtual void forbid_writes() = 0;
};

enum class End : std::uint8_t {
  kAnswered,     // `reply` has the whole answer
  kFailed,       // by an error
  kOverdrawn,    // it took too much
  kInterrupted,  // by its host
};

struct Outcome {
  End end = End::kAnswered;
  Bytes error;  // kFailed, kOverdrawn: with its code
  std::int64_t steps = 0;
};

// `reply` may have got a part of an answer if it is not the whole one.
Outcome run(const Script& script, Host& host, ReplyWriter& reply);
// The error of a text that is no script; empty: it is one.
Bytes check(ByteView id, ByteView text);

// What a text registers by redis.register_function(), by FUNCTION LOAD's rules.
Result<Library> read_library(ByteView id, ByteView text);

}  // namespace kvorum::script::v5
