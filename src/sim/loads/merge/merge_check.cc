// MergeLoad: the checks after the faults, and in a restored cluster.
#include <fmt/format.h>

#include "sim/engine/errors.h"
#include "sim/loads/merge/merge_commands.h"
#include "sim/loads/merge/merge_load.h"

namespace kvorum::sim {
namespace {

constexpr Duration kCollectionTime = 2s;
// A former replica is closed only after its hints have expired.
constexpr std::int64_t kLongestAwaitedHintMs = 1'000;

}  // namespace

Observation* MergeLoad::observe(MergeHistory& key, const std::string& who,
                                const ElementValues& values) {
  const auto shown = key.writes_in(values);
  if (!shown) {
    cluster_.fail(Failure::kSafety, "a write counts once",
                  fmt::format("{} of {} is no sum of distinct writes", who, key.title()));
    return nullptr;
  }
  auto& observation = key.observations.emplace_back();
  observation.who = who;
  observation.at = cluster_.now();
  observation.shown = *shown;
  observation.hidden = key.hidden_by(*shown);
  return &observation;
}

Observation* MergeLoad::read_at_rest(Caller& caller, NodeId node, MergeHistory& key) {
  using enum dynamo::ValueType;
  const auto who =
      fmt::format("a read through {}node {}", &caller == &caller_ ? "" : "restored ", node.value());
  for (const auto type : {kString, kHash, kSet, kSortedSet}) {
    if (key.type != kNone && key.type != type) {
      continue;
    }
    auto args = read_command(key, type);
    args.insert(args.begin(), {"KV.AT", "one"});
    const auto reply = caller.insist({node, key.keyspace}, args);
    // A backup may be older than the keyspace.
    if (!reply.is_error() || has_code(reply, ErrorCode::kNoKeyspace)) {
      return observe(key, who, values_in(reply, type));
    }
    if (!has_code(reply, ErrorCode::kWrongType) || key.type != kNone || type == kSortedSet) {
      caller.cluster().fail(Failure::kSafety, "replies",
                            fmt::format("{} of {} was answered -{}", who, key.title(), reply.text));
      break;
    }
  }
  return nullptr;
}

void MergeLoad::check_histories() {
  for (auto& key : keys_) {
    if (const auto violation = key.check()) {
      return cluster_.fail(Failure::kSafety, violation->invariant, violation->why);
    }
  }
}

void MergeLoad::settle() {
  if (keys_.empty()) {
    return;
  }
  // A write that its client has given up may still be waiting for its session's writes.
  const Duration timeout = std::chrono::milliseconds(options_.request_timeout_ms);
  const bool collects = options_.hint_life_ms <= kLongestAwaitedHintMs;
  caller_.run_for(std::max<Duration>(timeout, collects ? kCollectionTime : Duration()));
}

// The reads also bring cold records into memory, where MergeReplicas sees them.
void MergeLoad::check() {
  if (!is_tracked()) {
    return;
  }
  for (std::size_t index = 0; index < keys_.size(); ++index) {
    auto& key = keys_[index];
    std::optional<WriteSet> first;
    for (const auto& [node, server] : cluster_.servers()) {
      auto* observation = server->in_service() ? read_at_rest(caller_, node, key) : nullptr;
      if (observation == nullptr) {
        continue;
      }
      observation->required.set();
      first = first.value_or(observation->shown);
      if (*first != observation->shown && !key.expires()) {
        cluster_.fail(
            Failure::kSafety, "replicas are equal",
            fmt::format("{} shows {} of {}, and another node shows {}", observation->who,
                        key.describe(observation->shown), key.title(), key.describe(*first)));
      }
    }
    replicas_.check_equal(index);
  }
  check_histories();
}

void MergeLoad::check_restored(Caller& caller, const BackupFile& file) {
  if (!is_tracked()) {
    return;
  }
  const NodeId node(static_cast<std::uint32_t>(caller.cluster().servers().size()));
  for (auto& key : keys_) {
    auto* observation = read_at_rest(caller, node, key);
    if (observation == nullptr) {
      return;
    }
    observation->guarantee = "a restore serves the backup";
    observation->at = file.end;
    for (std::size_t i = 0; has_guarantees_ && !file.has_warning && i < key.writes.size(); ++i) {
      observation->required[i] = key.writes[i].acknowledged < file.start;
    }
    ++counts_["merge keys restored"];
  }
  check_histories();
}

}  // namespace kvorum::sim
