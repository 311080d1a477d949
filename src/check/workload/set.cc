// The last read of a set contains every element that was known to be in the set before it began.
// Earlier reads may be stale.
#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <map>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "check/workload/invariants.h"

namespace kvorum::check::workload {
namespace {

constexpr std::uint32_t kNoOperation = std::numeric_limits<std::uint32_t>::max();

// Each with its comma, as in an append.
std::vector<std::string_view> elements_in(std::string_view text) {
  std::vector<std::string_view> elements;
  while (!text.empty()) {
    elements.push_back(text.substr(0, std::min(text.find(','), text.size() - 1) + 1));
    text.remove_prefix(elements.back().size());
  }
  return elements;
}

class SetCheck {
 public:
  SetCheck(const History& history, const std::vector<std::uint32_t>& operations, bool every_read)
      : history_(history), every_read_(every_read) {
    for (const auto text : elements_in(history.texts[history.initial_of(op(operations[0]).key)])) {
      constexpr auto kAlways = std::numeric_limits<std::int64_t>::min();
      elements_[text] = {.begun_ns = kAlways, .known_ns = kAlways};
    }
    for (const auto i : operations) {
      if (!op(i).is_write()) {
        reads_.push_back(i);
        continue;
      }
      auto& element = elements_[history.texts[op(i).value]];
      element.begun_ns = std::min(element.begun_ns, op(i).start_ns);
      element.may_be_lost = op(i).quorum.lost_ns != kNever;
      know(element, i);
    }
    std::ranges::stable_sort(reads_, {}, [this](auto i) { return op(i).start_ns; });
    if (!every_read && !reads_.empty()) {
      reads_ = {reads_.back()};
    }
  }

  Verdict run(const Budget& budget) {
    if (reads_.empty()) {
      return unproven("unsupported", "nothing to check: a set was never read");
    }
    for (const auto read : reads_) {
      if (const char* reason = budget.spent(0)) {
        return unproven(reason, "some reads were not checked");
      }
      if (auto verdict = check_read(read); verdict.answer != Answer::kOk) {
        return verdict;
      }
    }
    return check_last_read();
  }

  // After run(): the elements that a read missed although they were known before it began.
  std::size_t stale() const {
    return static_cast<std::size_t>(std::ranges::count_if(elements_, [this](const auto& item) {
      const auto later = std::ranges::upper_bound(reads_, item.second.known_ns, {},
                                                  [this](auto i) { return op(i).start_ns; });
      return item.second.later_reads < reads_.end() - later;
    }));
  }
  std::size_t present() const {
    return elements_in(history_.texts[op(reads_.back()).value]).size();
  }

 private:
  struct Element {
    std::int64_t begun_ns = kNever;  // when its first add began
    std::int64_t known_ns = kNever;  // when an add or a read first showed that it is in the set
    std::uint32_t known_by = kNoOperation;
    std::uint32_t last_read = kNoOperation;  // that contains it
    std::int64_t later_reads = 0;            // that contain it, and began after `known_ns`
    bool may_be_lost = false;                // its replicas crashed before they had to store it
  };

  const Operation& op(std::uint32_t i) const { return history_.operations[i]; }
  static std::string named(std::string_view text) { return shown(text.substr(0, text.size() - 1)); }

  void know(Element& element, std::uint32_t i) const {
    if (!element.may_be_lost && op(i).end_ns < element.known_ns) {
      element.known_ns = op(i).end_ns;
      element.known_by = i;
    }
  }

  Verdict check_read(std::uint32_t read) {
    for (const auto text : elements_in(history_.texts[op(read).value])) {
      auto& element = elements_[text];
      const bool added = element.begun_ns <= op(read).end_ns;
      if (!added || (every_read_ && element.last_read == read)) {
        return violated(fmt::format("{} contains {}{}", describe(history_, op(read)), named(text),
                                    added ? " twice" : ", which nobody had added"),
                        {read});
      }
      element.last_read = read;
      element.later_reads += element.known_ns < op(read).start_ns ? 1 : 0;
      know(element, read);
    }
    return {};
  }

  Verdict check_last_read() const {
    const auto last = reads_.back();
    std::size_t known = 0;
    std::vector<std::pair<std::int64_t, std::string_view>> lost;
    for (const auto& [text, element] : elements_) {
      if (element.known_ns < op(last).start_ns) {
        ++known;
        if (element.last_read != last) {
          lost.emplace_back(element.known_ns, text);
        }
      }
    }
    const auto is_acknowledged = [this](const auto& item) {
      return item.second.known_by != kNoOperation && op(item.second.known_by).is_write();
    };
    if (known == 0 && std::ranges::any_of(elements_, is_acknowledged)) {
      return unproven("unsupported", "nothing to check: a set was not read after any of its adds");
    }
    if (lost.empty()) {
      return {};
    }
    const auto text = std::ranges::min_element(lost)->second;
    const auto by = elements_.at(text).known_by;
    auto verdict = violated(
        fmt::format("{} of {} elements are lost: the last read, {}, lacks {}, although {}",
                    lost.size(), known, describe(history_, op(last)), named(text),
                    by == kNoOperation ? "the set began with it"
                                       : describe(history_, op(by)) + " had ended before it began"),
        {last, by == kNoOperation ? last : by});
    if (by != kNoOperation) {
      verdict.edges.push_back({by, last, "real time"});
    }
    return verdict;
  }

  const History& history_;
  bool every_read_;
  std::vector<std::uint32_t> reads_;  // by start time
  std::unordered_map<std::string_view, Element> elements_;
};

}  // namespace

Verdict check_set(const History& history, bool every_read, const Budget& budget) {
  std::map<Text, std::vector<std::uint32_t>> sets;
  for (std::uint32_t i = 0; i < history.operations.size(); ++i) {
    if (history.operations[i].may_write() || history.operations[i].observes()) {
      sets[history.operations[i].key].push_back(i);
    }
  }
  Verdict result;
  std::size_t present = 0;
  std::size_t stale = 0;
  for (const auto& [key, operations] : sets) {
    SetCheck set(history, operations, every_read);
    auto verdict = set.run(budget);
    if (verdict.answer == Answer::kViolation) {
      return verdict;
    }
    if (verdict.answer == Answer::kUnknown) {
      result = std::move(verdict);
      continue;
    }
    present += set.present();
    stale += set.stale();
  }
  if (result.answer == Answer::kUnknown) {
    return result;
  }
  return holds(fmt::format("elements: {}, none lost{}", present,
                           every_read ? fmt::format(", {} stale in some read", stale) : ""));
}

}  // namespace kvorum::check::workload
