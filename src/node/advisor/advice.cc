#include "node/advisor/advice.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <utility>

#include "base/shown_text.h"

namespace kvorum::node {
namespace {

// The upper end of the Wilson score interval at 95 % confidence.
double highest_likely_share(double share, double samples) {
  constexpr double kZ = 1.96;
  const double spread = kZ * kZ / samples;
  return (share + spread / 2 + std::sqrt(spread * share * (1 - share) + spread * spread / 4)) /
         (1 + spread);
}

void estimate_stale_share(Advice& advice) {
  const auto& counts = advice.counts;
  if (counts.samples == 0 || counts.compared_reads == 0) {
    advice.stale_text = "-";
    return;
  }
  const double share = std::min(1.0, static_cast<double>(counts.stale_reads + counts.failed_reads) /
                                         static_cast<double>(counts.compared_reads));
  advice.stale_ppm = static_cast<std::uint64_t>(std::llround(share * 1e6));
  if (counts.samples < kMinAdviceSamples) {
    advice.stale_text = fmt::format("{} of {} (too few)",
                                    counts.stale_samples + counts.failed_samples, counts.samples);
    return;
  }
  const double highest = highest_likely_share(share, static_cast<double>(counts.samples));
  advice.stale_text =
      fmt::format("{:.2f}% (up to {:.2f}%)", 100 * share, std::ceil(1e4 * highest - 1e-6) / 100);
}

// What a policy for a prefix would affect, which includes all longer prefixes.
struct CoveredKeys {
  KeyUses uses;
  std::uint64_t writes = 0;
  std::uint64_t recent_percent = 0;  // the highest of any prefix with enough reads
};

CoveredKeys keys_under_prefix(const Observations::Rows& rows, ByteView prefix) {
  constexpr std::uint64_t kMinFoundReads = 10;
  CoveredKeys covered;
  for (auto row = rows.lower_bound(prefix); row != rows.end() && row->first.starts_with(prefix);
       ++row) {
    const auto& counts = row->second;
    covered.uses.add(counts.uses);
    covered.writes += counts.writes;
    if (counts.found_reads >= kMinFoundReads) {
      covered.recent_percent =
          std::max(covered.recent_percent, 100 * counts.recent_reads / counts.found_reads);
    }
  }
  return covered;
}

void warn_of_uses(const KeyUses& uses, std::vector<std::string>& warnings) {
  const auto warn = [&warnings](std::uint64_t count, ByteView what, ByteView risk) {
    if (count > 0) {
      warnings.push_back(fmt::format("these keys are used {} ({} {}): {}", what, count,
                                     count == 1 ? "time" : "times", risk));
    }
  };
  warn(uses.locks, "as locks or with compare-and-set", "a stale read can show the wrong owner");
  warn(uses.counters, "as counters", "a stale read can miss increments");
  warn(uses.watches, "with WATCH", "the application may rely on current values");
  warn(uses.rewrites, "in read-modify-write cycles", "a stale read can lose an update");
  warn(uses.queues, "as queues or one-time values", "a stale read can show a consumed item");
  warn(uses.scripts, "in scripts", "they may hold locks, counters or queues");
}

void warn_of_counts(const PrefixCounts& counts, std::vector<std::string>& warnings) {
  if (counts.failed_samples > 0) {
    warnings.push_back(fmt::format("{} of {} sampled reads failed, and count as stale",
                                   counts.failed_samples, counts.samples));
  }
  if (counts.conflicts > 0) {
    warnings.push_back(
        fmt::format("concurrent writes conflicted, and at least {} lost; see KV.CONFLICTS",
                    counts.conflicts == 1 ? "1 was" : fmt::format("{} were", counts.conflicts)));
  }
}

ByteView level_to_try(const Keyspace& keyspace, const PrefixCounts& counts) {
  if (counts.is_level_local || counts.samples < kMinAdviceSamples || counts.saved_us == 0) {
    return "";
  }
  if (keyspace.leaderless()) {
    return keyspace.conflict == Conflict::kLexical ? "eventual" : "session";
  }
  // Bounded reads wait unless the bound is several times as long as a ReadIndex round.
  constexpr std::uint64_t kSlowRoundUs = 200'000;
  return counts.saved_us > kSlowRoundUs * counts.compared_reads ? "bounded:10s" : "bounded:1s";
}

void suggest_level(const Keyspace& keyspace, const CoveredKeys& covered, Advice& advice) {
  advice.level = level_to_try(keyspace, advice.counts);
  if (advice.level.empty()) {
    return;
  }
  advice.evidence = fmt::format(
      "no read-modify-write cycle, lock, counter or queue was seen, and {}% of the reads came "
      "within a second after a write",
      covered.recent_percent);
  if (covered.writes == 0) {
    advice.warnings.emplace_back("no write was sampled, so it is unknown how these keys change");
  }
  const auto name = prompt_argument(keyspace.name);
  if (advice.prefix.empty()) {
    advice.command = fmt::format("KV.KEYSPACE ALTER {} level={}", name, advice.level);
    advice.warnings.emplace_back("the command sets the default level of the whole keyspace");
  } else {
    advice.command =
        fmt::format("KV.POLICY SET {} {} {}", name, prompt_argument(advice.prefix), advice.level);
  }
  if (advice.counts.explicit_reads > 0) {
    advice.warnings.emplace_back(
        "some clients choose their own level, which a policy does not change");
  }
  if (keyspace.leaderless()) {
    advice.warnings.emplace_back("the level also applies to writes, which may get a smaller W");
  }
}

}  // namespace

std::vector<Advice> advise(const Keyspace& keyspace, const Observations::Rows& rows) {
  const auto other = rows.find(ByteView());
  const bool has_unplaced_uses = other != rows.end() && other->second.unplaced_uses.any();
  std::vector<Advice> all;
  for (const auto& [prefix, counts] : rows) {
    Advice advice;
    advice.prefix = prefix;
    advice.counts = counts;
    estimate_stale_share(advice);
    const auto covered = keys_under_prefix(rows, prefix);
    warn_of_uses(covered.uses, advice.warnings);
    const bool is_read_after_write = covered.recent_percent > 50;
    if (is_read_after_write) {
      advice.warnings.push_back(fmt::format(
          "{}% of the reads came within a second after a write, as with sessions and one-time "
          "codes: a stale read can miss that write",
          covered.recent_percent));
    }
    if (has_unplaced_uses && !prefix.empty()) {
      advice.warnings.emplace_back(
          "locks, counters, queues, WATCH or scripts were seen while the table was full, possibly "
          "on "
          "these keys");
    }
    warn_of_counts(counts, advice.warnings);
    if (!covered.uses.any() && !has_unplaced_uses && !is_read_after_write) {
      suggest_level(keyspace, covered, advice);
    }
    all.push_back(std::move(advice));
  }
  return all;
}

bool may_read_whole_prefix(const access::User& user, ByteView prefix,
                           const access::Database& database) {
  // A pattern that ends in a wildcard matches every continuation of a text that it matches. After
  // a backslash or an opening bracket, the last `*` might not be one.
  const auto covers = [prefix](const access::KeyPattern& pattern) {
    return (pattern.rights & access::kReads) != 0 && pattern.text.ends_with('*') &&
           pattern.text.find_first_of("\\[") == Bytes::npos && pattern.glob.matches(prefix);
  };
  return std::ranges::any_of(user.selectors, [&](const access::Selector& selector) {
    return selector.databases.contains(database) &&
           (selector.may_use_all(access::kReads) || std::ranges::any_of(selector.keys, covers));
  });
}

std::string prompt_argument(ByteView bytes) {
  if (shell_word(bytes) == bytes) {
    return std::string(bytes);
  }
  std::string text;
  for (const char c : quote(bytes)) {
    text += c == '$' ? "\\x24" : c == '`' ? "\\x60" : c == '!' ? "\\x21" : std::string(1, c);
  }
  return text;
}

}  // namespace kvorum::node
