#include "node/base/cluster/bootstrap_settings.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "base/codec.h"
#include "base/mutant.h"
#include "model/cluster/meta.h"
#include "model/levels/level_table.h"
#include "model/main_words.h"
#include "node/base/cluster/stored_settings.h"
#include "raft/raft.h"

namespace kvorum::node {
namespace {

constexpr ByteView kBootstrapSettingsRecord = "bootstrap-settings";
constexpr const char* kValueLimitSetting = "max_value_bytes";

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

Error refuse_changed_setting(const std::string& name, const std::string& value,
                             const std::string& present, const std::string& command) {
  return {ErrorCode::kConfig,
          fmt::format("the configuration has {} = {}, but the cluster has {}, and reads this "
                      "setting only at its bootstrap. Undo the change{}",
                      name, value, present,
                      command.empty() ? ", or create a new cluster with other directories"
                                      : ", and run " + command + " first")};
}

Result<void> BootstrapSettings::open(const store::Store& store) {
  const auto stored = store.record(kBootstrapSettingsRecord);
  if (!stored) {
    return std::unexpected(stored.error());
  }
  const auto& settings = runtime_.options().bootstrap_settings;
  accepted_ = *stored ? decode_bootstrap_settings(**stored) : settings;
  std::ranges::set_difference(settings, accepted_, std::inserter(changed_, changed_.end()));
  is_due_ = !*stored;
  knows_value_limit_ = accepted_.contains(kValueLimitSetting);
  return check_value_limit().and_then(
      [this] { return metadata_.is_formed() ? check(false) : Result<void>(); });
}

Result<void> BootstrapSettings::check_value_limit() const {
  const auto value = std::to_string(runtime_.options().kv.max_value_bytes);
  const auto stored = accepted_.find(kValueLimitSetting);
  if (stored == accepted_.end() || stored->second == value || KVORUM_MUTANT(kChangedValueLimit)) {
    return {};
  }
  auto error = refuse_changed_setting(kValueLimitSetting, value,
                                      fmt::format("{} = {}", kValueLimitSetting, stored->second));
  error.detail += ". CONFIG SET proto-max-bulk-len raises the limit of a running cluster";
  return std::unexpected(std::move(error));
}

// Only nodes with equal limits link, so a node that knows a leader has the cluster's limit. Until
// then, a wrong one can be corrected.
void BootstrapSettings::learn_value_limit() {
  if (meta_.raft().leader()) {
    accepted_[kValueLimitSetting] = std::to_string(runtime_.options().kv.max_value_bytes);
    knows_value_limit_ = is_due_ = true;
  }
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
      return std::unexpected(
          refuse_changed_setting(name, value, difference->present, difference->command));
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
