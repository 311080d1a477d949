#include "node/base/cluster/membership.h"

#include <algorithm>

#include "base/codec.h"

namespace kvorum::node {
namespace {

constexpr ByteView kMembersRecord = "members";
constexpr ByteView kAnnouncedRecord = "announced";
constexpr ByteView kClusterPortsRecord = "cluster-ports";

Bytes encode_cluster_ports(const std::map<NodeId, std::uint16_t>& ports) {
  Bytes out;
  for (const auto& [node, port] : ports) {
    put_varint(out, node.value());
    put_varint(out, port);
  }
  return out;
}

std::map<NodeId, std::uint16_t> decode_cluster_ports(ByteView stored) {
  std::map<NodeId, std::uint16_t> ports;
  for (Reader reader(stored); reader.ok() && !reader.done();) {
    const NodeId node(static_cast<NodeId::rep>(reader.varint()));
    ports[node] = static_cast<std::uint16_t>(reader.varint());
  }
  return ports;
}

}  // namespace

Result<MemberList> read_members(const store::Store& store) {
  return store.record(kMembersRecord).and_then([](const auto& stored) -> Result<MemberList> {
    auto list = stored ? decode_members(*stored) : MemberList();
    if (!list) {
      return fail(ErrorCode::kCorrupt, "the membership record in the data directory is damaged");
    }
    return std::move(*list);
  });
}

store::Operation put_members(const MemberList& list) {
  return store::PutRecord{Bytes(kMembersRecord), encode(list)};
}

Result<void> Membership::open(const store::Store& store) {
  const auto announced = store.record(kAnnouncedRecord);
  const auto ports = store.record(kClusterPortsRecord);
  if (!announced || !ports) {
    return std::unexpected(announced ? ports.error() : announced.error());
  }
  cluster_ports_ = decode_cluster_ports(ports->value_or(Bytes()));
  for (const auto& [node, address] : decode_announced(announced->value_or(Bytes()))) {
    set_announced(node, address);
  }
  announced_due_ = false;
  set_announced(options_.self, options_.announced);
  return read_members(store).and_then([this](const MemberList& list) -> Result<void> {
    adopt(list);
    list_due_ = false;
    if (is_removed()) {
      return fail(ErrorCode::kIdentity,
                  "node {} was removed from the cluster. To add this machine again, start it "
                  "with --join, a new data directory and another node id",
                  options_.self.value());
    }
    return {};
  });
}

bool Membership::contains(NodeId node) const {
  return std::binary_search(nodes_.begin(), nodes_.end(), node);
}

MemberState Membership::own_state() const {
  if (const auto* member = list_.find(options_.self)) {
    return member->state;
  }
  return list_.version == 0 ? MemberState::kActive : MemberState::kLost;
}

// A single node's file may name the loopback address, though others have joined it over the
// network.
NodeAddress Membership::own_address() const {
  const auto configured = options_.addresses.find(options_.self);
  auto address = configured == options_.addresses.end() ? NodeAddress() : configured->second;
  const auto* member = list_.find(options_.self);
  if (member != nullptr && address.is_loopback() && !member->address.is_loopback() &&
      options_.peers_on_network) {
    address.host = member->address.host;
  }
  return address;
}

NodeAddress Membership::address(NodeId node) const {
  const auto routes = node == options_.self ? std::vector{own_address()} : routes_to(node);
  return routes.empty() ? NodeAddress() : routes.front();
}

// This node's file may name a proxy or a translated address, so it holds until the other node
// moves.
std::vector<NodeAddress> Membership::routes_to(NodeId node) const {
  std::vector<NodeAddress> routes;
  const auto add = [&](const std::map<NodeId, NodeAddress>& known) {
    const auto found = known.find(node);
    if (found != known.end() && std::ranges::count(routes, found->second) == 0 &&
        (routes.empty() || !found->second.is_loopback() || own_address().is_loopback())) {
      routes.push_back(found->second);
    }
  };
  add(reported_);
  const auto* member = list_.find(node);
  if (!options_.addresses.contains(node) || member == nullptr || member->moved ||
      !has_node(list_.founders, node)) {
    add(stored_);
  }
  add(options_.addresses);
  return routes;
}

bool Membership::is_up(NodeId node) const {
  const auto peer = peers_.find(node);
  return peer != peers_.end() && peer->second.up;
}

std::vector<NodeId> Membership::connected_nodes() const {
  auto connected = nodes_;
  std::erase_if(connected, [this](NodeId node) { return !is_up(node); });
  return connected;
}

bool Membership::reaches_all() const {
  return std::ranges::all_of(nodes_, [this](NodeId node) { return reaches(node); });
}

Incarnation Membership::incarnation_of(NodeId node) const {
  if (node == options_.self) {
    return options_.incarnation;
  }
  return is_up(node) ? peers_.at(node).hello.incarnation : Incarnation();
}

void Membership::adopt(const MemberList& list) {
  if (list.version <= list_.version || (awaited_recovery_ && list.recovery != awaited_recovery_)) {
    return;
  }
  awaited_recovery_ = Formation();
  list_ = list;
  nodes_ = {options_.self};
  for (const auto& member : list_.members) {
    if (member.id != options_.self && member.state != MemberState::kLost) {
      nodes_.push_back(member.id);
    }
    if (std::exchange(stored_[member.id], member.address) != member.address) {
      reported_.erase(member.id);
    }
  }
  std::ranges::sort(nodes_);
  std::erase_if(peers_,
                [this](const auto& entry) { return !entry.second.up && !contains(entry.first); });
  changed_ = list_due_ = routes_due_ = true;
}

void Membership::on_address(NodeId node, const NodeAddress& address) {
  const auto* member = list_.find(node);
  if (member != nullptr && !address.host.empty() && address != member->address && !is_up(node)) {
    routes_due_ = std::exchange(reported_[node], address) != address || routes_due_;
  }
}

void Membership::on_peer_up(const PeerHello& hello, Instant now) {
  auto& peer = peers_[hello.node];
  peer.up_since = peer.up ? peer.up_since : now;
  peer.up = true;
  peer.hello = hello;
  set_announced(hello.node, hello.announced);
  if (hello.redis_cluster_port != last_cluster_port(hello.node)) {
    std::erase_if(cluster_ports_, [this](const auto& entry) {
      return !contains(entry.first) && !peers_.contains(entry.first);
    });
    cluster_ports_[hello.node] = hello.redis_cluster_port;
    ports_due_ = true;
  }
}

std::uint16_t Membership::last_cluster_port(NodeId node) const {
  const auto found = cluster_ports_.find(node);
  return found != cluster_ports_.end() ? found->second : std::uint16_t{0};
}

void Membership::set_announced(NodeId node, const AnnouncedAddress& address) {
  const bool changed = address.host.empty() ? announced_.erase(node) > 0
                                            : std::exchange(announced_[node], address) != address;
  announced_due_ = announced_due_ || changed;
  if (changed && options_.on_announced) {
    options_.on_announced(announced_);
  }
}

void Membership::on_peer_down(NodeId node, Instant now) {
  peers_[node].up = false;
  peers_[node].down_since = now;
  if (!contains(node)) {
    peers_.erase(node);
  }
}

void Membership::persist(store::Batch& batch) {
  if (std::exchange(list_due_, false)) {
    batch.operations.push_back(put_members(list_));
    batch.sync = true;
  }
  if (std::exchange(ports_due_, false)) {
    batch.operations.emplace_back(
        store::PutRecord{Bytes(kClusterPortsRecord), encode_cluster_ports(cluster_ports_)});
  }
  if (std::exchange(announced_due_, false)) {
    batch.operations.emplace_back(
        store::PutRecord{Bytes(kAnnouncedRecord), encode_announced(announced_)});
  }
}

void Membership::drain(Output& out) {
  out.greet_again = std::exchange(repeat_handshakes_, false);
  out.parted.swap(to_disconnect_);
  if (!std::exchange(routes_due_, false)) {
    return;
  }
  out.removed = is_removed();
  out.peers.emplace();
  for (const auto node : nodes_) {
    if (node != options_.self) {
      out.peers->push_back({node, routes_to(node)});
    }
  }
}

}  // namespace kvorum::node
