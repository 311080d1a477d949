#include "node/control/members/recovery.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <set>
#include <utility>

#include "base/ascii.h"
#include "base/mutant.h"
#include "base/parse.h"
#include "model/error_markers.h"
#include "node/base/cluster/forming.h"
#include "node/base/cluster/peer_request.h"
#include "node/control/members/member_plan.h"
#include "node/control/members/replica_choice.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

// This node's catalog may lag, so a partition that it does not know yet is no error.
bool has_valid_partitions(const RecoveryPlan& plan, const Metadata& metadata) {
  const auto exists = [&plan](const auto& entry) { return entry.first < plan.first_unopened; };
  const auto can_be_placed = [&](const auto& entry) {
    return exists(entry) && entry.first != kMetaPartition && !metadata.is_leaderless(entry.first);
  };
  return (!plan.coordinator || std::ranges::all_of(plan.heirs, exists)) &&
         std::ranges::all_of(plan.holders, can_be_placed) && std::ranges::is_sorted(plan.emptied);
}

// A survivor that lacks a switch which another one has, or 0.
NodeId find_unswitched(const std::vector<Survey>& surveys) {
  const auto newest = newest_table(surveys);
  const auto found = std::ranges::find_if(
      surveys, [&newest](const Survey& one) { return lacks_switch(one.table, newest); });
  return found == surveys.end() || KVORUM_MUTANT(kSurveyBeforeSwitch) ? NodeId() : found->node;
}

}  // namespace

// Replies with the Survey of each node.
class Recovery::StepRequest final : public PeerRequest {
 public:
  StepRequest(Recovery& recovery, const MembersMessage& message, std::vector<NodeId> nodes)
      : PeerRequest(recovery.deps_.cluster.queries),
        recovery_(recovery),
        query_(message.to_query(recovery.deps_.runtime.self(), NodeId())),
        nodes_(std::move(nodes)),
        is_survey_(message.type == MembersMessage::Type::kSurvey ||
                   message.type == MembersMessage::Type::kPrepare) {}

  Result<void> start(Session& session, const Command&) override {
    const auto& membership = recovery_.deps_.cluster.membership;
    const auto is_down = [&](NodeId node) {
      return node != query_.from && !membership.is_up(node);
    };
    if (nodes_.empty()) {
      nodes_ = membership.nodes();
      std::erase_if(nodes_, is_down);
    } else if (!has_node(nodes_, query_.from) || std::ranges::any_of(nodes_, is_down)) {
      return fail(ErrorCode::kNoQuorum, "this node is not in contact with all of {}",
                  name_nodes(nodes_));
    }
    for (const auto node : nodes_) {
      query_.to = node;
      node == query_.from ? recovery_.on_query(queries_.ask_self(session.id, query_))
                          : void(queries_.ask(session.id, query_));
    }
    return {};
  }

  void reply(Session& session) override {
    const auto asked = queries_.take(session.id);
    auto& reply = recovery_.deps_.cluster.changes.sessions.reply(session);
    std::vector<Survey> surveys;
    for (const auto& [query, answer] : asked) {
      if (!answer || answer->refused) {
        return refuse(
            reply, fmt::format("node {}: {}", query.to.value(), answer ? answer->reply : "silent"));
      }
      if (auto survey = is_survey_ ? Survey::decode(answer->reply) : std::nullopt) {
        surveys.push_back(std::move(*survey));
      }
    }
    if (const auto node = surveys.empty() ? NodeId() : find_unswitched(surveys)) {
      return refuse(reply, fmt::format("node {} is finishing a split; try again", node.value()));
    }
    reply.array(asked.size());
    for (const auto& one : asked) {
      reply.bulk(one.answer ? one.answer->reply : Bytes());
    }
  }

 private:
  Recovery& recovery_;
  Query query_;
  std::vector<NodeId> nodes_;  // empty: all that can be reached
  bool is_survey_;
};

Result<RequestPtr> Recovery::make_request(Args args) {
  using Type = MembersMessage::Type;
  if (args.size() == 2 && same_word(args[1], "SURVEY")) {
    return std::make_unique<StepRequest>(*this, MembersMessage{Type::kSurvey, {}},
                                         std::vector<NodeId>());
  }
  const auto id = args.size() == 4 ? parse_number<std::uint64_t>(args[2], 16).value_or(0) : 0;
  std::optional<std::vector<NodeId>> nodes;
  auto type = Type::kPrepare;
  if (id != 0 && same_word(args[1], "PREPARE")) {
    nodes = split_nodes(args[3]);
  } else if (id != 0 && same_word(args[1], "CHOOSE")) {
    type = Type::kChoose;
    nodes = ReplicaChoice::decode(args[3]).value_or(ReplicaChoice()).survivors;
  } else if (id != 0 && same_word(args[1], "COMMIT")) {
    type = Type::kCommit;
    nodes = RecoveryPlan::decode(args[3]).value_or(RecoveryPlan()).survivors;
  }
  if (!nodes || nodes->empty()) {
    return fail(ErrorCode::kSyntax);
  }
  const MembersMessage message{type, Formation(id), args[3]};
  return std::make_unique<StepRequest>(*this, message, std::move(*nodes));
}

void Recovery::on_query(const Query& query) {
  const auto message = MembersMessage::of(query).value_or(MembersMessage());
  if (message.type == MembersMessage::Type::kTable) {
    deps_.cluster.metadata.offer(decode_keyspaces(message.body).value_or(KeyspaceTable()));
    return;
  }
  share_table();
  const bool is_loading =
      deps_.partitions.any([](const Partition& one) { return one.loader() != nullptr; });
  if (is_loading && message.type == MembersMessage::Type::kSurvey) {
    return answer(query, fail(ErrorCode::kLoading, "node {} is loading a replica; try again",
                              deps_.runtime.self().value()));
  }
  if (message.type == MembersMessage::Type::kChoose) {
    return answer(query, choose(message));
  }
  if (message.type != MembersMessage::Type::kPrepare) {
    return answer(query,
                  message.type == MembersMessage::Type::kCommit ? commit(message) : Result<void>());
  }
  if (const auto prepared = prepare(message); !prepared) {
    return answer(query, prepared);
  }
  waiting_.push_back(query);
  ticket_.reset();
}

void Recovery::share_table() const {
  const auto& table = deps_.cluster.metadata.keyspaces();
  const auto was_split = [](const Keyspace& one) { return !one.former_layouts.empty(); };
  if (std::ranges::none_of(table.keyspaces, was_split) || KVORUM_MUTANT(kSurveyBeforeSwitch)) {
    return;
  }
  const auto body = kvorum::encode(table);
  const MembersMessage message{MembersMessage::Type::kTable, {}, body};
  for (const auto node : deps_.cluster.membership.connected_nodes()) {
    deps_.cluster.queries.tell(message.to_query(deps_.runtime.self(), node));
  }
}

void Recovery::persisted(std::uint64_t ticket) {
  if (ticket_ && *ticket_ <= ticket) {
    ticket_.reset();
    for (const auto& query : std::exchange(waiting_, {})) {
      answer(query, {});
    }
  }
}

void Recovery::answer(const Query& query, const Result<void>& done) {
  Answer answer{query.to, query.from, query.id, std::nullopt,
                done ? survey().encode() : done.error().detail};
  if (!done) {
    answer.refused = done.error().code;
  }
  if (query.from != deps_.runtime.self()) {
    deps_.cluster.queries.reply(std::move(answer));
  } else if (const auto conn = deps_.cluster.queries.answered(std::move(answer))) {
    deps_.runtime.wake(*conn);
  }
}

// A placed replica that was copied here is complete once its log has its promotion. Other
// partitions also have learners that never get a vote.
bool Recovery::is_partial(const Partition& partition) const {
  const auto& group = partition.raft();
  if (group.config().placement != 0 || deps_.ordered.groups.placement_number(partition.id()) != 0) {
    return !group.votes() || (partition.is_incomplete() && group.config().placement == 0);
  }
  return !group.votes() && (!group.last_index() || partition.is_catching_up() ||
                            deps_.cluster.membership.own_state() == MemberState::kJoining);
}

Survey Recovery::survey() const {
  const auto& membership = deps_.cluster.membership;
  Survey survey{
      deps_.runtime.self(), membership.connected_nodes(), deps_.cluster.metadata.keyspaces(), {}};
  if (membership.list().version != 0) {
    survey.table.members = membership.list();
  } else {
    // After a COMMIT, group 0 may apply a first list that Membership does not adopt.
    store_founders(survey.table, membership);
    survey.table.members.version = std::max<std::uint64_t>(survey.table.members.version, 1);
  }
  for (const auto& [id, partition] : deps_.partitions) {
    const auto& group = partition->raft();
    const auto health = partition->integrity().health();
    survey.groups[id] = {group.term(),
                         group.last_term(),
                         group.last_index(),
                         group.commit(),
                         group.votes() && !deps_.copy.is_waiting(),
                         group.leader() != NodeId(),
                         group.config().voters,
                         group.config().placement,
                         is_partial(*partition),
                         health,
                         health == ReplicaHealth::kSound ? Index() : group.first_index()};
  }
  survey.absent_term = deps_.ordered.lifecycle.highest_deleted_term();
  for (const auto& [id, group] : deps_.ordered.groups.all()) {
    survey.absent_term = std::max(survey.absent_term, group.term);
  }
  return survey;
}

// Only what the survivors themselves can see is checked here; the tool also looks for the others.
Result<void> Recovery::prepare(const MembersMessage& message) {
  auto& membership = deps_.cluster.membership;
  const auto survivors = split_nodes(message.body).value_or(std::vector<NodeId>());
  for (const auto node : membership.connected_nodes()) {
    if (!has_node(survivors, node)) {
      return fail(ErrorCode::kRefused, "node {} answers, so it is not lost", node.value());
    }
  }
  if (std::exchange(prepared_, message.recovery) != message.recovery) {
    deps_.runtime.log(LogLevel::kWarn,
                      fmt::format("recovery {:016x}: the cluster continues with only {}",
                                  message.recovery.value(), name_nodes(survivors)));
  }
  deps_.cluster.bootstrap.renew(message.recovery);
  return {};
}

Result<void> Recovery::check_prepared(const MembersMessage& message) const {
  if (prepared_ != message.recovery) {
    return fail(ErrorCode::kRefused, "it was not prepared for this recovery, or has restarted");
  }
  return {};
}

Result<void> Recovery::choose(const MembersMessage& message) {
  const auto choice = ReplicaChoice::decode(message.body);
  if (!choice) {
    return fail(ErrorCode::kSyntax);
  }
  return check_prepared(message).transform([&] {
    std::set<PartitionId> discarded;
    for (const auto& [id, decision] : choice->partitions) {
      auto* const partition = deps_.partitions.find(id);
      if (partition != nullptr && has_node(decision.discarded, deps_.runtime.self())) {
        discarded.insert(id);
      } else if (partition != nullptr && decision.source) {
        partition->mutable_integrity().continue_from(decision.source, decision.replicas,
                                                     decision.log_end);
      }
    }
    deps_.completion.discard(std::move(discarded));
  });
}

Result<void> Recovery::commit(const MembersMessage& message) {
  const auto plan = RecoveryPlan::decode(message.body);
  if (!plan) {
    return fail(ErrorCode::kSyntax);
  }
  if (!has_valid_partitions(*plan, deps_.cluster.metadata)) {
    return fail(ErrorCode::kRefused, "the recovery plan has an invalid partition number");
  }
  return check_prepared(message).transform([&] {
    prepared_.reset();
    deps_.completion.begin(message.recovery, *plan);
  });
}

}  // namespace kvorum::node
