#include "importer/target/target_info.h"

#include <algorithm>
#include <optional>
#include <thread>
#include <utility>

#include "base/parse.h"
#include "commands/commands.h"
#include "health/decode.h"
#include "health/field_decoder.h"
#include "model/command.h"
#include "model/keyspaces/keyspace.h"
#include "node/base/cluster/keyspace_change.h"
#include "node/replication/leaderless/merge_interpreter.h"

namespace kvorum::app::importer {
namespace {

constexpr std::uint64_t kLongestRedisString = std::uint64_t{512} << 20;

// Returns its cluster version.
Result<std::uint32_t> check_target(Target& target) {
  const auto reply = target.call({"KV.STATUS"});
  if (!target.status()) {
    return std::unexpected(target.status().error());
  }
  const std::uint32_t version = reply ? status::decode_status(reply->text).node.cluster_version : 0;
  if (version < kOldestVersion) {
    return fail(
        ErrorCode::kConfig,
        "the target must be a running kvorum cluster whose nodes all have version 0.9.0 or later");
  }
  return version;
}

struct EvictionRecord {
  std::string keyspace;
  std::uint64_t evicted_keys = 0;

  static void each_field(auto& self, const auto& field) {
    field("keyspace", self.keyspace);
    field("evicted_keys", self.evicted_keys);
  }
};

EvictedKeys evicted_keys(Target& target, const TargetInfo& info) {
  if (!info.placed.empty()) {
    std::this_thread::sleep_for(kReportDelay);
  }
  EvictedKeys evicted;
  if (const auto reply = target.call({"INFO", "limits"})) {
    for (const auto& record :
         status::decode_records<EvictionRecord>(reply->text, status::kLimitRecord)) {
      evicted[record.keyspace] = record.evicted_keys;
    }
  }
  return evicted;
}

using Destinations = std::map<std::uint64_t, std::string>;

bool names_keyspace(ByteView text, std::uint64_t number, ByteView name) {
  return text == name || parse_number<std::uint64_t>(text) == number;
}

// A numbered database need not exist yet.
Result<void> add_mapping(TargetInfo& info, std::uint64_t from, const std::string& to) {
  for (const auto& [number, name] : info.keyspaces) {
    if (names_keyspace(to, number, name)) {
      return info.databases.contains(number)
                 ? info.mapping.add(from, number)
                 : fail(ErrorCode::kConfig,
                        "--map-db: the keyspace {} is leaderless without conflict=merge", name);
    }
  }
  for (std::uint32_t number = 0; number < kMostDatabases; ++number) {
    if (names_keyspace(to, number, database_name(number))) {
      return info.mapping.add(from, number);
    }
  }
  return fail(ErrorCode::kConfig,
              "the target has no keyspace {}; create it with KV.KEYSPACE CREATE, or name another "
              "keyspace or a database from 0 to {} with --map-db",
              to, kMostDatabases - 1);
}

// Fills in only the databases.
Result<TargetInfo> list_databases(Target& target, const Destinations& destinations,
                                  bool any_leaderless) {
  const auto names = target.call({"KV.KEYSPACE", "LIST"});
  if (!names) {
    return std::unexpected(names.error());
  }
  if (const auto server = target.call({"INFO", "server"});
      server && server->text.find("redis_mode:cluster") != std::string::npos) {
    return fail(ErrorCode::kConfig, "the target is a Cluster port; use the data port of a node");
  }
  TargetInfo info;
  std::optional<std::uint64_t> ordered;
  for (const auto& name : names->elements) {
    target.send({"KV.KEYSPACE", "DESCRIBE", name.text}, [&](const wire::Reply& reply) {
      const auto number = static_cast<std::uint32_t>(field_of(reply, "id").integer);
      const auto is_destination = [&](const auto& pair) {
        return names_keyspace(pair.second, number, name.text);
      };
      if (reply.is_error()) {  // it has just been dropped
        return;
      }
      info.keyspaces[number] = name.text;
      if (field_of(reply, "importing").text == "yes") {
        info.importing.insert(number);
      }
      if (field_of(reply, "replicas").integer != 0) {
        info.placed.insert(number);
      }
      if (name.text != database_name(number) &&
          std::ranges::none_of(destinations, is_destination)) {
        return;
      }
      if (field_of(reply, "core").text == "ordered") {
        info.databases.insert(number);
        ordered = number;
      } else if (const bool merges = field_of(reply, "conflict").text == "merge";
                 merges || (any_leaderless && std::ranges::any_of(destinations, is_destination))) {
        info.databases.insert(number);
        info.merging.insert(number);
        if (!merges) {
          info.strings_only.insert(number);
        }
      }
    });
  }
  auto listed = target.drain();
  for (const auto& pair : destinations) {
    listed = listed.and_then([&] { return add_mapping(info, pair.first, pair.second); });
  }
  // No database of the source is copied to a number that is only mapped away.
  std::erase_if(info.databases, [&](std::uint64_t number) {
    return destinations.contains(number) &&
           std::ranges::none_of(destinations, [&](const auto& pair) {
             return names_keyspace(pair.second, number, info.keyspaces.at(number));
           });
  });
  return listed.transform([&] {
    target.set_databases(info.merging, ordered);
    return std::move(info);
  });
}

// Empty if a keyspace with conflict=merge can hold the value.
std::string unmergeable_part(const rdb::ValueInfo& value) {
  using Limits = node::MergeInterpreter;
  if (value.kind == rdb::Kind::kList || value.kind == rdb::Kind::kStream) {
    return value.kind == rdb::Kind::kList ? "a list" : "a stream";
  }
  if (value.has_field_ttls) {
    return "a hash with field TTLs";
  }
  if (value.elements > Limits::kMaxElements) {
    return fmt::format("a key with more than {} elements", Limits::kMaxElements);
  }
  if (value.bytes > Limits::kMaxBytes) {
    return fmt::format("a key with more than {} bytes", Limits::kMaxBytes);
  }
  return {};
}

std::unexpected<Error> not_empty(const std::string& what, ByteView remedy) {
  return fail(ErrorCode::kConfig, "the target is not empty: {}; {}", what, remedy);
}

}  // namespace

void TargetInfo::restrict_to(std::uint64_t source_database) {
  mapping.restrict_to(source_database);
  const auto destination = mapping.target_of(source_database);
  std::erase_if(databases, [&](std::uint64_t number) { return destination != number; });
}

Result<void> TargetInfo::check_databases(const std::set<std::uint64_t>& numbers,
                                         bool may_create) const {
  for (const auto number : numbers) {
    if (databases.contains(number)) {
      continue;
    }
    if (number >= kMostDatabases) {
      return fail(ErrorCode::kConfig,
                  "the source uses database {0}, and kvorum has only 0 to {1}; choose another "
                  "database or a keyspace with --map-db {0}=NAME",
                  number, kMostDatabases - 1);
    }
    if (const auto other = keyspaces.find(number); other != keyspaces.end()) {
      return fail(ErrorCode::kConfig,
                  "the source uses database {0}, and the target has no ordered database {0}, nor "
                  "one with conflict=merge; choose another with --map-db {0}=NUMBER{1}",
                  number,
                  number == 0 ? ""
                              : fmt::format(", or free the number with KV.KEYSPACE DROP {}, which "
                                            "deletes that keyspace's data",
                                            other->second));
    }
    if (!may_create) {
      return fail(ErrorCode::kConfig, "the source uses database {}, which the target lacks",
                  number);
    }
  }
  return {};
}

Result<void> create_databases(Target& target, TargetInfo& info,
                              const std::set<std::uint64_t>& numbers, Console& console) {
  auto created = info.check_databases(numbers, true);
  for (const auto number : numbers) {
    if (created && !info.databases.contains(number)) {
      const auto name = database_name(static_cast<std::uint32_t>(number));
      created = target.call({"KV.KEYSPACE", "CREATE", name}).transform([&](const wire::Reply&) {
        info.databases.insert(number);
        info.keyspaces[number] = name;
        console.print(fmt::format("Created database {} in the target", number));
      });
    }
  }
  return created;
}

std::string TargetInfo::obstacle(const rdb::Key& key) const {
  if (key.info.kind == rdb::Kind::kForeign) {
    return "kvorum does not support " + key.info.unsupported;
  }
  if (const auto limit = node::Limits().key_bytes; key.name.size() > limit) {
    return fmt::format("the key has {} bytes, and the limit is {}", key.name.size(), limit);
  }
  if (key.info.kind != rdb::Kind::kString && strings_only.contains(key.database)) {
    return "a leaderless keyspace without conflict=merge holds only strings";
  }
  const bool merges = merging.contains(key.database);
  if (const auto part = merges ? unmergeable_part(key.info) : ""; !part.empty()) {
    return fmt::format("it is {}, which a keyspace with conflict=merge cannot hold", part);
  }
  if (key.info.longest >
      (key.info.kind == rdb::Kind::kString && !merges ? max_string_bytes : max_value_bytes)) {
    return fmt::format("it has a string of {} bytes, and proto-max-bulk-len is {}",
                       key.info.longest, max_value_bytes);
  }
  return {};
}

std::uint64_t count_evictions(Target& target, const TargetInfo& info,
                              const std::set<std::uint64_t>& databases) {
  const auto in_databases = [&](const EvictedKeys& evicted) {
    std::uint64_t sum = 0;
    for (const auto& [number, name] : info.keyspaces) {
      if (databases.contains(number) && evicted.contains(name)) {
        sum += evicted.at(name);
      }
    }
    return sum;
  };
  const auto before = in_databases(info.evicted_keys);
  return std::max(in_databases(evicted_keys(target, info)), before) - before;
}

Result<TargetInfo> inspect_target(Target& target, const Destinations& destinations,
                                  bool any_leaderless) {
  constexpr ByteView kLimit = "proto-max-bulk-len";
  const auto version = check_target(target);
  return version
      .and_then([&](std::uint32_t) { return list_databases(target, destinations, any_leaderless); })
      .and_then([&](TargetInfo info) {
        info.supports_marks = *version >= node::kImportMarksSince.number();
        return target.call({"CONFIG", "GET", kLimit}).transform([&](const wire::Reply& reply) {
          info.max_value_bytes =
              parse_number<std::uint64_t>(field_of(reply, kLimit).text).value_or(0);
          info.max_string_bytes = std::max(info.max_value_bytes, kLongestRedisString);
          info.evicted_keys = evicted_keys(target, info);
          return std::move(info);
        });
      });
}

Result<std::uint64_t> read_command_memory(Target& target) {
  constexpr ByteView kSetting = "command_memory_bytes";
  return target.call({"CONFIG", "GET", kSetting}).transform([&](const wire::Reply& reply) {
    return parse_number<std::uint64_t>(field_of(reply, kSetting).text).value_or(0);
  });
}

Result<void> check_empty(Target& target, const Scope& scope, ByteView remedy) {
  for (const auto database : scope.databases) {
    target.select(database);
    const auto size = target.count_keys();
    if (!size) {
      return std::unexpected(size.error());
    }
    if (*size > 0) {
      return not_empty(fmt::format("database {} has {}", database, counted(*size, "key")), remedy);
    }
  }
  if (!scope.functions || !target.select_for_functions()) {
    return {};
  }
  return target.call({"FUNCTION", "LIST"}).and_then([remedy](const wire::Reply& libraries) {
    return libraries.elements.empty() ? Result<void>() : not_empty("it has functions", remedy);
  });
}

Result<void> make_empty(Target& target, const Scope& scope, const Slots& slots) {
  Result<void> emptied;
  if (slots.all()) {
    for (const auto database : scope.databases) {
      target.select(database);
      emptied =
          emptied.and_then([&] { return target.call({"FLUSHDB"}).transform([](const auto&) {}); });
    }
  } else {
    emptied = delete_keys(target, scope.databases,
                          [&slots](std::uint64_t, ByteView key) { return has_key(slots, key); });
  }
  return emptied && scope.functions && target.select_for_functions()
             ? target.call({"FUNCTION", "FLUSH"}).transform([](const auto&) {})
             : emptied;
}

Result<void> delete_keys(Target& target, const std::set<std::uint64_t>& databases,
                         const std::function<bool(std::uint64_t database, ByteView key)>& matches) {
  Result<void> deleted;
  const auto on_reply = [&deleted](const wire::Reply& reply) {
    if (reply.is_error() && !is_feed_refusal(reply)) {
      deleted = fail(ErrorCode::kIo, "the target refused DEL: {}", reply.text);
    }
  };
  for (const auto database : databases) {
    target.select(database);
    Bytes cursor = "0";
    do {
      const auto page = target.call({"SCAN", cursor, "COUNT", "4096"});
      if (!page) {
        return std::unexpected(page.error());
      }
      cursor = page->elements.at(0).text;
      for (const auto& key : page->elements.at(1).elements) {
        if (matches(database, key.text)) {
          target.send({"DEL", key.text}, on_reply);
        }
      }
    } while (cursor != "0");
  }
  return target.drain().and_then([&deleted] { return deleted; });
}

}  // namespace kvorum::app::importer
