#include "node/reporting/stats/node_settings.h"

#include <algorithm>
#include <functional>
#include <string>
#include <utility>

#include "base/units.h"
#include "kv/base/number.h"
#include "node/features/eviction/evictor.h"

namespace kvorum::node {
namespace {

// `unit` is that of the number, if the setting is a duration.
Result<std::int64_t> parse_setting_number(ByteView text, Duration unit) {
  if (const auto number = kv::parse_integer(text)) {
    return *number;
  }
  // Text that is no duration at all gets the error of Redis.
  if (unit == Duration() || !parse_duration(text)) {
    return fail(ErrorCode::kGeneric, "argument couldn't be parsed into an integer");
  }
  const auto duration = parse_duration(text, {.resolution = unit});
  if (!duration) {
    return fail(ErrorCode::kGeneric, "argument {}", duration.error().detail);
  }
  return *duration / unit;
}

Settings::Definition number_setting(ByteView name, std::int64_t& value, std::int64_t least,
                                    Duration unit) {
  const auto normalize = [least, unit](ByteView text) {
    return parse_setting_number(text, unit).and_then([least](std::int64_t number) -> Result<Bytes> {
      if (number < least) {
        return fail(ErrorCode::kGeneric, "argument must be between {} and {} inclusive", least,
                    INT64_MAX);
      }
      return std::to_string(number);
    });
  };
  return {name,
          Settings::Scope::kNode,
          {},
          normalize,
          [&value](ByteView text) { value = *kv::parse_integer(text); },
          [&value] { return std::to_string(value); }};
}

}  // namespace

void define_node_settings(Settings& settings, const NodeSettings& node) {
  const auto reported = [&](ByteView name, std::function<Bytes()> current) {
    settings.define(
        {.name = name, .scope = Settings::Scope::kFixed, .current = std::move(current)});
  };
  const auto constant = [&](ByteView name, Bytes text) {
    reported(name, [text = std::move(text)] { return text; });
  };
  constant("appendonly", "yes");
  constant("bind", node.options.bind);
  constant("daemonize", "no");
  constant("maxmemory-samples", std::to_string(Evictor::kSamplesPerVictim));
  constant("port", std::to_string(node.options.resp_port));
  constant("replicaof", "");
  constant("save", "");
  constant("slaveof", "");
  constant("timeout", "0");
  reported("databases", [&metadata = node.metadata] {
    const auto& table = metadata.keyspaces();
    const auto highest = table.keyspaces.empty() ? KeyspaceId() : table.keyspaces.back().id;
    return std::to_string(std::max(table.next_id, highest.next()).value());
  });
  reported("maxclients", [&sessions = node.sessions] {
    return std::to_string(sessions.connections().figures().limit);
  });
  settings.define(number_setting("busy-reply-threshold", node.busy_threshold_ms, 0, 1ms));
  settings.define(
      number_setting("lua-time-limit", node.busy_threshold_ms, 0, 1ms));  // its older name
  settings.define(number_setting("latency-monitor-threshold", node.slow_log.spike_ms, 0, 1ms));
  settings.define(number_setting("slowlog-log-slower-than", node.slow_log.log_above_us, -1,
                                 std::chrono::microseconds(1)));
  settings.define(number_setting("slowlog-max-len", node.slow_log.most_kept, 0, {}));
  settings.define(number_setting("tracking-table-max-keys", node.max_tracked_keys, 0, {}));
}

}  // namespace kvorum::node
