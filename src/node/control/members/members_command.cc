#include "node/control/members/members_command.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>

#include "base/address.h"
#include "base/ascii.h"
#include "base/check.h"
#include "base/parse.h"
#include "node/control/members/healing_notes.h"
#include "node/control/members/member_change.h"
#include "node/control/planning/replacement.h"
#include "node/control/planning/replica_moves.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kMaxHostBytes = 253;

Result<NodeId> parse_node_id(ByteView word) {
  const auto id = parse_number<std::uint32_t>(word);
  if (!id || *id == 0 || *id > kMaxNodeId) {
    return fail(ErrorCode::kGeneric, "the node id must be a number from 1 to {}", kMaxNodeId);
  }
  return NodeId(*id);
}

Result<NodeAddress> parse_node_address(ByteView text, ByteView client_port, ByteView peer_port) {
  const auto host = unbracketed(text);
  const auto is_host_character = [](char c) {
    return (c >= '0' && c <= '9') || (lower(c) >= 'a' && lower(c) <= 'z') ||
           ByteView(".-_:%").find(c) != ByteView::npos;
  };
  if (host.empty() || host.size() > kMaxHostBytes || host.front() == '-' ||
      is_wildcard_host(host) || !std::ranges::all_of(host, is_host_character)) {
    return fail(ErrorCode::kGeneric, "the host must be a name or the address of one machine");
  }
  NodeAddress address{host, parse_number<std::uint16_t>(client_port).value_or(0),
                      parse_number<std::uint16_t>(peer_port).value_or(0)};
  if (address.client_port == 0 || address.peer_port == 0) {
    return fail(ErrorCode::kGeneric, "the port must be a number from 1 to 65535");
  }
  return address;
}

// host port peer-port [ID node] [VIA host]
Result<MemberChange::Action> parse_applicant(Args args) {
  auto address = parse_node_address(args[0], args[1], args[2]);
  if (!address) {
    return std::unexpected(address.error());
  }
  Applicant applicant{std::move(*address)};
  for (std::size_t i = 3; i + 1 < args.size(); i += 2) {
    const auto parsed =
        same_word(args[i], "ID")
            ? parse_node_id(args[i + 1]).transform([&](NodeId id) { applicant.id = id; })
        : same_word(args[i], "VIA")
            ? parse_node_address(args[i + 1], "1", "1").transform([&](const NodeAddress& via) {
                applicant.via = via.host;
              })
            : fail(ErrorCode::kSyntax);
    if (!parsed) {
      return std::unexpected(parsed.error());
    }
  }
  return applicant;
}

void put_field(ReplyWriter& reply, ByteView name, ByteView value) {
  reply.bulk(name);
  reply.bulk(value);
}

void put_field(ReplyWriter& reply, ByteView name, std::uint64_t value) {
  reply.bulk(name);
  reply.integer(static_cast<std::int64_t>(value));
}

// Nobody waits for an absent member to take up a vote.
bool is_cluster_settled(const KeyspaceTable& table, const ClusterView& view) {
  const auto absent = absent_members(table.members, view);
  const auto is_as_wanted = [&](const std::vector<NodeId>& voters) {
    return voters == nodes_except(table.members.voters(), nodes_except(absent, voters));
  };
  return !is_changing(table) && has_wanted_voters(table, view) && view.groups_settled &&
         view.voteless.empty() && !view.configurations.empty() &&
         std::ranges::all_of(view.configurations, is_as_wanted);
}

void reply_move(const MoveStatus& move, ReplyWriter& reply) {
  reply.map(move.counts_bytes ? 8 : 5);
  put_field(reply, "keyspace", move.summary.keyspace);
  put_field(reply, "phase", move.summary.phase);
  put_field(reply, "done", move.summary.done);
  put_field(reply, "total", move.summary.total);
  put_field(reply, "waiting-for", move.summary.waiting_for);
  if (move.counts_bytes) {
    put_field(reply, "done-bytes", move.done_bytes);
    put_field(reply, "total-bytes", move.total_bytes);
    put_field(reply, "obstacle", move.obstacle.text);
  }
}

}  // namespace

class MembersCommand::ProbeRequest final : public Request {
 public:
  ProbeRequest(MembersCommand& command, NodeAddress address)
      : command_(command), address_(std::move(address)) {}

  Result<void> start(Session& session, const Command&) override {
    const bool is_only = command_.probes_.try_emplace(session.id).second;
    CHECK(is_only, "a connection has one probe at a time");
    command_.outgoing_.push_back({session.id, address_.host, address_.peer_port});
    return {};
  }
  bool ready(Session& session) override { return command_.probes_.at(session.id).has_value(); }
  void reply(Session& session) override {
    const auto failure = command_.probes_.extract(session.id).mapped().value_or("no answer");
    auto& reply = command_.cluster_.changes.sessions.reply(session);
    failure.empty()
        ? reply.status("OK")
        : refuse(reply, fmt::format("node {} cannot connect to {}: {}",
                                    command_.cluster_.changes.runtime.self().value(),
                                    join_host_port(address_.host, address_.peer_port), failure));
  }
  void on_disconnect(Session& session) override { command_.probes_.erase(session.id); }

 private:
  MembersCommand& command_;
  NodeAddress address_;
};

Result<RequestPtr> MembersCommand::make_request(Args args) {
  const auto word = args.size() > 1 ? upper(args[1]) : std::string();
  const auto change = [this](MemberChange::Action action) -> RequestPtr {
    return std::make_unique<MemberChange>(cluster_.changes, cluster_.peer_health, observer_,
                                          std::move(action));
  };
  if (word == "ADD" && args.size() >= 5 && args.size() % 2 == 1) {
    return parse_applicant(args.subspan(2)).transform(change);
  }
  if (word == "REMOVE" && args.size() >= 3) {
    const auto has = [options = args.subspan(3)](ByteView name) {
      return std::ranges::any_of(options, [name](ByteView one) { return same_word(one, name); });
    };
    const bool force = has("FORCE");
    const bool ignores_zones = has("IGNOREZONES");
    if (args.size() == 3U + (force ? 1 : 0) + (ignores_zones ? 1 : 0)) {
      return parse_node_id(args[2]).transform(
          [&](NodeId node) { return change(Removal{node, force, ignores_zones}); });
    }
  }
  if (word == "CANCEL" && args.size() <= 3) {
    return (args.size() == 3 ? parse_node_id(args[2]) : NodeId()).transform([&](NodeId node) {
      return change(MemberChange::Cancellation{node});
    });
  }
  if (word == "PROBE" && args.size() == 4) {
    return parse_node_address(args[2], args[3], args[3])
        .transform([this](NodeAddress to) -> RequestPtr {
          return std::make_unique<ProbeRequest>(*this, std::move(to));
        });
  }
  return nullptr;
}

void MembersCommand::reply(Args args, ReplyWriter& reply) const {
  // Only founders answer before they know the users. This is an empty node of an existing cluster.
  if (cluster_.bootstrap.is_blank() && cluster_.bootstrap.formation() &&
      !cluster_.metadata.is_formed()) {
    return reply.error(cluster_.health.not_formed());
  }
  if (args.size() == 1 || (args.size() == 2 && same_word(args[1], "LIST"))) {
    return list(reply);
  }
  if (args.size() == 2 && same_word(args[1], "ADDRESSES")) {
    return list_addresses(reply);
  }
  if (args.size() == 2 && same_word(args[1], "SETTINGS")) {
    return reply.bulk(cluster_.changes.runtime.options().shared_config);
  }
  reply.error(
      {ErrorCode::kSyntax,
       "syntax error; try KV.MEMBERS LIST, REMOVE node [FORCE] [IGNOREZONES], or CANCEL [node]"});
}

// Users without @admin get this reply too.
void MembersCommand::list_addresses(ReplyWriter& reply) const {
  auto table = cluster_.metadata.keyspaces();
  store_founders(table, cluster_.membership);
  reply.map(3);
  put_field(reply, "node", cluster_.changes.runtime.self().value());
  put_field(reply, "bootstrap-id", fmt::format("{:016x}", cluster_.bootstrap.formation().value()));
  reply.bulk("members");
  reply.array(table.members.members.size());
  for (const auto& member : table.members.members) {
    const auto announced = cluster_.membership.announced().find(member.id);
    const bool announces = announced != cluster_.membership.announced().end();
    reply.map(announces ? 4 : 3);
    put_field(reply, "id", member.id.value());
    put_field(reply, "host", member.address.host);
    put_field(reply, "port", member.address.client_port);
    if (announces) {
      put_field(reply, "announced", announced->second.client_text());
    }
  }
}

void MembersCommand::list(ReplyWriter& reply) const {
  const auto view = observer_.view();
  auto table = cluster_.metadata.keyspaces();
  store_founders(table, cluster_.membership);
  const auto& list = table.members;
  const auto notes = describe_healing(table, view);
  auto splitting = table.keyspaces;
  std::erase_if(splitting, [](const auto& one) { return !one.split || !one.split->is_running(); });
  reply.map(7 + (notes.empty() ? 0 : 1) + (splitting.empty() ? 0 : 1));
  put_field(reply, "node", view.self.value());
  put_field(reply, "bootstrap-id", fmt::format("{:016x}", cluster_.bootstrap.formation().value()));
  put_field(reply, "settled", is_cluster_settled(table, view) && splitting.empty() ? 1 : 0);
  put_field(reply, "next-id", list.next_id().value());
  reply.bulk("members");
  reply.array(list.members.size());
  for (const auto& member : list.members) {
    const auto has_vote = [&](const auto& voters) { return has_node(voters, member.id); };
    const bool votes =
        std::ranges::all_of(view.configurations, has_vote) && !has_node(view.voteless, member.id);
    const auto announced = cluster_.membership.announced().find(member.id);
    const bool announces = announced != cluster_.membership.announced().end();
    reply.map((announces ? 8 : 7) + (member.zone.empty() ? 0 : 1) + (member.away ? 1 : 0));
    put_field(reply, "id", member.id.value());
    put_field(reply, "host", member.address.host);
    put_field(reply, "port", member.address.client_port);
    put_field(reply, "peer-port", member.address.peer_port);
    put_field(reply, "state", to_string(member.state));
    put_field(reply, "role", votes ? "voter" : "learner");
    put_field(reply, "link", has_node(view.up, member.id) ? "up" : "down");
    if (!member.zone.empty()) {
      put_field(reply, "zone", member.zone);
    }
    if (announces) {
      put_field(reply, "announced", announced->second.client_text());
    }
    if (member.away) {
      put_field(reply, "away", 1);
    }
  }
  const auto moves = describe_moves(table, view);
  reply.bulk("rebalancing");
  reply.array(moves.size());
  for (const auto& move : moves) {
    reply_move(move, reply);
  }
  put_field(reply, "version", list.version);
  if (!splitting.empty()) {
    reply.bulk("splits");
    reply.array(splitting.size());
    for (const auto& keyspace : splitting) {
      auto fields = cluster_.keyspaces.describe_split(keyspace);
      fields.emplace_back("keyspace", keyspace.name);
      reply.map(fields.size());
      Keyspaces::reply_fields(fields, reply);
    }
  }
  if (!notes.empty()) {
    reply.bulk("healing");
    reply.array(notes.size());
    std::ranges::for_each(notes, [&reply](const std::string& note) { reply.bulk(note); });
  }
}

void MembersCommand::fill_status(status::NodeStatus& result) const {
  const auto& table = cluster_.metadata.keyspaces();
  if (!observer_.clocks().health().silent.empty() || !away_members(table.members).empty()) {
    const auto notes = describe_healing(table, observer_.view());
    result.notes.insert(result.notes.end(), notes.begin(), notes.end());
  }
  if (table.members.version == 0 || !is_changing(table)) {
    return;
  }
  for (const auto& member : table.members.members) {
    if (member.state != MemberState::kActive) {
      result.members.push_back({member.id.value(), to_string(member.state)});
    }
  }
  for (auto& move : describe_moves(table, observer_.view())) {
    result.rebalancing.push_back(std::move(move.summary));
  }
}

void MembersCommand::on_probed(ConnId conn, const std::string& failure) {
  if (const auto probe = probes_.find(conn); probe != probes_.end()) {
    probe->second = failure;
    cluster_.changes.runtime.wake(conn);
  }
}

void MembersCommand::drain(Output& out) { out.probes = std::exchange(outgoing_, {}); }

}  // namespace kvorum::node
