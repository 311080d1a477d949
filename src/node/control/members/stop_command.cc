#include "node/control/members/stop_command.h"

#include <algorithm>
#include <memory>

#include "base/ascii.h"
#include "base/codec.h"
#include "base/parse.h"
#include "model/error_markers.h"
#include "node/base/cluster/peer_request.h"
#include "node/base/version.h"
#include "node/control/members/member_plan.h"
#include "node/control/members/messages.h"
#include "node/control/planning/stop_check.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kMaxVoterSets = 4;

ByteView defect_word(status::Condition defect) {
  return defect == status::Condition::kReady ? "" : to_string(defect);
}

NodeCondition::Replica condition_of(const Partition& partition) {
  const auto& group = partition.raft();
  NodeCondition::Replica replica{group.leader(), group.term()};
  if (partition.integrity().has_alarm()) {
    replica.defect = partition.integrity().quarantined() ? status::Condition::kQuarantined
                                                         : status::Condition::kDiverged;
  } else if (!group.votes()) {
    replica.defect = status::Condition::kNoVote;
  } else if (partition.is_catching_up()) {
    replica.defect = status::Condition::kCatchingUp;
  }
  if (group.role() == raft::Role::kLeader) {
    auto& sets = replica.voter_sets;
    const auto& applied = partition.applied_config();
    sets = {group.config().voters, group.config().outgoing, applied.voters, applied.outgoing};
    std::erase_if(sets, std::ranges::empty);
    sets.erase(std::unique(sets.begin(), sets.end()), sets.end());
  }
  return replica;
}

}  // namespace

Bytes encode_condition(const NodeCondition& condition) {
  Bytes out;
  put_varint(out, condition.table_version);
  put_bytes(out, defect_word(condition.defect));
  put_varint(out, condition.has_full_disk ? 1 : 0);
  put_bytes(out, join_nodes(condition.links));
  for (const auto& [id, replica] : condition.replicas) {
    put_varint(out, id.value());
    put_varint(out, replica.leader.value());
    put_varint(out, replica.term.value());
    put_bytes(out, defect_word(replica.defect));
    put_varint(out, replica.voter_sets.size());
    for (const auto& voters : replica.voter_sets) {
      put_bytes(out, join_nodes(voters));
    }
  }
  return out;
}

std::optional<NodeCondition> decode_condition(ByteView bytes) {
  Reader reader(bytes);
  bool is_valid = true;
  const auto read_defect = [&] {
    const auto word = reader.bytes();
    return word.empty() ? status::Condition::kReady : status::parse_condition(word);
  };
  const auto read_nodes = [&] {
    const auto nodes = split_nodes(reader.bytes());
    is_valid = is_valid && nodes && nodes->size() <= kMaxMembers;
    return nodes.value_or(std::vector<NodeId>());
  };
  NodeCondition condition;
  condition.table_version = reader.varint();
  condition.defect = read_defect();
  condition.has_full_disk = reader.varint() != 0;
  condition.links = read_nodes();
  while (is_valid && !reader.rest().empty()) {
    auto& replica = condition.replicas[PartitionId(static_cast<PartitionId::rep>(reader.varint()))];
    replica = {NodeId(static_cast<NodeId::rep>(reader.varint())), Term(reader.varint()),
               read_defect()};
    const auto sets = reader.varint();
    if (sets > kMaxVoterSets) {
      return std::nullopt;
    }
    replica.voter_sets.resize(sets);
    std::ranges::generate(replica.voter_sets, read_nodes);
  }
  return is_valid && reader.done() ? std::optional(std::move(condition)) : std::nullopt;
}

class StopCommand::SurveyRequest final : public PeerRequest {
 public:
  SurveyRequest(const StopCommand& command, StopQuestion question)
      : PeerRequest(command.cluster_.queries),
        command_(command),
        cluster_(command.cluster_),
        question_(std::move(question)) {}

  Result<void> start(Session& session, const Command&) override {
    const auto& membership = cluster_.membership;
    for (const auto node : question_.nodes) {
      if (!membership.contains(node) && membership.list().find(node) == nullptr &&
          !membership.list().is_removed(node)) {
        return fail(ErrorCode::kGeneric, "{}{}", kUnknownNodeMarker, node.value());
      }
    }
    const MembersMessage message{MembersMessage::Type::kCondition, {}};
    for (const auto node : membership.connected_nodes()) {
      if (cluster_.peer_health.answers(node)) {
        queries_.ask(session.id, message.to_query(cluster_.changes.runtime.self(), node));
      }
    }
    return {};
  }

  void reply(Session& session) override {
    const auto verdict = decide(queries_.take(session.id));
    auto& reply = cluster_.changes.sessions.reply(session);
    reply.map(2);
    reply.bulk("verdict");
    reply.bulk(verdict.kind == status::StopVerdict::Kind::kYes  ? "yes"
               : verdict.kind == status::StopVerdict::Kind::kNo ? "no"
                                                                : "unknown");
    reply.bulk("reasons");
    reply.array(verdict.reasons.size());
    for (const auto& reason : verdict.reasons) {
      reply.bulk(reason);
    }
  }

 private:
  status::StopVerdict decide(const std::vector<Queries::Asked>& asked) const {
    auto table = cluster_.metadata.keyspaces();
    store_founders(table, cluster_.membership);
    const auto view = command_.observer_.view();
    StopSurvey facts{table, view};
    facts.user_levels = command_.sources_.user_levels;
    facts.conditions[view.self] = command_.own_condition();
    for (const auto& [query, answer] : asked) {
      if (auto condition =
              answer && !answer->refused ? decode_condition(answer->reply) : std::nullopt) {
        facts.conditions[query.to] = std::move(*condition);
      }
    }
    std::ranges::copy_if(view.up, std::back_inserter(facts.stalled), [this](NodeId node) {
      return cluster_.peer_health.has_stalled_disk(node);
    });
    return check_stop(facts, question_);
  }

  const StopCommand& command_;
  ClusterModule& cluster_;
  StopQuestion question_;
};

Result<RequestPtr> StopCommand::make_request(Args args) const {
  StopQuestion question;
  for (const auto arg : args) {
    const NodeId node(parse_number<NodeId::rep>(arg).value_or(0));
    if (same_word(arg, "IGNOREFULLDISKS")) {
      question.ignores_full_disks = true;
    } else if (same_word(arg, "IGNOREUNAVOIDABLE")) {
      question.ignores_unavoidable = true;
    } else if (!node || node.value() > kMaxNodeId) {
      return fail(ErrorCode::kGeneric, "the node id must be a number from 1 to {}", kMaxNodeId);
    } else if (!has_node(question.nodes, node)) {
      question.nodes.push_back(node);
    }
  }
  if (question.nodes.empty()) {
    return fail(ErrorCode::kSyntax, "syntax error; try KV.MEMBERS CANSTOP node [node ...]");
  }
  return std::make_unique<SurveyRequest>(*this, std::move(question));
}

void StopCommand::on_query(const Query& query) const {
  cluster_.queries.reply(
      {query.to, query.from, query.id, std::nullopt, encode_condition(own_condition())});
}

NodeCondition StopCommand::own_condition() const {
  NodeCondition condition;
  condition.table_version = cluster_.metadata.keyspaces().version;
  if (!cluster_.metadata.is_formed()) {
    condition.defect = status::Condition::kNotFormed;
  } else if (cluster_.peer_health.has_stalled_disk(cluster_.changes.runtime.self())) {
    condition.defect = status::Condition::kDiskStalled;
  } else {
    condition.defect = sources_.redundancy().value_or(status::Condition::kReady);
  }
  condition.has_full_disk = sources_.has_full_disk();
  condition.links = cluster_.membership.connected_nodes();
  std::erase_if(condition.links, [&](NodeId node) { return !cluster_.peer_health.answers(node); });
  for (const auto& [id, partition] : partitions_) {
    condition.replicas[id] = condition_of(*partition);
  }
  return condition;
}

}  // namespace kvorum::node
