#include "lab/analysis/conflict_losses.h"

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

namespace kvorum::lab {
namespace {

// An entry is a flat list of names and values.
constexpr std::size_t kLossKeyAt = 1;
constexpr std::size_t kLossValueAt = 3;
constexpr std::size_t kLossVersionAt = 5;

}  // namespace

std::size_t count_conflict_losses(const std::vector<HistoryRecord>& history,
                                  const std::vector<wire::Reply>& lists) {
  // By key and value, which is empty for a delete.
  std::map<std::pair<std::string, std::optional<std::string>>, std::set<std::string>> versions;
  for (const auto& list : lists) {
    for (const auto& entry : list.elements) {
      const auto& fields = entry.elements;
      if (fields.size() > kLossVersionAt) {
        const auto& lost = fields[kLossValueAt];
        versions[{fields[kLossKeyAt].text, lost.is_nil() ? std::nullopt : std::optional(lost.text)}]
            .insert(fields[kLossVersionAt].text);
      }
    }
  }
  std::size_t losses = 0;
  for (const auto& write : history) {
    if (write.op == HistoryOp::kGet || write.ended != Ended::kOk) {
      continue;
    }
    if (const auto lost = versions.find({write.key, write.value});
        lost != versions.end() && !lost->second.empty()) {
      lost->second.erase(lost->second.begin());
      ++losses;
    }
  }
  return losses;
}

}  // namespace kvorum::lab
