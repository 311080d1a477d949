#include "model/keyspace.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/checksum.h"
#include "base/parse.h"
#include "base/units.h"
#include "base/words.h"

namespace kvorum {
namespace {

constexpr std::size_t kMaxName = 64;
// Divisible by every number of members up to four, and by six: all hold as many.
constexpr std::uint32_t kLeaderlessPartitions = 12;
constexpr ByteView kCausalWord = "level=causal";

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
      .map([](Duration interval) { return static_cast<std::uint32_t>(interval / 1ms); });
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
  if (keyspace.leaderless()) {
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

// Applies one option of KV.KEYSPACE CREATE. Returns false if its name or value is invalid, and may
// then say why in `reason`.
bool take_word(ByteView word, Keyspace& keyspace, std::string& reason) {
  const auto equals = word.find('=');
  const auto name = word.substr(0, equals);
  const auto value = equals == ByteView::npos ? ByteView() : word.substr(equals + 1);
  const auto count = [&](std::uint8_t& into) {
    return take<std::uint8_t>(parse_number<std::uint8_t>(value), 1, Keyspace::kMaxReplicas, into);
  };
  if (name == "partitions") {
    return take<std::uint32_t>(parse_number<std::uint32_t>(value), 1, Keyspace::kMaxPartitions,
                               keyspace.partitions);
  }
  if (!keyspace.leaderless()) {
    return false;
  }
  if (word == kCausalWord) {
    return keyspace.causal = true;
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

}  // namespace

std::optional<Conflict> parse_conflict(ByteView word) {
  for (const auto conflict : {Conflict::kLww, Conflict::kSiblings, Conflict::kLexical}) {
    if (word == to_string(conflict)) {
      return conflict;
    }
  }
  return std::nullopt;
}

const char* to_string(Conflict conflict) {
  switch (conflict) {
    case Conflict::kLww:
      return "lww";
    case Conflict::kSiblings:
      return "siblings";
    case Conflict::kLexical:
      return "lexical";
  }
  return "?";
}

std::string database_name(std::uint32_t number) {
  return number == 0 ? "main" : fmt::format("db{}", number);
}

bool Keyspace::is_database() const {
  return id.value() < kMostDatabases && (id == KeyspaceId(0) || name == database_name(id.value()));
}

std::vector<NodeId> Keyspace::replicas(PartitionId partition,
                                       const std::vector<NodeId>& founders) const {
  const auto first = partition.value() - first_partition.value();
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

const Keyspace* KeyspaceTable::find(KeyspaceId id) const {
  if (id.value() < keyspaces.size() && keyspaces[id.value()].id == id) {
    return &keyspaces[id.value()];  // no lower number is unused
  }
  const auto at = std::ranges::lower_bound(keyspaces, id, {}, &Keyspace::id);
  return at == keyspaces.end() || at->id != id ? nullptr : &*at;
}

const Keyspace* KeyspaceTable::find(ByteView name_or_number) const {
  const auto at = std::find_if(keyspaces.begin(), keyspaces.end(), [&](const Keyspace& keyspace) {
    return name_or_number == keyspace.name || name_or_number == std::to_string(keyspace.id.value());
  });
  return at == keyspaces.end() ? nullptr : &*at;
}

Keyspace& KeyspaceTable::add(Keyspace keyspace) {
  std::optional<KeyspaceId> id;
  for (std::uint32_t number = 1; number < kMostDatabases; ++number) {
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
    const bool goes_on = value.starts_with("placement ") || value.starts_with("group ");
    if (!keyspace || (goes_on && !decode_addition(take_until(value, '\n'), *keyspace))) {
      return std::nullopt;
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
  if (has(kCausalWord) && has("ordered")) {
    return fail(ErrorCode::kGeneric,
                "an ordered keyspace already serves 'causal' and stronger levels on request (KV.AT "
                "causal); '{}' creates a leaderless one",
                kCausalWord);
  }
  if (has("leaderless") || has(kCausalWord)) {
    keyspace.core = Core::kLeaderless;
    keyspace.partitions = kLeaderlessPartitions;
  }
  bool core_named = false;
  for (const auto word : words) {
    const bool core = word == "ordered" || word == "leaderless";
    std::string reason;
    if (core ? std::exchange(core_named, true) : !take_word(word, keyspace, reason)) {
      return fail(ErrorCode::kGeneric, "'{}' is not a valid option for {} keyspace{}{}", word,
                  keyspace.leaderless() ? "a leaderless" : "an ordered", reason.empty() ? "" : ": ",
                  reason);
    }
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
  return keyspace;
}

}  // namespace kvorum
