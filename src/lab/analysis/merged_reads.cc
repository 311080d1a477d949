#include "lab/analysis/merged_reads.h"

#include <algorithm>
#include <map>
#include <set>
#include <span>
#include <string_view>

#include "base/parse.h"

namespace kvorum::lab {
namespace {

using Additions = std::span<const check::Operation* const>;  // by end time

ReadAge missed_adds(const check::History& history, const check::Operation& read, Additions adds) {
  std::set<std::string_view> members;
  for (std::string_view rest = history.texts[read.value]; !rest.empty();) {
    const auto member = rest.substr(0, std::min(rest.find(','), rest.size() - 1) + 1);
    members.insert(member);
    rest.remove_prefix(member.size());
  }
  ReadAge age{.source = Source::kMerged};
  for (const auto* add : adds) {
    if (!members.contains(history.texts[add->value]) && age.newer++ == 0) {
      age.outdated_ns = read.start_ns - add->end_ns;
    }
  }
  return age;
}

// A sum does not say which increments it lacks, so this assumes the latest ones. `sums` has the sum
// up to each increment.
ReadAge missed_increments(const check::History& history, const check::Operation& read,
                          Additions increments, std::span<const double> sums) {
  const auto number = [&history](check::Text text) {
    return static_cast<double>(parse_number<std::int64_t>(history.texts[text]).value_or(0));
  };
  const auto seen = static_cast<std::size_t>(
      std::ranges::upper_bound(sums, number(read.value) - number(history.initial_of(read.key))) -
      sums.begin());
  ReadAge age{.source = Source::kMerged};
  if (seen < increments.size()) {
    age.newer = increments.size() - seen;
    age.outdated_ns = read.start_ns - increments[seen]->end_ns;
  }
  return age;
}

struct GrowingKey {
  bool only_grows = true;
  std::vector<const check::Operation*> acknowledged;
  std::vector<double> sums;
};

}  // namespace

void set_merged_ages(const check::History& history, std::vector<std::optional<ReadAge>>& ages) {
  std::map<check::Text, GrowingKey> keys;
  for (const auto& op : history.operations) {
    if (op.may_write()) {
      auto& key = keys[op.key];
      key.only_grows = key.only_grows && op.is_merged_addition() && op.by > 0;
      if (op.ended == Ended::kOk) {
        key.acknowledged.push_back(&op);
      }
    }
  }
  std::erase_if(keys, [](const auto& key) { return !key.second.only_grows; });
  for (auto& [name, key] : keys) {
    std::ranges::stable_sort(key.acknowledged, {}, &check::Operation::end_ns);
    for (const auto* op : key.acknowledged) {
      key.sums.push_back((key.sums.empty() ? 0 : key.sums.back()) + static_cast<double>(op->by));
    }
  }
  for (std::size_t i = 0; i < ages.size(); ++i) {
    const auto& read = history.operations[i];
    const auto key = keys.find(read.key);
    if (!ages[i] || key == keys.end()) {
      continue;
    }
    const auto& all = key->second.acknowledged;
    const Additions before(
        all.begin(), std::ranges::lower_bound(all, read.start_ns, {}, &check::Operation::end_ns));
    ages[i] = !before.empty() && before.front()->op == HistoryOp::kAppend
                  ? missed_adds(history, read, before)
                  : missed_increments(history, read, before, key->second.sums);
  }
}

}  // namespace kvorum::lab
