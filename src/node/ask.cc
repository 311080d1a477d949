// What looks at many rows, or at one key's rows on many nodes: KEYS, DBSIZE, SCAN in leaderless
// keyspaces, and KV.SEARCH in all. Rows that this node does not hold are asked of others
// (queries.h). KV.DUMP and KV.DIGEST tell of this node's rows alone: they are for comparing.
#include <algorithm>

#include "base/checksum.h"
#include "kv/kept_reply.h"
#include "node/leaderless/leaderless_reply.h"
#include "node/replica.h"
#include "node/session/gather.h"

namespace kvorum::node {
namespace {

// Those whose rows the command looks at.
std::vector<PartitionId> looked_at(const Keyspace& keyspace, const Command& command) {
  if (command.op == Op::kSearch) {
    return {keyspace.partition_of(slot_of(command.args[0]))};
  }
  const auto all = partitions_of(keyspace);
  if (command.op != Op::kScan) {
    return {all.begin(), all.end()};
  }
  const auto ordinal = scan_ordinal(command);
  return ordinal < all.size() ? std::vector{all[ordinal]} : std::vector<PartitionId>();
}

// [node, row, row, ...]; or [node, "down"], [node, "silent"] or why it refused.
void reply_rows_of(NodeId node, const Gather& rows, ReplyWriter& reply) {
  reply.array(1 + rows.elements());
  reply.integer(node.value());
  rows.replay_elements(reply);
}
void reply_refusal_of(NodeId node, ByteView why, ReplyWriter& reply) {
  reply.array(2);
  reply.integer(node.value());
  reply.bulk(why);
}

Error error_of(const Answer& answer) {
  return {answer.refused.value_or(ErrorCode::kGeneric),
          fmt::format("node {}: {}", answer.from.value(),
                      answer.refused ? answer.reply : Bytes("a malformed answer"))};
}

}  // namespace

std::vector<NodeId> Replica::holders(const Keyspace& keyspace, PartitionId partition) const {
  return keyspace.leaderless() ? keyspace.replicas(partition, options_.members) : options_.members;
}

bool Replica::holds(const Keyspace& keyspace, PartitionId partition) const {
  return keyspace.leaderless() ? leaderless_.core().holds(partition) : find(partition) != nullptr;
}

bool Replica::is_up(NodeId node) const {
  const auto peer = peers_.find(node);
  return peer != peers_.end() && peer->second.up;
}

// One replica that is up per partition, as few nodes as the ring's order gives.
Result<void> Replica::ask_partitions(ConnId conn, const Keyspace& keyspace,
                                     const Command& command) {
  std::map<NodeId, std::vector<PartitionId>> parts;
  for (const auto partition : looked_at(keyspace, command)) {
    if (holds(keyspace, partition)) {
      continue;
    }
    NodeId chosen;
    for (const auto node : holders(keyspace, partition)) {
      if (is_up(node) && (!chosen || (parts.contains(node) && !parts.contains(chosen)))) {
        chosen = node;
      }
    }
    if (!chosen) {
      return fail(ErrorCode::kNoQuorum, "no replica of partition {} is up", partition.value());
    }
    parts[chosen].push_back(partition);
  }
  Bytes encoded;
  encode(command, encoded);
  for (auto& [node, partitions] : parts) {
    queries_.ask(conn, Query{options_.self, node, 0, keyspace.id, std::move(partitions), encoded});
  }
  return {};
}

// KV.DUMP and KV.DIGEST ask nobody.
Result<void> Replica::begin(Session& session, Question& question, const Command& command) {
  if (question.command.empty()) {
    encode(command, question.command);
  }
  const auto& keyspace = *keyspace_of(session);
  if (is_walk(command.op) || command.op == Op::kDbSize) {
    auto here = looked_at(keyspace, command);
    std::erase_if(here, [&](PartitionId partition) { return !holds(keyspace, partition); });
    question.walk = std::make_unique<Walk>(command, std::move(here));
  }
  if (command.op == Op::kDump || command.op == Op::kDigest) {
    return {};
  }
  if (command.op != Op::kSearch) {
    return ask_partitions(session.id, keyspace, command);
  }
  for (const auto node : holders(keyspace, question.terms.partition)) {
    if (node != options_.self && is_up(node)) {
      queries_.ask(
          session.id,
          Query{options_.self, node, 0, keyspace.id, {question.terms.partition}, question.command});
    }
  }
  return {};
}

bool Replica::ready(const Session& session, const Question& question) {
  return queries_.settled(session.id) && fetch_values(session, question) &&
         (question.walk == nullptr || walk_on(session.id, *keyspace_of(session), *question.walk));
}

// Who has not answered is told as silent.
std::optional<Error> Replica::expire(const Session& session, const Asking&) {
  queries_.give_up(session.id);
  return std::nullopt;
}

std::optional<Error> Replica::expire(const Session& session, Question& question) {
  if (!queries_.settled(session.id)) {
    queries_.give_up(session.id);
    question.walk.reset();  // that somebody is silent is all that will be said
  }
  const bool walks = question.walk != nullptr && !question.walk->done();
  if (!walks && fetch_values(session, question)) {
    return std::nullopt;
  }
  queries_.take(session.id);
  return walks ? too_many_rows()
               : Error{ErrorCode::kTimeout, "the disk took too long to give its value"};
}

// The rows of these partitions, which are here.
void Replica::read_inside(const Keyspace& keyspace, const std::vector<PartitionId>& partitions,
                          const Command& command, ReplyWriter& reply) {
  if (!keyspace.leaderless()) {
    const auto& partition = *find(partitions.front());
    partition.machine().read(command, {partition.clock().at(now_.mono)}, reply);
    return;
  }
  const auto& core = leaderless_.core();
  if (command.op != Op::kSearch) {
    return read_rows(core, keyspace, command, common(now_).wall, reply);
  }
  const auto* row = core.table(partitions.front())->find(command.args[0]);
  return row == nullptr ? reply.array(0) : reply_siblings(*row, reply);
}

void Replica::answer(Session& session, const Question& question) {
  const auto command = decoded(question.command);
  const auto asked = queries_.take(session.id);
  const auto& keyspace = *keyspace_of(session);
  auto& reply = connections_.reply(session.id);
  if (question.terms.with_receipt) {
    reply.array(2);
  }
  std::optional<Error> failed;
  if (command.op == Op::kSearch) {
    reply_search(keyspace, asked, command, reply);
  } else {
    failed = reply_inside(keyspace, question, asked, command, reply);
  }
  const bool looks_inside =
      command.op == Op::kDump || command.op == Op::kSearch || command.op == Op::kDigest;
  const auto before = std::pair(session.receipt, session.context);
  auto& receipt = session.receipt;
  receipt = begin_receipt(question.terms);
  receipt.leaderless = keyspace.leaderless();
  if (keyspace.leaderless()) {  // one replica of each partition tells, whatever was asked
    receipt.met = Level{.kind = LevelKind::kQuorum, .w = 1, .r = 1};
  }
  receipt.path = asked.empty() ? Path::kLocal : Path::kCoordinator;
  receipt.replicas = 1;
  receipt.coordinator = options_.self;
  session.context = {};
  if (failed) {
    receipt.outcome = outcome_of(failed->code);
    receipt.path = Path::kNone;
    reply.error(*failed);
  }
  if (question.terms.with_receipt) {
    reply_receipt(session, reply);
  }
  if (looks_inside) {
    std::tie(session.receipt, session.context) = before;
  }
}

void Replica::reply_search(const Keyspace& keyspace, const std::vector<Queries::Asked>& asked,
                           const Command& command, ReplyWriter& reply) {
  const auto partitions = looked_at(keyspace, command);
  auto nodes = holders(keyspace, partitions.front());
  std::sort(nodes.begin(), nodes.end());
  reply.array(nodes.size());
  for (const auto node : nodes) {
    Gather rows;
    if (node == options_.self) {
      read_inside(keyspace, partitions, command, rows);
      reply_rows_of(node, rows, reply);
      continue;
    }
    const auto found = std::find_if(asked.begin(), asked.end(), [node](const Queries::Asked& one) {
      return one.query.to == node;
    });
    if (found == asked.end()) {
      reply_refusal_of(node, "down", reply);
    } else if (found->answer->refused) {
      reply_refusal_of(node, found->answer->reply, reply);
    } else if (!kv::replay(found->answer->reply, rows)) {
      reply_refusal_of(node, "a malformed answer", reply);
    } else {
      reply_rows_of(node, rows, reply);
    }
  }
}

// What is here and what others answered, as one. An error: nothing was replied.
std::optional<Error> Replica::reply_inside(const Keyspace& keyspace, const Question& question,
                                           const std::vector<Queries::Asked>& asked,
                                           const Command& command, ReplyWriter& reply) {
  for (const auto& one : asked) {
    if (one.answer->refused) {
      return error_of(*one.answer);
    }
  }
  if (question.walk != nullptr && is_too_long(*question.walk)) {
    return too_long();
  }
  Gather gather;
  for (const auto& one : asked) {
    if (!kv::replay(one.answer->reply, gather)) {
      return error_of(*one.answer);
    }
  }
  if (question.walk == nullptr) {  // SCAN, KV.DIGEST: here or there
    asked.empty() ? read_inside(keyspace, looked_at(keyspace, command), command, reply)
                  : void(kv::replay(asked.front().answer->reply, reply));
  } else if (asked.empty()) {
    question.walk->reply(reply);
  } else {
    question.walk->reply(gather);
    command.op == Op::kDbSize ? reply.integer(gather.sum()) : gather.replay_as_one(reply);
  }
  return std::nullopt;
}

// The answer to another node's question; none yet: a walk will give it.
Result<std::optional<Bytes>> Replica::look_inside(const Query& query) {
  Reader reader(query.command);
  Command command;
  const bool decoded = decode(reader, command) && reader.done();
  const bool one_key = decoded && command.op == Op::kSearch && command.args.size() == 1;
  Bytes recorded;
  kv::ReplyRecorder recorder(recorded);
  if (decoded && command.op == Op::kTell && command.args.size() == 1) {
    note_text(query.from, command);
    recorder.integer(now_.wall.value());
    return recorded;
  }
  if (decoded && command.op == Op::kHear) {
    recorder.integer(static_cast<std::int64_t>(metadata_.keyspaces().version));
    return recorded;
  }
  const auto* keyspace = metadata_.keyspaces().find(query.keyspace);
  if (keyspace == nullptr) {
    return fail(ErrorCode::kLoading, "it does not know that keyspace yet");
  }
  const bool walks =
      decoded && keyspace->leaderless() &&
      (command.op == Op::kKeys || command.op == Op::kDbSize || command.op == Op::kScan);
  const bool leads = decoded && !keyspace->leaderless() && command.op == Op::kLead;
  if (!walks && !one_key && !leads) {
    return fail(ErrorCode::kRefused, "it does not answer that");
  }
  if (!leads && query.partitions.size() != 1 && command.op != Op::kKeys &&
      command.op != Op::kDbSize) {
    return fail(ErrorCode::kRefused, "it does not answer that");
  }
  if (const auto sure = check_doubt(); !sure && walks) {
    return tl::unexpected(sure.error());
  }
  for (const auto partition : query.partitions) {
    const bool meta = leads && partition == kMetaPartition;
    if (!meta && (!keyspace->has(partition) || !holds(*keyspace, partition))) {
      return fail(ErrorCode::kNoQuorum, "it does not hold partition {}", partition.value());
    }
  }
  if (leads) {
    recorder.integer(hand_over(query));
    return recorded;
  }
  if (command.op == Op::kKeys || command.op == Op::kDbSize) {
    asked_walks_.push_back({query, Walk(command, query.partitions)});
    return std::nullopt;
  }
  read_inside(*keyspace, query.partitions, command, recorder);
  return recorded;
}

void Replica::step(const Query& query, Now now) {
  now_ = now;
  if (auto message = integrity_message(query)) {
    if (auto* const partition = find(query.partitions.front())) {
      partition->integrity().on_message(std::move(*message), now.mono);
    }
    return;
  }
  if (!fetch_values(query) || !has_heard(query)) {
    return held_queries_.push_back(query);
  }
  auto reply = look_inside(query);
  if (!reply) {
    send_answer(query, tl::unexpected(reply.error()));
  } else if (*reply) {
    send_answer(query, std::move(**reply));
  }
}

void Replica::send_answer(const Query& query, Result<Bytes> recorded) {
  if (recorded && recorded->size() > Answer::kMaxBytes) {
    recorded = fail(ErrorCode::kTooLong, "the answer would have {} bytes, and {} is the most",
                    recorded->size(), Answer::kMaxBytes);
  }
  Answer answer{options_.self, query.from, query.id, std::nullopt, Bytes()};
  if (recorded) {
    answer.reply = std::move(*recorded);
  } else {
    answer.refused = recorded.error().code;
    answer.reply = recorded.error().detail;
  }
  queries_.reply(std::move(answer));
}

void Replica::step(Answer answer, Now now) {
  now_ = now;
  if (const auto conn = queries_.answered(std::move(answer))) {
    wake(*conn);
  }
}

}  // namespace kvorum::node
