#include "node/cluster/limit_settings.h"

#include <chrono>
#include <string>

#include "base/ascii.h"
#include "base/parse.h"
#include "base/units.h"
#include "model/calls.h"
#include "node/version.h"

namespace kvorum::node {
namespace {

constexpr ByteView kStartupLimit = "default";
constexpr std::uint64_t kMinScriptMemoryBytes = std::uint64_t{1} << 20;

Result<std::uint64_t> parse_time_limit(ByteView text) {
  return parse_duration(text, {.bare_unit = 1ms, .resolution = 1ms, .min = 1ms})
      .map([](Duration time) { return static_cast<std::uint64_t>(time / 1ms); });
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

}  // namespace

LimitSettings::LimitSettings(Options& options, ClusterSettings& settings,
                             const VersionGate& version)
    : options_(options), settings_(settings), version_(version) {
  define_time_limits();
  define_memory_limits();
  define_trim_batch();
}

void LimitSettings::define_time_limits() {
  define({"script_timeout_ms", parse_time_limit,
          [this, startup = options_.script_timeout](std::optional<std::uint64_t> ms) {
            options_.script_timeout = ms ? time_limit_of(*ms) : startup;
          },
          [this] {
            return static_cast<std::uint64_t>(
                options_.script_timeout.value_or(options_.default_script_timeout()) / 1ms);
          }});
  define({"script_total_timeout_ms", parse_time_limit,
          [this, startup = options_.script_total_timeout](std::optional<std::uint64_t> ms) {
            options_.script_total_timeout = ms ? time_limit_of(*ms) : startup;
          },
          [this] { return static_cast<std::uint64_t>(options_.script_total_timeout / 1ms); }});
}

void LimitSettings::define_memory_limits() {
  define({"script_memory_bytes", std::bind_front(parse_memory_limit, kMinScriptMemoryBytes),
          [this, startup = options_.kv.script_memory_bytes](std::optional<std::uint64_t> bytes) {
            options_.kv.script_memory_bytes = bytes ? bytes : startup;
          },
          [this] { return kv::script_memory_limit(options_.kv); }});
  define({"command_memory_bytes",
          std::bind_front(parse_memory_limit, kv::kMinCommandValues * options_.kv.max_value_bytes),
          [this, startup = options_.kv.command_memory_bytes](std::optional<std::uint64_t> bytes) {
            options_.kv.command_memory_bytes = bytes.value_or(startup);
            if (options_.on_command_memory) {
              options_.on_command_memory(options_.kv.command_memory_bytes);
            }
          },
          [this] { return options_.kv.command_memory_bytes; }});
}

void LimitSettings::define_trim_batch() {
  define({"stream-node-max-entries", parse_trim_batch,
          [this](std::optional<std::uint64_t> entries) {
            options_.kv.trim_batch_entries = static_cast<std::int64_t>(entries.value_or(0));
          },
          [this] {
            const auto entries = options_.kv.trim_batch_entries;
            return static_cast<std::uint64_t>(entries > 0 ? entries : kTrimBatchEntries);
          }});
}

void LimitSettings::define(const Limit& limit) {
  const auto normalize = [this, parse = limit.parse](ByteView text) -> Result<Bytes> {
    if (!version_.allows(kProgressSince)) {  // an older leader would ignore it
      return fail(ErrorCode::kRefused, "this setting is available once all nodes run this version");
    }
    if (same_word(text, "DEFAULT")) {
      return Bytes(kStartupLimit);
    }
    return parse(text).map([](std::uint64_t value) { return std::to_string(value); });
  };
  settings_.define({limit.name, kStartupLimit, normalize,
                    [set = limit.set](ByteView text) { set(parse_number<std::uint64_t>(text)); },
                    [get = limit.get] { return std::to_string(get()); }});
}

}  // namespace kvorum::node
