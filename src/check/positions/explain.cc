#include "check/positions/explain.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include "text/counts.h"

namespace kvorum::check::positions {
namespace {

std::string why_nothing_was_compared(const History& history, const Findings& findings) {
  constexpr std::size_t kMaxLevels = 4;
  const auto& total = findings.total;
  auto merged =
      fmt::format("{} with conflict=merge, which has no positions to compare at any level",
                  counted(total.merged, "request"));
  if (total.checked == 0) {
    return merged;
  }
  std::set<std::string> levels;
  for (std::uint32_t i = 0; i < history.groups.size() && levels.size() < kMaxLevels; ++i) {
    if (findings.groups[i].checked > 0) {
      levels.insert(to_string(history.groups[i].level));
    }
  }
  return fmt::format(
      "{} checked, but none could be compared: no rule of its level ({}) required it to see an "
      "earlier one{}",
      counted(total.checked, "request"), fmt::join(levels, "; "),
      total.merged > 0 ? "; " + merged : "");
}

std::string sampled_keys(std::uint64_t one_in) {
  return one_in <= 1 ? "all keys" : fmt::format("1 in {} keys", one_in);
}

}  // namespace

std::string summary(const History& history, const Findings& findings) {
  const auto& total = findings.total;
  if (total.requests() == 0) {
    return "no request that can be checked was recorded";
  }
  auto text = findings.answer == Answer::kUnknown
                  ? why_nothing_was_compared(history, findings)
                  : fmt::format("{} in {}, of {} checked",
                                total.violations == 0 ? "no violation"
                                                      : counted(total.violations, "violation"),
                                counted(total.compared, "compared request"), total.checked);
  const auto& losses = findings.losses;
  for (const auto& [count, what] :
       {std::pair(total.stale, "stale read"),
        std::pair(losses.permitted - losses.permitted_misses + losses.forbidden, "lost write"),
        std::pair(losses.suspected, "possibly lost write")}) {
    text += count > 0 ? "; " + counted(count, what) : "";
  }
  if (losses.permitted_misses > 0) {
    text += fmt::format("; {}, unless a deletion was not recorded",
                        counted(losses.permitted_misses, "lost write"));
  }
  return text;
}

std::vector<std::string> describe_losses(const Losses& losses) {
  std::vector<std::string> lines;
  const auto add = [&lines](std::string_view label, std::uint64_t count, std::string_view why) {
    if (count > 0) {
      lines.push_back(fmt::format("{}: {} {}", label, counted(count, "acknowledged write"), why));
    }
  };
  add("lost", losses.permitted_misses,
      "in a power failure, unless a deletion was not recorded. Their durability allows that, "
      "because they "
      "were not synced yet; durability=fsync prevents it");
  add("lost", losses.permitted - losses.permitted_misses,
      "in a power failure. Their durability allows that, because they were not synced yet; "
      "durability=fsync prevents it");
  add("lost", losses.forbidden,
      "after a restart. They were synced, so their durability does not allow that while their "
      "disks are intact");
  add("possibly lost", losses.suspected,
      "after a restart. They were synced, so their durability does not allow that, but a deletion "
      "or write that was not recorded may explain it");
  add("unchecked", losses.unverified,
      "that a power failure could have lost. A node was not recorded later, and no read with an "
      "overlapping quorum followed");
  return lines;
}

std::string likely_cause(const History& history, const Violation& violation) {
  const auto& later = history.requests[violation.later];
  const auto& group = history.groups[later.group];
  const auto node = history.recordings[later.recording].node.value();
  if (violation.rule == Rule::kDurability) {
    return "the replicas that acknowledged the write lost their data, or their disks ignore syncs";
  }
  const bool trusts_clock = violation.rule == Rule::kBounded ||
                            (!group.is_write && group.level.kind == LevelKind::kLease);
  if (!trusts_clock) {
    return "a bug in kvorum, because this guarantee depends on no clock; please report it";
  }
  return fmt::format(
      "the clock of node {}, or of the replica that served the read, ran slow or was suspended; "
      "`linearizable` does not depend on clocks",
      node);
}

std::string_view explain_unchecked(std::string_view reason) {
  constexpr std::pair<std::string_view, std::string_view> kTexts[] = {
      {"failed", "that failed"},
      {"unknown_outcome", "whose outcome is unknown"},
      {"several_partitions", "across partitions"},
      {"no_position", "without a comparable position, as during a move or a restart"},
      {"recovery", "during a recovery"},
      {"conflict_rule",
       "in keyspaces without conflict=lww, where lost writes are not detected; only with merge are "
       "stale reads counted"},
      {"several_keys", "without exactly one key, in a leaderless keyspace"},
      {"miss", "that found no key, on a node of an older release"},
      {"stand_in", "for which a node without a replica stood in"},
      {"refilling", "at a replica that was refilling after a crash"},
      {"no_witness", "that returned a lower timestamp, which may be a newer version"},
      {"context", "for keys that were written with KV.CONTEXT"}};
  const auto* const found =
      std::ranges::find_if(kTexts, [reason](const auto& text) { return text.first == reason; });
  return found != std::end(kTexts) ? found->second : "";
}

std::string describe_sample(const Coverage& coverage) {
  if (!coverage.class_samples) {
    return sampled_keys(coverage.sample);
  }
  const auto& samples = *coverage.class_samples;
  return fmt::format(
      "{} (writes and strong reads), {} (lease, bounded and session-ordered reads) and {} (weak "
      "reads)",
      sampled_keys(samples[SampleClass::kStrong]), sampled_keys(samples[SampleClass::kLease]),
      sampled_keys(samples[SampleClass::kWeak]));
}

std::string time_of_day(const Coverage& coverage, const Request& request) {
  namespace chrono = std::chrono;
  if (coverage.started_ms == 0) {
    return "";
  }
  const chrono::milliseconds time(coverage.started_ms + request.estimated_start() / 1ms);
  const auto days = chrono::floor<chrono::days>(time);
  const chrono::year_month_day date{chrono::sys_days(days)};
  const chrono::hh_mm_ss clock(time - days);
  return fmt::format("{}-{:02}-{:02} {:02}:{:02}:{:02}.{:03} UTC", static_cast<int>(date.year()),
                     static_cast<unsigned>(date.month()), static_cast<unsigned>(date.day()),
                     clock.hours().count(), clock.minutes().count(), clock.seconds().count(),
                     clock.subseconds().count());
}

}  // namespace kvorum::check::positions
