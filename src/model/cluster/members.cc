#include "model/cluster/members.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/address.h"
#include "base/parse.h"
#include "base/words.h"

namespace kvorum {
namespace {

constexpr std::array kStateNames = {"joining", "active", "leaving", "stopping", "lost"};
constexpr ByteView kNone = "-";

ByteView member_flags(const ClusterMember& member) {
  if (member.away) {
    return member.forced ? "forced,away" : "away";
  }
  return member.forced ? "forced" : kNone;
}

std::optional<ClusterMember> decode_member(ByteView line) {
  const auto words = split_words(line);
  if (words.size() < 9 || words.size() > 10 || words[0] != "member") {
    return std::nullopt;
  }
  const auto id = parse_number<std::uint32_t>(words[1]);
  const auto state = parse_member_state(words[2]);
  const auto client_port = parse_number<std::uint16_t>(words[5]);
  const auto peer_port = parse_number<std::uint16_t>(words[6]);
  if (!id || *id == 0 || !state || !client_port || !peer_port) {
    return std::nullopt;
  }
  return ClusterMember{NodeId(*id),
                       {Bytes(words[4] == kNone ? ByteView() : words[4]), *client_port, *peer_port},
                       *state,
                       words[3] == "voter",
                       words[7] == "moved",
                       words[8].starts_with("forced"),
                       Bytes(words.size() > 9 ? words[9] : ByteView()),
                       words[8].ends_with("away")};
}

}  // namespace

bool NodeAddress::is_loopback() const { return is_loopback_host(host); }

std::string NodeAddress::client_text() const { return join_host_port(host, client_port); }

std::string AnnouncedAddress::client_text() const { return join_host_port(host, client_port); }

const char* to_string(MemberState state) { return kStateNames.at(static_cast<std::size_t>(state)); }

std::optional<MemberState> parse_member_state(ByteView word) {
  const auto found = std::ranges::find(kStateNames, word);
  if (found == kStateNames.end()) {
    return std::nullopt;
  }
  return static_cast<MemberState>(found - kStateNames.begin());
}

const ClusterMember* MemberList::find(NodeId id) const {
  const auto found = std::ranges::find(members, id, &ClusterMember::id);
  return found == members.end() ? nullptr : &*found;
}

ClusterMember* MemberList::find(NodeId id) {
  const auto found = std::ranges::find(members, id, &ClusterMember::id);
  return found == members.end() ? nullptr : &*found;
}

std::vector<NodeId> MemberList::in_state(MemberState state) const {
  std::vector<NodeId> nodes;
  for (const auto& member : members) {
    if (member.state == state) {
      nodes.push_back(member.id);
    }
  }
  return nodes;
}

std::vector<NodeId> MemberList::voters() const {
  std::vector<NodeId> nodes;
  for (const auto& member : members) {
    if (member.voter) {
      nodes.push_back(member.id);
    }
  }
  return nodes;
}

bool MemberList::is_removed(NodeId id) const {
  const auto* member = find(id);
  return member == nullptr ? has_node(removed, id) : member->state == MemberState::kLost;
}

bool MemberList::has_changed() const {
  return !removed.empty() || members.size() != founders.size() ||
         in_state(MemberState::kActive) != founders;
}

NodeId MemberList::next_id() const {
  NodeId highest = members.empty() ? NodeId() : members.back().id;
  for (const auto id : removed) {
    highest = std::max(highest, id);
  }
  return highest.next();
}

Bytes encode(const MemberList& list) {
  Bytes out = fmt::format("members {} {} {} {:x}\n", list.version, join_nodes(list.founders),
                          join_nodes(list.removed), list.recovery.value());
  for (const auto& member : list.members) {
    const auto& address = member.address;
    out += fmt::format("member {} {} {} {} {} {} {} {}{}\n", member.id.value(),
                       to_string(member.state), member.voter ? "voter" : "learner",
                       address.host.empty() ? kNone : ByteView(address.host), address.client_port,
                       address.peer_port, member.moved ? "moved" : kNone, member_flags(member),
                       member.zone.empty() ? "" : " " + member.zone);
  }
  return out;
}

std::optional<MemberList> decode_members(ByteView text) {
  const auto head = split_words(take_until(text, '\n'));
  if (head.size() != 5 || head[0] != "members") {
    return std::nullopt;
  }
  const auto version = parse_number<std::uint64_t>(head[1]);
  auto founders = split_nodes(head[2]);
  auto removed = split_nodes(head[3]);
  const auto recovery = parse_number<std::uint64_t>(head[4], 16);
  if (!version || !founders || founders->empty() || !removed || !recovery) {
    return std::nullopt;
  }
  MemberList list{*version, std::move(*founders), {}, std::move(*removed), Formation(*recovery)};
  while (!text.empty()) {
    auto member = decode_member(take_until(text, '\n'));
    if (!member || (!list.members.empty() && member->id <= list.members.back().id)) {
      return std::nullopt;
    }
    list.members.push_back(std::move(*member));
  }
  return list;
}

Bytes encode_announced(const AnnouncedAddresses& addresses) {
  Bytes out;
  for (const auto& [node, address] : addresses) {
    out += fmt::format("{} {} {} {} {}\n", node.value(), address.host, address.client_port,
                       address.sentinel_port, address.http_port);
  }
  return out;
}

AnnouncedAddresses decode_announced(ByteView text) {
  const auto port = [](ByteView word) { return parse_number<std::uint16_t>(word).value_or(0); };
  AnnouncedAddresses addresses;
  while (!text.empty()) {
    const auto words = split_words(take_until(text, '\n'));
    if (const auto id = words.size() == 5 ? parse_number<std::uint32_t>(words[0]) : std::nullopt) {
      addresses[NodeId(*id)] = {Bytes(words[1]), port(words[2]), port(words[3]), port(words[4])};
    }
  }
  return addresses;
}

bool is_zone_name(ByteView name) {
  constexpr std::size_t kMaxBytes = 63;
  const auto is_alphanumeric = [](char c) {
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
  };
  return !name.empty() && name.size() <= kMaxBytes && is_alphanumeric(name[0]) &&
         std::ranges::all_of(
             name, [&](char c) { return is_alphanumeric(c) || c == '-' || c == '_' || c == '.'; });
}

bool has_node(const std::vector<NodeId>& nodes, NodeId node) {
  return std::ranges::find(nodes, node) != nodes.end();
}

std::string join_nodes(const std::vector<NodeId>& nodes) {
  std::string text;
  for (const auto node : nodes) {
    text += fmt::format("{}{}", text.empty() ? "" : ",", node.value());
  }
  return text.empty() ? std::string(kNone) : text;
}

std::optional<std::vector<NodeId>> split_nodes(ByteView text) {
  std::vector<NodeId> nodes;
  while (!text.empty() && text != kNone) {
    const auto id = parse_number<std::uint32_t>(take_until(text, ','));
    if (!id || *id == 0) {
      return std::nullopt;
    }
    nodes.emplace_back(*id);
  }
  return nodes;
}

}  // namespace kvorum
