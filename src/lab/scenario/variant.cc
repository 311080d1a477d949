#include "lab/scenario/variant.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <ranges>
#include <utility>

#include "base/ascii.h"
#include "base/parse.h"
#include "base/shown_text.h"
#include "lab/runner/client_sessions.h"
#include "lab/scenario/at_level.h"
#include "lab/scenario/form.h"
#include "model/keyspaces/keyspace.h"

namespace kvorum::lab {
namespace {

std::vector<std::string> split_at(std::string_view text, char separator) {
  std::vector<std::string> parts;
  for (std::size_t at = 0; at <= text.size();) {
    const auto end = std::min(text.find(separator, at), text.size());
    parts.emplace_back(text.substr(at, end - at));
    at = end + 1;
  }
  return parts;
}

// The values are validated when the keyspace is described.
bool read_setting(const std::string& setting, MainWords& settings) {
  const auto parts = split_at(setting, '=');
  if (parts.size() != 2) {
    return false;
  }
  for (const auto& [name, field] :
       {std::pair("conflict", &settings.conflict), std::pair("conditions", &settings.conditions),
        std::pair("durability", &settings.durability)}) {
    if (parts[0] == name && !*field) {
      *field = parts[1];
      return true;
    }
  }
  for (const auto& [name, field] :
       {std::pair("partitions", &settings.partitions), std::pair("n", &settings.n),
        std::pair("w", &settings.w), std::pair("r", &settings.r)}) {
    if (parts[0] == name && !*field) {
      *field = parse_number<std::uint32_t>(parts[1]);
      return field->has_value();
    }
  }
  return false;
}

// "w=1..3" stands for w=1, w=2 and w=3. A word without a range stands for itself.
Result<std::vector<std::string>> expand_range(std::string_view word) {
  const auto dots = word.find("..");
  if (dots == std::string_view::npos) {
    return std::vector{std::string(word)};
  }
  const auto name = lower(word.substr(0, 2));
  const bool is_count = name == "w=" || name == "r=";
  const auto first = is_count ? parse_number<int>(word.substr(2, dots - 2)).value_or(0) : 0;
  const auto last = parse_number<int>(word.substr(dots + 2)).value_or(0);
  if (first < 1 || last < first || last > int{Keyspace::kMaxReplicas}) {
    return fail(ErrorCode::kConfig,
                "'{}' is not a valid range: use w or r with rising counts from 1 to {}, as in "
                "w=1..3,r=1..3",
                printable(word), int{Keyspace::kMaxReplicas});
  }
  return std::views::iota(first, last + 1) |
         std::views::transform([&name](int count) { return name + fmt::to_string(count); }) |
         std::ranges::to<std::vector>();
}

// The text of each variant in a list.
Result<std::vector<std::string>> split_variants(std::string_view list) {
  std::vector<std::vector<std::string>> entries;  // each with the texts that it stands for
  for (const auto& part : split_at(list, ',')) {
    const auto level = part.substr(0, part.find('+'));
    const auto words = expand_range(level);
    if (!words) {
      return std::unexpected(words.error());
    }
    const bool continues =
        !entries.empty() && !level.empty() &&
        parse_level(fmt::format("{},{}", entries.back().front(), words->front())).has_value();
    if (!continues) {
      entries.emplace_back(1);
    }
    for (const auto& begun : std::exchange(entries.back(), {})) {
      for (const auto& word : *words) {
        entries.back().push_back(
            fmt::format("{}{}{}{}", begun, continues ? "," : "", word, part.substr(level.size())));
      }
    }
  }
  return entries | std::views::join | std::ranges::to<std::vector>();
}

// W and R of a level that is defined by them.
std::optional<std::pair<std::uint32_t, std::uint32_t>> quorum_sizes(const Level& level,
                                                                    std::uint32_t replicas) {
  if (level.kind == LevelKind::kAll) {
    return std::pair(replicas, replicas);
  }
  if (level.kind == LevelKind::kQuorum && level.w == 0 && level.r == 0) {
    return std::pair(replicas / 2 + 1, replicas / 2 + 1);
  }
  if (level.kind == LevelKind::kQuorum || level.kind == LevelKind::kEventual) {
    return std::pair(std::max<std::uint32_t>(level.w, 1), std::max<std::uint32_t>(level.r, 1));
  }
  return std::nullopt;
}

}  // namespace

Result<Variant> parse_variant(std::string_view text) {
  const bool tokens = text.ends_with(kTokensSuffix);
  const auto parts = split_at(tokens ? text.substr(0, text.rfind('+')) : text, '+');
  const auto level = parse_level(parts.front());
  if (!level) {
    return fail(ErrorCode::kConfig,
                "'{}' is not a consistency level: use linearizable, lease, sequential, "
                "bounded:200ms, prefix, causal, session, eventual, one, quorum, all, or counts "
                "such as w=2,r=2",
                printable(parts.front()));
  }
  if (tokens && !is_per_session(*level)) {
    return fail(ErrorCode::kConfig, "'{}': only sequential, causal and session use session tokens",
                printable(text));
  }
  Variant variant{to_string(*level), *level, {}, tokens};
  for (std::size_t i = 1; i < parts.size(); ++i) {
    if ('+' + parts[i] == kTokensSuffix) {
      return fail(ErrorCode::kConfig, "'{}': write {} once, at the end", printable(text),
                  kTokensSuffix);
    }
    if (!read_setting(parts[i], variant.settings)) {
      return fail(
          ErrorCode::kConfig,
          "'{}' is not a valid keyspace setting: use conflict, conditions, durability, n, w, r or "
          "partitions, once each, as in eventual+conflict=siblings",
          printable(parts[i]));
    }
    variant.name += '+' + parts[i];
  }
  return variant;
}

Result<std::vector<Variant>> parse_variants(std::string_view list) {
  const auto texts = split_variants(list);
  if (!texts) {
    return std::unexpected(texts.error());
  }
  std::vector<Variant> variants;
  for (const auto& text : *texts) {
    auto variant = parse_variant(text);
    if (!variant) {
      return std::unexpected(std::move(variant.error()));
    }
    const auto is_same = [&variant](const Variant& other) {
      return other.name == variant->name && other.tokens == variant->tokens;
    };
    if (std::ranges::any_of(variants, is_same)) {
      return fail(ErrorCode::kConfig, "'{}' is listed twice", printable(variant->name));
    }
    variants.push_back(std::move(*variant));
  }
  return variants;
}

Result<Scenario> apply_variant(Scenario scenario, const Variant& variant) {
  scenario = at_level(std::move(scenario), variant.level);
  const auto replace = [](auto& field, const auto& setting) { field = setting ? setting : field; };
  replace(scenario.partitions, variant.settings.partitions);
  replace(scenario.n, variant.settings.n);
  replace(scenario.w, variant.settings.w);
  replace(scenario.r, variant.settings.r);
  replace(scenario.conflict, variant.settings.conflict);
  if (!scenario.merges()) {
    scenario.conditions.reset();
  }
  replace(scenario.conditions, variant.settings.conditions);
  replace(scenario.durability, variant.settings.durability);
  scenario.expect.model = promised_model(scenario);  // it depends on the conflict rule
  if (const auto formation = form(scenario); !formation) {
    return fail(ErrorCode::kConfig, "{}: {}", printable(variant.name), formation.error().detail);
  }
  return scenario;
}

bool implies(const Level& strong, const Level& weak, std::uint32_t replicas) {
  const auto weak_sizes = quorum_sizes(weak, replicas);
  if (strong == weak || strong.kind == LevelKind::kLinearizable ||
      (strong.kind == LevelKind::kLease && weak.kind != LevelKind::kLinearizable) ||
      weak_sizes == std::pair(1u, 1u)) {
    return true;
  }
  if (const auto sizes = quorum_sizes(strong, replicas); sizes && weak_sizes) {
    return sizes->first >= weak_sizes->first && sizes->second >= weak_sizes->second &&
           (weak.sloppy || !strong.sloppy);
  }
  switch (weak.kind) {
    case LevelKind::kSession:
      return strong.kind == LevelKind::kCausal || strong.kind == LevelKind::kSequential;
    case LevelKind::kCausal:
      return strong.kind == LevelKind::kSequential;
    case LevelKind::kPrefix:
      return strong.kind == LevelKind::kBounded || strong.kind == LevelKind::kSequential;
    case LevelKind::kBounded:
      return strong.kind == LevelKind::kBounded && (strong.bound_ms < 0) == (weak.bound_ms < 0) &&
             strong.bound_ms <= weak.bound_ms && strong.bound_versions <= weak.bound_versions;
    default:
      return false;
  }
}

}  // namespace kvorum::lab
