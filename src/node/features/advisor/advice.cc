#include "node/features/advisor/advice.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <optional>
#include <utility>

#include "base/shown_text.h"
#include "model/levels/provided_level.h"
#include "node/features/advisor/access_kinds.h"
#include "node/features/advisor/write_pattern.h"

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
  bool has_tokens = false;
  bool has_unknown_writes = false;
  bool has_unfound_keys = false;  // some prefix is written and read, but no read finds its key
};

CoveredKeys keys_under_prefix(const Observations::Rows& rows, ByteView prefix,
                              const Observations::Gaps& gaps) {
  constexpr std::uint64_t kMinFoundReads = 10;
  CoveredKeys covered;
  for (auto row = rows.lower_bound(prefix); row != rows.end() && row->first.starts_with(prefix);
       ++row) {
    const auto& counts = row->second;
    const auto pattern = write_pattern(counts, gaps);
    covered.uses.add(counts.uses);
    covered.uses.rewrites += pattern.rewrites;
    covered.has_tokens = covered.has_tokens || pattern.has_tokens;
    covered.has_unknown_writes = covered.has_unknown_writes || pattern.is_unknown;
    covered.writes += counts.writes;
    covered.has_unfound_keys = covered.has_unfound_keys ||
                               (counts.writes > 0 && counts.samples > 0 && counts.found_reads == 0);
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

// Each of these warnings prevents a suggestion.
void warn_of_patterns(const CoveredKeys& covered, std::vector<std::string>& warnings) {
  warn_of_uses(covered.uses, warnings);
  if (covered.recent_percent > 50) {
    warnings.push_back(fmt::format(
        "{}% of the reads came within a second after a write, as with sessions and one-time "
        "codes: a stale read can miss that write",
        covered.recent_percent));
  } else if (covered.has_tokens) {
    warnings.emplace_back(
        "new keys are written without a miss before and are read at once, as tokens and sessions "
        "are: a stale read can find nothing");
  }
}

// Whether keys whose prefix found no room, and which any policy may cover, could be at risk.
bool may_hide_risks(const Observations::Rows& rows, const Observations::Gaps& gaps) {
  const auto other = rows.find(ByteView());
  if (!gaps.has_overflowed || other == rows.end()) {
    return false;
  }
  const auto pattern = write_pattern(other->second, gaps);
  return pattern.has_tokens || pattern.rewrites > 0 || pattern.is_unknown;
}

// Empty if there is enough.
std::string missing_evidence(const PrefixCounts& counts, const CoveredKeys& covered,
                             const Observations::Rows& rows, const Observations::Gaps& gaps) {
  if (gaps.has_silent_nodes) {
    return "a node did not answer, and its clients may use these keys differently";
  }
  if (counts.samples < kMinAdviceSamples) {
    return fmt::format("it takes {} sampled reads, and these keys have {}", kMinAdviceSamples,
                       counts.samples);
  }
  if (covered.has_unknown_writes) {
    return "only some requests were sampled, and they do not show that writes follow misses; "
           "observe for longer, or reset the advisor after a bulk load";
  }
  if (counts.found_reads == 0 || covered.has_unfound_keys) {
    return fmt::format(
        "no sampled read {}found its key, so the application may rely on a key's absence, as with "
        "a list of revoked tokens",
        counts.found_reads == 0 ? "" : "under one of the longer prefixes ");
  }
  return may_hide_risks(rows, gaps) ? "the table of prefixes is full, and may hide tokens" : "";
}

std::string risk_sentence(const PrefixCounts& counts) {
  const auto share = [&counts](std::uint64_t reads) {
    // Rounded up, so that a rare case does not look like none.
    const double hundredths =
        std::ceil(1e4 * static_cast<double>(reads) / static_cast<double>(counts.compared_reads));
    return fmt::format("{:g}%", hundredths / 100);
  };
  return fmt::format(
      "by {} samples, {} of local reads would have missed a new key, {} returned an old value, and "
      "{} found a deleted key; during a network partition or a burst of writes, far more can",
      counts.samples, share(counts.missed_reads),
      share(counts.stale_reads - counts.missed_reads - counts.deleted_reads),
      share(counts.deleted_reads));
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

// A level without W inherits that of the user or the keyspace, but not that of the policy or the
// keyspace's level that it replaces.
std::string local_reads_with_same_w(const Keyspace& keyspace, ByteView prefix) {
  const auto* const policy = prefix.empty() ? nullptr : keyspace.prefixes.match(prefix);
  if (!prefix.empty() &&
      (policy == nullptr || (names_one_count(policy->level) && policy->level.w == 0))) {
    return "r=1";
  }
  const auto met = policy != nullptr ? provided_leaderless(keyspace, policy->level)
                                     : provided_by_default(keyspace);
  return met ? fmt::format("w={},r=1", met->w) : "";
}

// The level of the last sampled read may be older than the policy or the keyspace's level.
bool has_local_level(const Keyspace& keyspace, ByteView prefix, const PrefixCounts& counts) {
  const auto* const policy = keyspace.prefixes.match(prefix);
  const auto stored = policy != nullptr ? std::optional(policy->level) : keyspace.level;
  if (!stored || (names_one_count(*stored) && stored->r == 0)) {
    return counts.is_level_local;
  }
  const auto met = provided_level(keyspace, *stored, Keyspace::kMaxReplicas);
  return counts.is_level_local || (met && is_local_read_level(*met, keyspace.leaderless()));
}

std::string level_to_try(const Keyspace& keyspace, ByteView prefix, const PrefixCounts& counts) {
  if (counts.saved_us == 0) {
    return "";
  }
  if (keyspace.leaderless()) {
    return local_reads_with_same_w(keyspace, prefix);
  }
  // Bounded reads wait unless the bound is several times as long as a ReadIndex round.
  constexpr std::uint64_t kSlowRoundUs = 200'000;
  return counts.saved_us > kSlowRoundUs * counts.compared_reads ? "bounded:10s" : "bounded:1s";
}

void suggest_level(const Keyspace& keyspace, const CoveredKeys& covered, Advice& advice) {
  advice.level = level_to_try(keyspace, advice.prefix, advice.counts);
  if (advice.level.empty()) {
    return;
  }
  advice.risk = covered.writes > 0 ? risk_sentence(advice.counts)
                                   : "unknown without writes: a local read can miss a new key, "
                                     "return an old value or find a deleted key";
  advice.evidence = fmt::format(
      "some reads found their key, and {}% of the reads came within a second after a write; the "
      "traffic cannot show whether a stale read is harmless",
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
    advice.warnings.emplace_back(
        "writes keep their W, but a read of one replica can be stale without a time limit");
  }
}

}  // namespace

std::vector<Advice> advise(const Keyspace& keyspace, const Observations::Rows& rows,
                           const Observations::Gaps& gaps) {
  const auto other = rows.find(ByteView());
  const bool has_unplaced_uses = other != rows.end() && other->second.unplaced_uses.any();
  std::vector<Advice> all;
  for (const auto& [prefix, counts] : rows) {
    Advice advice;
    advice.prefix = prefix;
    advice.counts = counts;
    estimate_stale_share(advice);
    advice.counts.uses.rewrites += write_pattern(counts, gaps).rewrites;
    const auto covered = keys_under_prefix(rows, prefix, gaps);
    warn_of_patterns(covered, advice.warnings);
    if (has_unplaced_uses && !prefix.empty()) {
      advice.warnings.emplace_back(
          "locks, counters, queues, WATCH or scripts were seen while the table was full, possibly "
          "on these keys");
    }
    const bool may_weaken = advice.warnings.empty() && !has_local_level(keyspace, prefix, counts);
    warn_of_counts(counts, advice.warnings);
    advice.unknown = may_weaken ? missing_evidence(counts, covered, rows, gaps) : "";
    if (may_weaken && advice.unknown.empty()) {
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
