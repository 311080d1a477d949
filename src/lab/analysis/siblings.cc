#include "lab/analysis/siblings.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <utility>

namespace kvorum::lab {
namespace {

constexpr std::string_view kSiblingSeparator = " | ";

std::vector<std::string> split_siblings(std::string_view joined) {
  std::vector<std::string> values;
  for (auto end = joined.find(kSiblingSeparator); end != std::string_view::npos;
       end = joined.find(kSiblingSeparator)) {
    values.emplace_back(joined.substr(0, end));
    joined.remove_prefix(end + kSiblingSeparator.size());
  }
  values.emplace_back(joined);
  return values;
}

// When the last write of this value began; -1 for an initial value.
std::optional<std::int64_t> written_at(const RunRecord& record, const std::string& key,
                                       const std::string& value) {
  std::optional<std::int64_t> at;
  for (const auto& [initial_key, initial_value] : record.scenario.initial) {
    at = initial_key == key && initial_value == value ? -1 : at;
  }
  for (const auto& write : record.history) {
    if (write.op == HistoryOp::kPut && write.key == key && write.value == value) {
      at = std::max(at.value_or(-1), write.start_ns);
    }
  }
  return at;
}

}  // namespace

std::string join_siblings(std::vector<std::string> values) {
  std::ranges::sort(values);
  return fmt::format("{}", fmt::join(values, kSiblingSeparator));
}

std::string sort_siblings(const std::string& joined) {
  return join_siblings(split_siblings(joined));
}

std::optional<std::string> last_sibling(const RunRecord& record, const HistoryRecord& read) {
  if (record.scenario.conflict != "siblings" || read.op != HistoryOp::kGet || !read.value ||
      read.value->find(kSiblingSeparator) == std::string::npos ||
      written_at(record, read.key, *read.value)) {
    return std::nullopt;
  }
  std::pair<std::int64_t, std::string> last{-1, {}};
  for (const auto& value : split_siblings(*read.value)) {
    const auto at = written_at(record, read.key, value);
    if (!at) {
      return std::nullopt;
    }
    last = std::max(last, {*at, value});
  }
  return last.second;
}

}  // namespace kvorum::lab
