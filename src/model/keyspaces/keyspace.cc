#include "model/keyspaces/keyspace.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "base/ascii.h"
#include "base/checksum.h"
#include "base/parse.h"
#include "base/percent.h"
#include "base/shown_text.h"
#include "base/units.h"
#include "base/words.h"
#include "model/keyspaces/keyspace_limit.h"
#include "model/levels/level_table.h"
#include "model/levels/provided_level.h"

namespace kvorum {
namespace {

constexpr std::size_t kMaxName = 64;
constexpr std::size_t kMaxLeaderZones = 8;
// Divisible by every number of members up to four, and by six: all hold as many.
constexpr std::uint32_t kLeaderlessPartitions = 12;
constexpr ByteView kCausalWord = "level=causal";
constexpr ByteView kLevelOption = "level=";
constexpr ByteView kLocalConditionsLine = "+conditions local";
constexpr ByteView kPartitionScopeLine = "+scope partition";
constexpr ByteView kTransactionScopeLine = "+scope transaction";
constexpr ByteView kFollowerLeasesLine = "+leaseholders all";
constexpr ByteView kImportingLine = "+importing";

bool is_name(ByteView name) {
  const auto is_letter = [](char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); };
  return !name.empty() && name.size() <= kMaxName && is_letter(name[0]) &&
         std::all_of(name.begin(), name.end(), [&](char c) {
           return is_letter(c) || (c >= '0' && c <= '9') || c == '_' || c == '-' || c == '.';
         });
}

template <class Int>
bool take(std::optional<Int> value, Int least, Int most, Int& into) {
  into = value.value_or(Int());
  return value && *value >= least && *value <= most;
}

// Returns the flush interval in milliseconds, or 0 for fsync. The error has a text only if the word
// is an invalid interval.
Result<std::uint32_t> parse_durability(ByteView word) {
  constexpr ByteView kInterval = "interval:";
  if (word == "fsync") {
    return 0U;
  }
  if (!word.starts_with(kInterval)) {
    return fail(ErrorCode::kGeneric);
  }
  return parse_duration(word.substr(kInterval.size()),
                        {.resolution = 1ms, .min = 1ms, .max = Keyspace::kMaxFlushMs * 1ms})
      .transform([](Duration interval) { return static_cast<std::uint32_t>(interval / 1ms); });
}

// "eu,us", or "any" for none.
bool take_leader_zones(ByteView list, std::vector<std::string>& zones) {
  zones.clear();
  if (list == "any") {
    return true;
  }
  for (auto rest = list; !rest.empty();) {
    const auto zone = take_until(rest, ',');
    if (!is_zone_name(zone) || zone == "any" || std::ranges::count(zones, zone) > 0 ||
        zones.size() == kMaxLeaderZones) {
      return false;
    }
    zones.emplace_back(zone);
  }
  return !zones.empty() && !list.ends_with(',');
}

// "2:00000000000000ab 5:..."
bool take_disks(ByteView words, std::map<NodeId, Incarnation>& disks) {
  while (!words.empty()) {
    auto word = take_until(words, ' ');
    const auto node = parse_number<std::uint32_t>(take_until(word, ':'));
    const auto disk = parse_number<std::uint64_t>(word, 16);
    if (!node || !disk || !disks.emplace(NodeId(*node), Incarnation(*disk)).second) {
      return false;
    }
  }
  return true;
}

std::optional<Keyspace> decode_keyspace(ByteView line) {
  const auto number = [&] { return parse_number<std::uint32_t>(take_until(line, ' ')); };
  const auto count = [&](std::uint8_t& into) {
    return take<std::uint8_t>(parse_number<std::uint8_t>(take_until(line, ' ')), 1,
                              Keyspace::kMaxReplicas, into);
  };
  Keyspace keyspace;
  const auto id = number();
  keyspace.name = take_until(line, ' ');
  const auto core = take_until(line, ' ');
  const auto first = number();
  if (!id || !first || !is_name(keyspace.name) ||
      !take<std::uint32_t>(number(), 1, Keyspace::kMaxPartitions, keyspace.partitions)) {
    return std::nullopt;
  }
  keyspace.id = KeyspaceId(*id);
  keyspace.first_partition = PartitionId(*first);
  if (core == "ordered") {
    return take_disks(line, keyspace.disks) ? std::optional(keyspace) : std::nullopt;
  }
  keyspace.core = Core::kLeaderless;
  if (core != "leaderless" || !count(keyspace.n) || !count(keyspace.w) || !count(keyspace.r)) {
    return std::nullopt;
  }
  const auto conflict = parse_conflict(take_until(line, ' '));
  const auto flush_ms = parse_durability(take_until(line, ' '));
  const auto generation = parse_number<std::uint64_t>(take_until(line, ' '));
  keyspace.causal = line == kCausalWord;
  if (!conflict || !flush_ms || !generation || (!line.empty() && !keyspace.causal)) {
    return std::nullopt;
  }
  keyspace.conflict = *conflict;
  keyspace.flush_ms = *flush_ms;
  keyspace.generation = Generation(*generation);
  return keyspace;
}

// A line that adds to the keyspace before it.
bool decode_addition(ByteView line, Keyspace& keyspace) {
  if (keyspace.leaderless() || line.starts_with("placement ")) {
    auto placement = decode_placement(line, keyspace.partitions);
    keyspace.placement = placement.value_or(Placement());
    return placement.has_value();
  }
  take_until(line, ' ');
  const auto voters = split_nodes(take_until(line, ' '));
  const auto learners = split_nodes(line);
  keyspace.voters = voters.value_or(keyspace.voters);
  keyspace.learners = learners.value_or(keyspace.learners);
  return voters && learners;
}

// The lines of a keyspace's policies start with '+', as no other line does.
void encode_policies(const Keyspace& keyspace, Bytes& out) {
  if (keyspace.partition_scope) {
    out += fmt::format("+scope {}\n", scope_name(keyspace));
  }
  if (!keyspace.leader_zones.empty()) {
    out += fmt::format("+leaders {}\n", fmt::join(keyspace.leader_zones, ","));
  }
  if (keyspace.follower_leases) {
    out += fmt::format("{}\n", kFollowerLeasesLine);
  }
  out += encode_limit(keyspace);
  out += encode_use(keyspace.use);
  out += keyspace.importing ? fmt::format("{}\n", kImportingLine) : "";
  if (keyspace.local_conditions) {
    out += fmt::format("{}\n", kLocalConditionsLine);
  }
  if (keyspace.level) {
    out += fmt::format("+level {}\n", to_string(*keyspace.level));
  }
  for (const auto& [prefix, level] : keyspace.prefixes.all()) {
    out += fmt::format("+prefix {} {}\n", to_string(level), escape_prefix(prefix));
  }
  if (keyspace.transition) {
    out += fmt::format("+transition {}\n", encode_transition(*keyspace.transition));
  }
  out += encode_splits(keyspace);
}

bool decode_policy(ByteView line, Keyspace& keyspace) {
  if (line == kPartitionScopeLine || line == kTransactionScopeLine) {
    keyspace.partition_scope = true;
    keyspace.atomic_transactions = line == kTransactionScopeLine;
    return true;
  }
  if (line == kFollowerLeasesLine) {
    keyspace.follower_leases = true;
    return !keyspace.leaderless();
  }
  if (line == kImportingLine) {
    keyspace.importing = true;
    return true;
  }
  if (line == kLocalConditionsLine) {
    keyspace.local_conditions = true;
    return true;
  }
  const auto kind = take_until(line, ' ');
  if (kind == "+leaders") {
    return !keyspace.leaderless() && take_leader_zones(line, keyspace.leader_zones);
  }
  if (kind == "+use") {
    return keyspace.leaderless() && decode_use(line, keyspace.use);
  }
  if (kind == "+maxmemory") {
    return decode_limit(line, keyspace);
  }
  if (kind == "+split" || kind == "+former") {
    return kind == "+split" ? decode_split(line, keyspace) : decode_former_layout(line, keyspace);
  }
  if (kind == "+transition") {
    keyspace.transition = decode_transition(line);
    return keyspace.transition.has_value();
  }
  const auto level = parse_level(take_until(line, ' '));
  const auto prefix = percent_decode(line);
  if (!level || !prefix || kind != (prefix->empty() ? "+level" : "+prefix")) {
    return false;
  }
  if (prefix->empty()) {
    keyspace.level = *level;
  } else {
    keyspace.prefixes.set(*prefix, *level);
  }
  return true;
}

// Applies one option of KV.KEYSPACE CREATE or ALTER, other than the level. Returns false if its
// name or value is invalid, and may then say why in `reason`.
bool take_word(ByteView word, Keyspace& keyspace, std::string& reason) {
  const auto equals = word.find('=');
  const auto name = word.substr(0, equals);
  const auto value = equals == ByteView::npos ? ByteView() : word.substr(equals + 1);
  const auto count = [&](std::uint8_t& into) {
    reason = fmt::format("a count is from 1 to {}", Keyspace::kMaxReplicas);
    return take<std::uint8_t>(parse_number<std::uint8_t>(value), 1, Keyspace::kMaxReplicas, into);
  };
  if (name == "partitions") {
    return take<std::uint32_t>(parse_number<std::uint32_t>(value), 1, Keyspace::kMaxPartitions,
                               keyspace.partitions);
  }
  if (name == "id") {
    reason = fmt::format("id must be between 1 and {}", Keyspace::kMaxChosenId);
    keyspace.id = KeyspaceId(parse_number<std::uint32_t>(value).value_or(0));
    return keyspace.id != KeyspaceId(0) && keyspace.id.value() <= Keyspace::kMaxChosenId;
  }
  if (name == "leaders") {
    reason = keyspace.leaderless()
                 ? "it has no leaders"
                 : fmt::format("use any, or up to {} different zones with commas between them",
                               kMaxLeaderZones);
    return !keyspace.leaderless() && take_leader_zones(value, keyspace.leader_zones);
  }
  if (name == "leaseholders") {
    reason = keyspace.leaderless() ? "it has no leases" : "use leader or all";
    keyspace.follower_leases = value == "all";
    return !keyspace.leaderless() && (keyspace.follower_leases || value == "leader");
  }
  if (name == "scope" && !keyspace.leaderless()) {
    reason = "use keyspace, transaction or partition";
    return set_scope(keyspace, value);
  }
  if (!keyspace.leaderless()) {
    reason = name == "replicas" ? "create it first, and then use KV.KEYSPACE ALTER" : "";
    return false;
  }
  if (name == "conditions") {
    reason = "use local or refused";
    keyspace.local_conditions = value == "local";
    return value == conditions_word(keyspace);
  }
  if (name == "n") {
    return count(keyspace.n);
  }
  if (name == "w") {
    return count(keyspace.w);
  }
  if (name == "r") {
    return count(keyspace.r);
  }
  if (name == "conflict") {
    const auto conflict = parse_conflict(value);
    keyspace.conflict = conflict.value_or(Conflict::kLww);
    return conflict.has_value();
  }
  if (name == "durability") {
    const auto flush_ms = parse_durability(value);
    keyspace.flush_ms = flush_ms.value_or(0);
    reason = flush_ms ? "" : flush_ms.error().detail;
    return flush_ms.has_value();
  }
  return false;
}

Result<void> take_option(ByteView option, Keyspace& keyspace) {
  if (std::string reason; !is_limit_option(option) && !take_word(option, keyspace, reason)) {
    return fail(ErrorCode::kGeneric, "'{}' is not a valid option for {} keyspace{}{}",
                printable(option.substr(0, kMaxName)),
                keyspace.leaderless() ? "a leaderless" : "an ordered", reason.empty() ? "" : ": ",
                reason);
  }
  return {};
}

Result<void> check_conditions(const Keyspace& keyspace) {
  if (keyspace.local_conditions && keyspace.conflict != Conflict::kMerge) {
    return fail(ErrorCode::kGeneric, "conditions=local needs conflict=merge");
  }
  return {};
}

// The last level= among the options, or `level` if there is none.
Result<std::optional<Level>> level_among(std::span<const ByteView> options,
                                         std::optional<Level> level) {
  for (const auto option : options) {
    if (!option.starts_with(kLevelOption)) {
      continue;
    }
    level.reset();
    if (const auto name = option.substr(kLevelOption.size()); !same_word(name, "default")) {
      const auto parsed = parse_level(name);
      if (!parsed) {
        return std::unexpected(parsed.error());
      }
      level = *parsed;
    }
  }
  return level;
}

// Lets w= and r= among the options replace the counts of a leaderless keyspace's level.
Result<void> apply_counts_to_level(std::span<const ByteView> options, Keyspace& keyspace) {
  if (!keyspace.leaderless() || !keyspace.level) {
    return {};
  }
  const auto names = [options](ByteView name) {
    return std::ranges::any_of(options, [name](ByteView one) { return one.starts_with(name); });
  };
  auto settled = keyspace;
  settled.transition.reset();
  const auto met = provided_by_default(settled);
  if (!met) {
    return std::unexpected(met.error());
  }
  auto counts = *met;
  counts.w = names("w=") ? keyspace.w : counts.w;
  counts.r = names("r=") ? keyspace.r : counts.r;
  if (counts == *met) {
    return {};
  }
  if (counts.kind == LevelKind::kSession) {
    return fail(ErrorCode::kLevel, "level=session reads one replica; r={} needs level=default",
                keyspace.r);
  }
  const bool is_default = counts.w == keyspace.w && counts.r == keyspace.r && !counts.sloppy;
  keyspace.level = is_default ? std::nullopt : std::optional(counts);
  return {};
}

}  // namespace

std::string database_name(std::uint32_t number) {
  return number == 0 ? "main" : fmt::format("db{}", number);
}

bool Keyspace::is_database() const {
  return id.value() < kMostDatabases && (id == KeyspaceId(0) || name == database_name(id.value()));
}

std::vector<NodeId> Keyspace::replicas(PartitionId partition,
                                       const std::vector<NodeId>& founders) const {
  const auto first = ordinal(partition);
  if (!placement.replicas.empty()) {
    return placement.replicas.at(first);
  }
  std::vector<NodeId> nodes;
  for (std::size_t i = 0; i < n && i < founders.size(); ++i) {
    nodes.push_back(founders[(first + i) % founders.size()]);
  }
  return nodes;
}

void Keyspace::place_on(const std::vector<NodeId>& nodes) {
  Placement::Sets sets;
  for (std::uint32_t i = 0; i < partitions; ++i) {
    sets.push_back(replicas(PartitionId(first_partition.value() + i), nodes));
  }
  placement.replicas = std::move(sets);
  placement.nodes = nodes;
  placement.wanted_n = std::max(placement.wanted_n, n);
}

Keyspace main_keyspace() {
  Keyspace keyspace;
  keyspace.name = "main";
  return keyspace;
}

std::string durability_word(const Keyspace& keyspace) {
  return keyspace.flush_ms == 0 ? "fsync" : fmt::format("interval:{}ms", keyspace.flush_ms);
}

Keyspace& KeyspaceTable::add(Keyspace keyspace) {
  std::optional<KeyspaceId> id;
  if (keyspace.id != KeyspaceId(0) && find(keyspace.id) == nullptr) {
    id = keyspace.id;
  }
  for (std::uint32_t number = 1; !id && number < kMostDatabases; ++number) {
    if (keyspace.name == database_name(number) && find(KeyspaceId(number)) == nullptr) {
      id = KeyspaceId(number);
    }
  }
  while (!id && find(next_id) != nullptr) {
    next_id = next_id.next();
  }
  keyspace.id = id ? *id : std::exchange(next_id, next_id.next());
  keyspace.first_partition = next_partition;
  next_partition = PartitionId(next_partition.value() + keyspace.partitions);
  const auto behind = std::find_if(keyspaces.begin(), keyspaces.end(),
                                   [&](const Keyspace& other) { return other.id > keyspace.id; });
  return *keyspaces.insert(behind, std::move(keyspace));
}

Bytes encode(const KeyspaceTable& table) {
  Bytes out =
      fmt::format("{} {} {}\n", table.version, table.next_id.value(), table.next_partition.value());
  for (const auto& keyspace : table.keyspaces) {
    out += fmt::format("{} {} {} {} {}", keyspace.id.value(), keyspace.name,
                       keyspace.leaderless() ? "leaderless" : "ordered",
                       keyspace.first_partition.value(), keyspace.partitions);
    if (keyspace.leaderless()) {
      out += fmt::format(" {} {} {} {} {} {}", keyspace.n, keyspace.w, keyspace.r,
                         to_string(keyspace.conflict), durability_word(keyspace),
                         keyspace.generation.value());
      out += keyspace.causal ? fmt::format(" {}", kCausalWord) : "";
    }
    for (const auto& [node, disk] : keyspace.disks) {
      out += fmt::format(" {}:{:016x}", node.value(), disk.value());
    }
    out += '\n';
    if (!keyspace.placement.replicas.empty()) {
      out += encode(keyspace.placement);
    }
    if (!keyspace.voters.empty()) {
      out +=
          fmt::format("group {} {}\n", join_nodes(keyspace.voters), join_nodes(keyspace.learners));
    }
    encode_policies(keyspace, out);
  }
  return table.members.version == 0 ? out : out + encode(table.members);
}

std::optional<KeyspaceTable> decode_keyspaces(ByteView value) {
  KeyspaceTable table;
  auto head = take_until(value, '\n');
  const auto version = parse_number<std::uint64_t>(take_until(head, ' '));
  const auto next_id = parse_number<std::uint32_t>(take_until(head, ' '));
  const auto next_partition = parse_number<std::uint32_t>(take_until(head, ' '));
  if (!version || !next_id || !next_partition || !head.empty()) {
    return std::nullopt;
  }
  table.version = *version;
  table.next_id = KeyspaceId(*next_id);
  table.next_partition = PartitionId(*next_partition);
  while (!value.empty() && !value.starts_with("members ")) {
    auto keyspace = decode_keyspace(take_until(value, '\n'));
    for (const ByteView word : {"placement ", "group "}) {
      if (!keyspace ||
          (value.starts_with(word) && !decode_addition(take_until(value, '\n'), *keyspace))) {
        return std::nullopt;
      }
    }
    while (value.starts_with('+')) {
      if (!decode_policy(take_until(value, '\n'), *keyspace)) {
        return std::nullopt;
      }
    }
    table.keyspaces.push_back(std::move(*keyspace));
  }
  auto members = value.empty() ? MemberList() : decode_members(value);
  if (!members) {
    return std::nullopt;
  }
  table.members = std::move(*members);
  return table;
}

Result<Keyspace> parse_keyspace(ByteView name, const std::vector<ByteView>& words,
                                std::size_t members) {
  if (!is_name(name)) {
    return fail(ErrorCode::kGeneric,
                "a keyspace name must be a letter followed by letters, digits, _ - or ., up to {} "
                "characters",
                kMaxName);
  }
  const auto has = [&](ByteView word) {
    return std::find(words.begin(), words.end(), word) != words.end();
  };
  Keyspace keyspace;
  keyspace.name = name;
  keyspace.n = static_cast<std::uint8_t>(std::min<std::size_t>(keyspace.n, members));
  const auto level = level_among(words, std::nullopt);
  if (!level) {
    return std::unexpected(level.error());
  }
  keyspace.causal = *level && (*level)->kind == LevelKind::kCausal;
  keyspace.level = keyspace.causal ? std::nullopt : *level;
  if (keyspace.causal && has("ordered")) {
    return fail(ErrorCode::kGeneric,
                "an ordered keyspace already serves 'causal' and stronger levels on request (KV.AT "
                "causal); '{}' creates a leaderless one",
                kCausalWord);
  }
  if (has("leaderless") || (*level && !has("ordered") && !needs_order(**level))) {
    keyspace.core = Core::kLeaderless;
    keyspace.partitions = kLeaderlessPartitions;
  }
  bool core_named = false;
  for (const auto word : words) {
    const bool core = word == "ordered" || word == "leaderless";
    if (word.starts_with(kLevelOption) || (core && !std::exchange(core_named, true))) {
      continue;
    }
    if (auto taken = take_option(word, keyspace); !taken) {
      return std::unexpected(std::move(taken.error()));
    }
  }
  if (const auto number =
          name.starts_with("db") ? parse_number<std::uint32_t>(name.substr(2)) : std::nullopt;
      number && keyspace.id != KeyspaceId(0) && keyspace.id != KeyspaceId(*number)) {
    return fail(ErrorCode::kGeneric, "the name '{}' does not match id={}", name,
                keyspace.id.value());
  }
  if (keyspace.causal && keyspace.conflict == Conflict::kLexical) {
    return fail(
        ErrorCode::kGeneric,
        "'{}' is not available with conflict=lexical, which may prefer an overwritten value",
        kCausalWord);
  }
  if (keyspace.leaderless() &&
      (keyspace.n > members || keyspace.w > keyspace.n || keyspace.r > keyspace.n)) {
    return fail(ErrorCode::kGeneric,
                "n={} w={} r={}: n must not exceed the {} nodes, and w and r must not exceed n",
                keyspace.n, keyspace.w, keyspace.r, members);
  }
  return check_conditions(keyspace)
      .and_then([&] { return apply_limit_options(words, keyspace); })
      .and_then([&] { return apply_counts_to_level(words, keyspace); })
      .transform([&] { return keyspace; });
}

Result<void> alter_keyspace(Keyspace& keyspace, std::span<const ByteView> options) {
  for (const auto option : options) {
    const auto name = option.substr(0, option.find('='));
    if (name == "partitions") {
      return fail(ErrorCode::kGeneric,
                  "ALTER cannot change 'partitions'; use KV.KEYSPACE SPLIT for an ordered "
                  "keyspace, or import a backup into a new keyspace with kvorum import --only-db");
    }
    if (name == "n" || name == "conflict" || name == "id" || name == "ordered" ||
        name == "leaderless") {
      return fail(ErrorCode::kGeneric,
                  "'{}' is fixed when a keyspace is created; ALTER changes level, w, r, "
                  "durability, conditions, replicas, scope, leaders, leaseholders, maxmemory and "
                  "maxmemory-policy",
                  name);
    }
    if (auto taken =
            option.starts_with(kLevelOption) ? Result<void>() : take_option(option, keyspace);
        !taken) {
      return taken;
    }
  }
  if (keyspace.leaderless() && (keyspace.w > keyspace.n || keyspace.r > keyspace.n)) {
    return fail(ErrorCode::kGeneric, "n={} w={} r={}: w and r must not exceed n", keyspace.n,
                keyspace.w, keyspace.r);
  }
  auto level = level_among(options, keyspace.causal ? Level{LevelKind::kCausal} : keyspace.level);
  if (!level) {
    return std::unexpected(level.error());
  }
  if ((*level && (*level)->kind == LevelKind::kCausal) != keyspace.causal) {
    return fail(ErrorCode::kLevel,
                "ALTER cannot add or remove causality, and keyspace '{}' was created {} {}",
                keyspace.name, keyspace.causal ? "with" : "without", kCausalWord);
  }
  keyspace.level = keyspace.causal ? std::nullopt : *level;
  return check_conditions(keyspace)
      .and_then([&] { return apply_limit_options(options, keyspace); })
      .and_then([&] { return apply_counts_to_level(options, keyspace); });
}

}  // namespace kvorum
