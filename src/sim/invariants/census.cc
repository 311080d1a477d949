#include "sim/invariants/census.h"

#include <fmt/format.h>

#include <utility>

namespace kvorum::sim {
namespace {

constexpr int kAttemptsAtRest = 10;
constexpr int kMaxScanCalls = 10'000;

}  // namespace

void KeyCensus::add(Caller& caller, const Target& target) {
  size += caller.await(target, {"DBSIZE"}).integer;
  for (const auto& key : caller.await(target, {"KEYS", "*"}).elements) {
    listed.insert(key.text);
  }
  std::set<std::string> own;  // one scan may repeat a key
  std::string cursor = "0";
  for (int calls = 0; calls == 0 || (cursor != "0" && calls < kMaxScanCalls); ++calls) {
    const auto page = caller.await(target, {"SCAN", cursor, "COUNT", "20"});
    if (page.elements.size() != 2) {
      return;
    }
    cursor = page.elements[0].text;
    for (const auto& key : page.elements[1].elements) {
      own.insert(key.text);
    }
  }
  if (cursor == "0") {
    scanned.insert(own.begin(), own.end());
  }
}

bool KeyCensus::counts(std::size_t keys) const {
  return std::cmp_equal(size, keys) && listed.size() == keys && scanned == listed;
}

std::string KeyCensus::text() const {
  return fmt::format("DBSIZE {}, KEYS {} and SCAN {}", size, listed.size(), scanned.size());
}

std::string repeat_at_rest(Caller& caller, const std::function<std::string()>& attempt) {
  std::string complaint;
  for (int i = 0; i < kAttemptsAtRest && caller.cluster().failure() == Failure::kNone; ++i) {
    complaint = attempt();
    if (complaint.empty()) {
      break;
    }
    caller.run_for(kPauseAtRest);
  }
  return complaint;
}

void require_at_rest(Caller& caller, const char* invariant,
                     const std::function<std::string()>& attempt) {
  if (const auto why = repeat_at_rest(caller, attempt); !why.empty()) {
    caller.cluster().fail(Failure::kSafety, invariant, why);
  }
}

}  // namespace kvorum::sim
