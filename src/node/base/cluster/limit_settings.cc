#include "node/base/cluster/limit_settings.h"

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "base/ascii.h"
#include "base/parse.h"
#include "base/units.h"
#include "model/calls.h"
#include "node/base/version.h"

namespace kvorum::node {
namespace {

constexpr ByteView kStartupLimit = "default";
constexpr std::uint64_t kMinScriptMemoryBytes = std::uint64_t{1} << 20;

Result<std::uint64_t> parse_time_limit(ByteView text) {
  return parse_duration(text, {.bare_unit = 1ms, .resolution = 1ms, .min = 1ms})
      .transform([](Duration time) { return static_cast<std::uint64_t>(time / 1ms); });
}

Result<std::uint64_t> parse_memory_limit(std::uint64_t min, ByteView text) {
  constexpr std::uint64_t kMax = INT64_MAX;
  auto bytes = parse_memory_value(text);
  if (bytes && (*bytes < min || *bytes > kMax)) {
    return fail(ErrorCode::kGeneric, "argument must be between {} and {} inclusive", min, kMax);
  }
  return bytes;
}

Result<std::uint64_t> parse_trim_batch(ByteView text) {
  constexpr std::uint64_t kMax = 10'000;
  const auto entries = parse_number<std::uint64_t>(text).value_or(0);
  if (entries == 0 || entries > kMax) {
    return fail(ErrorCode::kGeneric, "argument must be between 1 and {} inclusive", kMax);
  }
  return entries;
}

Duration time_limit_of(std::uint64_t ms) { return std::chrono::milliseconds(ms); }

std::optional<std::uint64_t> parse_percentage(ByteView text) {
  return text.ends_with('%') ? parse_number<std::uint64_t>(text.substr(0, text.size() - 1))
                             : std::nullopt;
}

Result<Bytes> normalize_client_limit(ByteView text) {
  if (same_word(text, "DEFAULT")) {
    return Bytes(kStartupLimit);
  }
  if (const auto percent = parse_percentage(text)) {
    if (*percent > 100) {
      return fail(ErrorCode::kGeneric, "percentage argument must be less or equal to 100");
    }
    return std::to_string(*percent) + (*percent == 0 ? "" : "%");
  }
  return parse_memory_value(text).transform(
      [](std::uint64_t bytes) { return std::to_string(bytes); });
}

// A number of milliseconds, bytes or entries. `set` gets nothing for `default`.
template <class Parse, class Set, class Get>
Settings::Definition numeric_limit(ByteView name, Parse parse, Set set, Get get) {
  const auto normalize = [parse](ByteView text) -> Result<Bytes> {
    if (same_word(text, "DEFAULT")) {
      return Bytes(kStartupLimit);
    }
    return parse(text).transform([](std::uint64_t value) { return std::to_string(value); });
  };
  return {name,
          Settings::Scope::kCluster,
          Bytes(kStartupLimit),
          normalize,
          [set](ByteView text) { set(parse_number<std::uint64_t>(text)); },
          [get] { return std::to_string(get()); }};
}

}  // namespace

void define_command_limits(Settings& settings, Options& options) {
  using Number = std::optional<std::uint64_t>;
  settings.define(numeric_limit(
      "script_timeout_ms", parse_time_limit,
      [&options, startup = options.script_timeout](Number ms) {
        options.script_timeout = ms ? time_limit_of(*ms) : startup;
      },
      [&options] {
        return options.script_timeout.value_or(options.default_script_timeout()) / 1ms;
      }));
  settings.define(numeric_limit(
      "script_total_timeout_ms", parse_time_limit,
      [&options, startup = options.script_total_timeout](Number ms) {
        options.script_total_timeout = ms ? time_limit_of(*ms) : startup;
      },
      [&options] { return options.script_total_timeout / 1ms; }));
  auto& limits = options.kv;
  settings.define(numeric_limit(
      "script_memory_bytes", std::bind_front(parse_memory_limit, kMinScriptMemoryBytes),
      [&limits, startup = limits.script_memory_bytes](Number bytes) {
        limits.script_memory_bytes = bytes ? bytes : startup;
      },
      [&limits] { return kv::script_memory_limit(limits); }));
  settings.define(numeric_limit(
      "command_memory_bytes",
      std::bind_front(parse_memory_limit, kv::kMinCommandValues * limits.max_value_bytes),
      [&options, startup = limits.command_memory_bytes](Number bytes) {
        options.kv.command_memory_bytes = bytes.value_or(startup);
        if (options.on_command_memory) {
          options.on_command_memory(options.kv.command_memory_bytes);
        }
      },
      [&limits] { return limits.command_memory_bytes; }));
  settings.define(numeric_limit(
      "stream-node-max-entries", parse_trim_batch,
      [&limits](Number entries) {
        limits.trim_batch_entries = static_cast<std::int64_t>(entries.value_or(0));
      },
      [&limits] {
        return limits.trim_batch_entries > 0 ? limits.trim_batch_entries : kTrimBatchEntries;
      }));
}

void define_client_limit(Settings& settings, ClientMemory& memory, std::size_t memory_budget) {
  const auto startup = memory.limit() == SIZE_MAX ? 0 : memory.limit();
  settings.define({"maxmemory-clients", Settings::Scope::kCluster, std::to_string(startup),
                   normalize_client_limit, [&memory, memory_budget, startup](ByteView text) {
                     const auto share = memory_budget * parse_percentage(text).value_or(0) / 100;
                     memory.set_limit(share > 0 ? share
                                                : parse_memory_value(text).value_or(startup));
                   }});
}

}  // namespace kvorum::node
