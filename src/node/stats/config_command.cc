#include "node/stats/config_command.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "base/ascii.h"
#include "base/shown_text.h"
#include "base/units.h"
#include "kv/glob.h"
#include "kv/number.h"
#include "node/commands/subcommands.h"
#include "node/eviction/evictor.h"

namespace kvorum::node {

struct ConfigCommand::Setting {
  ByteView name;
  std::string text;
  std::int64_t* changes = nullptr;  // null: it belongs to the start
  std::int64_t least = 0;
  Duration unit{};  // of the number, if the setting is a duration
};

namespace {

using Setting = ConfigCommand::Setting;

tl::unexpected<Error> bad_setting(const Setting& setting, std::string why) {
  return fail(ErrorCode::kGeneric,
              "CONFIG SET failed (possibly related to argument '{}') - argument {}", setting.name,
              why);
}

Result<std::int64_t> parse_setting_number(const Setting& setting, ByteView text) {
  if (const auto number = kv::parse_integer(text)) {
    return *number;
  }
  // Text that is no duration at all gets the error of Redis.
  if (setting.unit == Duration() || !parse_duration(text)) {
    return bad_setting(setting, "couldn't be parsed into an integer");
  }
  const auto duration = parse_duration(text, {.resolution = setting.unit});
  if (!duration) {
    return bad_setting(setting, duration.error().detail);
  }
  return *duration / setting.unit;
}

Result<void> check_setting(const Setting& setting, ByteView text) {
  if (setting.changes == nullptr) {
    // What clients set to be sure of it, and is so, is fine.
    return setting.text == text ? Result<void>()
                                : fail(ErrorCode::kGeneric,
                                       "CONFIG SET failed (possibly related to argument '{}') - "
                                       "can't set immutable config",
                                       setting.name);
  }
  const auto number = parse_setting_number(setting, text);
  if (!number) {
    return tl::unexpected(number.error());
  }
  return *number >= setting.least
             ? Result<void>()
             : bad_setting(setting, fmt::format("must be between {} and {} inclusive",
                                                setting.least, INT64_MAX));
}

// All of them, or none.
Result<void> set_all(std::span<const Setting> known, Args pairs, bool dry_run) {
  for (const bool checks : {true, false}) {
    for (std::size_t i = 0; i < pairs.size(); i += 2) {
      const auto setting = std::find_if(known.begin(), known.end(), [&](const Setting& one) {
        return same_word(one.name, pairs[i]);
      });
      if (setting == known.end()) {
        return fail(ErrorCode::kGeneric,
                    "Unknown option or number of arguments for CONFIG SET - '{}'",
                    printable(pairs[i].substr(0, kShownWord)));
      }
      if (checks) {
        if (auto fits = check_setting(*setting, pairs[i + 1]); !fits) {
          return fits;
        }
      } else if (setting->changes != nullptr && !dry_run) {
        *setting->changes = *parse_setting_number(*setting, pairs[i + 1]);
      }
    }
  }
  return {};
}

}  // namespace

std::vector<Setting> ConfigCommand::settings() {
  auto& slow = statistics_.slow_log().settings;
  const auto changes = [](ByteView name, std::int64_t& value, std::int64_t least, Duration unit) {
    return Setting{name, std::to_string(value), &value, least, unit};
  };
  std::vector<Setting> known = {
      {"appendonly", "yes"},
      {"bind", node_settings_.options.bind},
      changes("busy-reply-threshold", node_settings_.busy_threshold_ms, 0, 1ms),
      {"daemonize", "no"},
      {"databases",
       std::to_string(std::max(metadata_.keyspaces().next_id.value(), KeyspaceId::rep{1}))},
      changes("latency-monitor-threshold", slow.spike_ms, 0, 1ms),
      changes("lua-time-limit", node_settings_.busy_threshold_ms, 0, 1ms),  // its older name
      {"maxclients", std::to_string(sessions_.connections().figures().limit)},
      {"maxmemory-samples", std::to_string(Evictor::kSamplesPerVictim)},
      {"port", std::to_string(node_settings_.options.resp_port)},
      {"replicaof", ""},
      {"save", ""},
      {"slaveof", ""},
      changes("slowlog-log-slower-than", slow.log_above_us, -1, std::chrono::microseconds(1)),
      changes("slowlog-max-len", slow.most_kept, 0, Duration()),
      {"timeout", "0"},
      changes("tracking-table-max-keys", node_settings_.max_tracked_keys, 0, Duration()),
  };
  for (const auto& definition : cluster_settings_.definitions()) {
    known.push_back({definition.name, definition.current
                                          ? definition.current()
                                          : Bytes(cluster_settings_.value_of(definition))});
  }
  return known;
}

Result<RequestPtr> ConfigCommand::make_request(Args args) {
  if (!same_word(args[1], "SET") || args.size() % 2 != 0) {
    return nullptr;
  }
  ClusterSettings::Values values;
  std::vector<ByteView> local;
  for (std::size_t i = 2; i < args.size(); i += 2) {
    const auto* definition = cluster_settings_.find(args[i]);
    if (definition == nullptr) {
      local.insert(local.end(), {args[i], args[i + 1]});
    } else if (const auto value = definition->normalize(args[i + 1])) {
      values[Bytes(definition->name)] = *value;
    } else {
      return fail(ErrorCode::kGeneric, "CONFIG SET failed (possibly related to argument '{}') - {}",
                  definition->name, value.error().detail);
    }
  }
  // Released programs accept the defaults at any cluster version.
  const auto is_current = [this](const auto& item) {
    return cluster_settings_.value_of(*cluster_settings_.find(item.first)) == item.second;
  };
  if (values.empty() ||
      (!cluster_settings_.can_change() && std::ranges::all_of(values, is_current))) {
    return nullptr;
  }
  return set_all(settings(), local, true).and_then([&] {
    return cluster_settings_.make_change(std::move(values), [this, packed = pack(local)] {
      static_cast<void>(set_all(settings(), unpack(packed), false));
    });
  });
}

void ConfigCommand::run(Args args, ReplyWriter& reply) {
  constexpr SubcommandForm kForms[] = {{"GET", 3, kUnlimitedArguments},
                                       {"SET", 4, kUnlimitedArguments},
                                       {"RESETSTAT", 2, 2},
                                       {"HELP", 2, 2}};
  const auto word = check_subcommand(args, kForms);
  if (!word) {
    return reply.error(word.error());
  }
  const bool sets = *word == "SET";
  if (sets ? args.size() % 2 != 0 : *word != "GET") {
    return reply.error({ErrorCode::kSyntax, {}});
  }
  const auto known = settings();
  if (sets) {
    const auto done = set_all(known, args.subspan(2), false);
    return done ? reply.status("OK") : reply.error(done.error());
  }
  std::vector<const Setting*> found;
  for (const auto& setting : known) {
    for (const auto pattern : args.subspan(2)) {
      if (kv::Glob(lower(pattern)).matches(setting.name)) {
        found.push_back(&setting);
        break;
      }
    }
  }
  reply.map(found.size());
  for (const auto* setting : found) {
    reply.bulk(setting->name);
    reply.bulk(setting->text);
  }
}

}  // namespace kvorum::node
