#include "node/base/cluster/bootstrap_settings.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "base/codec.h"
#include "model/levels/level_table.h"
#include "model/main_words.h"
#include "node/base/cluster/stored_settings.h"

namespace kvorum::node {
namespace {

constexpr ByteView kBootstrapSettingsRecord = "bootstrap-settings";

struct SettingDifference {
  std::string present;
  std::string command = {};  // that removes it; empty: there is none
};

std::optional<SettingDifference> compare_level(const std::string& word, const Keyspace& main,
                                               const SettingValues& settings) {
  const auto level = parse_main_level(word);
  const auto wanted = describe_main({.level = word}, main.n);
  if (!level || !wanted || wanted->core != main.core || wanted->causal != main.causal) {
    return SettingDifference{!main.leaderless() ? "an ordered level"
                             : main.causal      ? "level = causal"
                                                : "a leaderless level without causality"};
  }
  const auto w = settings.contains("w") ? main.w : wanted->w;
  const auto r = settings.contains("r") ? main.r : wanted->r;
  if (!main.leaderless() || (main.level ? *main.level == *level : w == main.w && r == main.r)) {
    return std::nullopt;
  }
  return SettingDifference{
      main.level ? fmt::format("level = {}", to_string(*main.level))
                 : fmt::format("w = {} and r = {}", main.w, main.r),
      fmt::format("KV.KEYSPACE ALTER main {}w={} r={}", main.causal ? "" : "level=default ", w, r)};
}

std::optional<SettingDifference> compare_setting(const std::string& name, const std::string& value,
                                                 const KeyspaceTable& table,
                                                 const SettingValues& settings) {
  const auto& main = *table.find(KeyspaceId(0));
  if (name == "level") {
    return compare_level(value, main, settings);
  }
  const auto databases = std::ranges::count_if(table.keyspaces, &Keyspace::is_database);
  const SettingValues present{{"databases", std::to_string(databases)},
                              {"partitions", std::to_string(main.partitions)},
                              {"n", std::to_string(std::max(main.n, main.placement.wanted_n))},
                              {"w", std::to_string(main.w)},
                              {"r", std::to_string(main.r)},
                              {"conflict", std::string(to_string(main.conflict))},
                              {"conditions", conditions_word(main)},
                              {"durability", durability_word(main)}};
  if (present.at(name) == value) {
    return std::nullopt;
  }
  SettingDifference difference{fmt::format("{} = {}", name, present.at(name))};
  if (name == "databases") {
    difference.command = "KV.KEYSPACE CREATE or DROP for each database";
  } else if (main.leaderless() && name != "partitions" && name != "n" && name != "conflict") {
    difference.command = fmt::format("KV.KEYSPACE ALTER main {}={}", name, value);
  }
  return difference;
}

SettingValues decode_bootstrap_settings(ByteView record) {
  SettingValues settings;
  for (Reader reader(record); reader.ok() && !reader.done();) {
    const std::string name(reader.bytes());
    settings[name] = reader.bytes();
  }
  return settings;
}

}  // namespace

Result<SettingValues> read_bootstrap_settings(const store::Store& store) {
  return store.record(kBootstrapSettingsRecord).transform([](const auto& stored) {
    return stored ? decode_bootstrap_settings(*stored) : SettingValues();
  });
}

Result<void> BootstrapSettings::open(const store::Store& store) {
  const auto stored = store.record(kBootstrapSettingsRecord);
  if (!stored) {
    return std::unexpected(stored.error());
  }
  const auto& settings = runtime_.options().bootstrap_settings;
  if (!*stored) {
    accepted_ = settings;
    is_due_ = true;
    return {};
  }
  accepted_ = decode_bootstrap_settings(**stored);
  std::ranges::set_difference(settings, accepted_, std::inserter(changed_, changed_.end()));
  return metadata_.is_formed() ? check(false) : Result<void>();
}

void BootstrapSettings::compare() {
  if (!metadata_.is_formed() || !meta_.catch_up()) {
    return;
  }
  if (const auto checked = check(true); !checked) {
    runtime_.stop(checked.error().detail);
  }
}

Result<void> BootstrapSettings::check(bool has_caught_up) {
  for (const auto& [name, value] : SettingValues(changed_)) {
    const auto difference =
        compare_setting(name, value, metadata_.keyspaces(), runtime_.options().bootstrap_settings);
    if (!difference) {
      accepted_[name] = value;
      changed_.erase(name);
      is_due_ = true;
    } else if (has_caught_up || difference->command.empty()) {
      return fail(ErrorCode::kConfig,
                  "the configuration has {} = {}, but the cluster has {}, and reads this setting "
                  "only at its bootstrap. Undo the change{}",
                  name, value, difference->present,
                  difference->command.empty() ? ", or create a new cluster with other directories"
                                              : ", and run " + difference->command + " first");
    }
  }
  return {};
}

void BootstrapSettings::persist(store::Batch& batch) {
  if (!std::exchange(is_due_, false)) {
    return;
  }
  Bytes record;
  for (const auto& [name, value] : accepted_) {
    put_bytes(record, name);
    put_bytes(record, value);
  }
  batch.operations.emplace_back(store::PutRecord{Bytes(kBootstrapSettingsRecord), record});
}

}  // namespace kvorum::node
