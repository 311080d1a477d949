#include "model/keyspaces/placement.h"

#include <fmt/format.h>

#include <array>
#include <utility>

#include "base/parse.h"
#include "base/words.h"
#include "model/cluster/members.h"

namespace kvorum {
namespace {

constexpr std::array kPhaseNames = {"stable", "copy", "joint", "sync", "switch", "drain"};
constexpr ByteView kFormerField = "lost=";

// "1,2,3;2,3,4"
std::string join_sets(const Placement::Sets& sets) {
  std::string text;
  for (const auto& set : sets) {
    text += (text.empty() ? "" : ";") + join_nodes(set);
  }
  return text;
}

bool split_sets(ByteView text, std::size_t count, Placement::Sets& sets) {
  while (!text.empty()) {
    auto set = split_nodes(take_until(text, ';'));
    if (!set) {
      return false;
    }
    sets.push_back(std::move(*set));
  }
  return sets.size() == count;
}

}  // namespace

const char* to_string(MovePhase phase) { return kPhaseNames.at(static_cast<std::size_t>(phase)); }

bool Placement::names(NodeId node) const {
  const auto has = [node](const std::vector<NodeId>& set) { return has_node(set, node); };
  return std::ranges::any_of(replicas, has) || std::ranges::any_of(others, has);
}

Residence Placement::residence(std::size_t i, NodeId node) const {
  const bool is_wanted = has_node(replicas[i], node);
  if (is_moving(i) && has_node(others[i], node) != is_wanted) {
    return is_wanted ? Residence::kArriving : Residence::kLeaving;
  }
  return is_wanted ? Residence::kResident : Residence::kNone;
}

std::vector<NodeId> Placement::holders(std::size_t i) const {
  if (!is_moving(i)) {
    return replicas[i];
  }
  std::vector<NodeId> all;
  std::ranges::set_union(replicas[i], others[i], std::back_inserter(all));
  return all;
}

std::vector<NodeId> Placement::holders(std::size_t i, Residence only) const {
  auto some = holders(i);
  std::erase_if(some, [&](NodeId node) { return residence(i, node) != only; });
  return some;
}

std::size_t Placement::min_voters() const {
  auto fewest = std::min<std::size_t>(wanted_n, replicas.front().size());
  for (std::size_t i = 0; i < replicas.size() && (is_moving() || nodes.empty()); ++i) {
    fewest = std::min({fewest, replicas[i].size(), is_moving(i) ? others[i].size() : fewest});
  }
  return fewest;
}

Bytes encode(const Placement& placement) {
  const auto former = placement.former.empty()
                          ? std::string()
                          : fmt::format(" {}{}", kFormerField, join_sets(placement.former));
  return fmt::format("placement {} {} {} {} {} {} {}{}{}{}\n", placement.number,
                     to_string(placement.phase), placement.complete, placement.wanted_n,
                     join_nodes(placement.nodes), join_nodes(placement.skipped),
                     join_sets(placement.replicas), placement.is_moving() ? " " : "",
                     join_sets(placement.others), former);
}

std::optional<Placement> decode_placement(ByteView line, std::size_t partitions) {
  auto words = split_words(line);
  Placement placement;
  if (!words.empty() && words.back().starts_with(kFormerField)) {
    if (!split_sets(words.back().substr(kFormerField.size()), partitions, placement.former)) {
      return std::nullopt;
    }
    words.pop_back();
  }
  if (words.size() < 8 || words.size() > 9) {
    return std::nullopt;
  }
  const auto number = parse_number<std::uint64_t>(words[1]);
  const auto phase = std::ranges::find(kPhaseNames, words[2]);
  const auto complete = parse_number<std::uint64_t>(words[3]);
  const auto wanted_n = parse_number<std::uint8_t>(words[4]);
  auto nodes = split_nodes(words[5]);
  auto skipped = split_nodes(words[6]);
  if (!number || phase == kPhaseNames.end() || !complete || !wanted_n || !nodes || !skipped) {
    return std::nullopt;
  }
  placement.number = *number;
  placement.phase = static_cast<MovePhase>(phase - kPhaseNames.begin());
  placement.complete = *complete;
  placement.wanted_n = *wanted_n;
  placement.nodes = std::move(*nodes);
  placement.skipped = std::move(*skipped);
  const bool whole = split_sets(words[7], partitions, placement.replicas) &&
                     std::ranges::none_of(placement.replicas, std::ranges::empty) &&
                     split_sets(words.size() > 8 ? words[8] : ByteView(),
                                placement.is_moving() ? partitions : 0, placement.others);
  return whole ? std::optional(std::move(placement)) : std::nullopt;
}

}  // namespace kvorum
