#include "node/base/cluster/healing_setting.h"

#include <utility>

#include "base/units.h"
#include "node/base/version.h"

namespace kvorum::node {
namespace {

constexpr ByteView kHealingSettingName = "replace-replicas-after";
constexpr Duration kNewClusterHealingLimit = 600s;
constexpr Duration kMinHealingLimit = 1s;

// A unit is required, because a bare 10 could be meant as minutes.
Result<Duration> parse_healing_limit(ByteView text) {
  auto limit = text == "0" ? Duration() : parse_duration(text, {.resolution = 1ms});
  if (!limit || (*limit != Duration() && *limit < kMinHealingLimit)) {
    return fail(ErrorCode::kGeneric,
                "argument must be 0, or a duration of at least {} with a unit, such as 10m",
                format_duration(kMinHealingLimit));
  }
  return limit;
}

}  // namespace

std::string format_healing_limit(Duration limit) {
  if (limit == Duration()) {
    return "0";
  }
  return limit % 60s == Duration() ? std::to_string(limit / 60s) + "m" : format_duration(limit);
}

Settings::Definition healing_setting(std::function<void(Duration)> apply) {
  const auto normalize = [](ByteView text) -> Result<Bytes> {
    return parse_healing_limit(text).transform(format_healing_limit);
  };
  return {kHealingSettingName, Settings::Scope::kCluster, "0", normalize,
          [apply = std::move(apply)](ByteView text) {
            apply(parse_healing_limit(text).value_or(Duration()));
          }};
}

Bytes settings_of_new_cluster() {
  return Settings::encode(
      1, {{Bytes(kHealingSettingName), format_healing_limit(kNewClusterHealingLimit)}});
}

}  // namespace kvorum::node
