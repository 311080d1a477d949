#include "node/replication/query/scatter_read.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "base/checksum.h"
#include "commands/arguments.h"
#include "kv/base/kept_reply.h"
#include "model/cluster/query.h"
#include "model/keyspaces/partitions.h"
#include "model/levels/level.h"
#include "model/slot_filter.h"
#include "node/base/session/combined_reply.h"
#include "node/base/session/gather.h"
#include "node/replication/leaderless/leaderless_reply.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

// Those whose rows the command looks at.
std::vector<PartitionId> looked_at(const Keyspace& keyspace, const Command& command) {
  if (command.op == Op::kSearch) {
    return {keyspace.partition_of(slot_of(command.args[0]))};
  }
  const auto all = partitions_of(keyspace);
  if (command.op != Op::kScan) {
    if (const auto slot = slot_filter_of(command)) {
      return {keyspace.partition_of(*slot)};
    }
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

bool stream_walk(const ScatterRead::Deps& deps, Session& session, Walk& walk, bool with_receipt) {
  if (!deps.sessions.has_room(session)) {
    return true;
  }
  auto& reply = deps.sessions.reply(session);
  if (with_receipt && !walk.has_begun_reply()) {
    reply.array(2);
  }
  const bool is_complete = walk.tell(reply);
  if (!is_complete) {
    deps.runtime.yield(session.id);
  }
  return is_complete;
}

Result<void> ScatterRead::start(Session& session, const Command& command) {
  if (saved_command.empty()) {
    encode(command, saved_command);
  }
  const auto& keyspace = *deps_.keyspaces.of(session);
  if (auto sure = deps_.fencing.check_doubt(); !sure && keyspace.leaderless()) {
    return sure;  // since it was routed
  }
  local_ = looked_at(keyspace, command);
  std::erase_if(local_,
                [&](PartitionId partition) { return !deps_.reader.holds(keyspace, partition); });
  if (is_walk(command.op) || command.op == Op::kDbSize) {
    walk_ = std::make_unique<Walk>(command, local_);
  }
  if ((command.op == Op::kDump || command.op == Op::kDigest) &&
      inspection_ == Inspection::kOwnIfAny && !local_.empty()) {
    return {};
  }
  if (command.op != Op::kSearch) {
    return ask_partitions(session.id, keyspace, command);
  }
  for (const auto node : deps_.groups.complete_holders(terms_.partition)) {
    if (node != deps_.runtime.self() && deps_.membership.is_up(node)) {
      deps_.queries.ask(
          session.id,
          Query{deps_.runtime.self(), node, 0, keyspace.id, {terms_.partition}, saved_command});
    }
  }
  return {};
}

bool ScatterRead::ready(Session& session) {
  if (!is_streaming()) {
    if (!deps_.queries.settled(session.id) || !fetch_value(session)) {
      return false;
    }
    if (walk_ == nullptr) {
      return true;
    }
    const auto& keyspace = *deps_.keyspaces.of(session);
    if (!deps_.reader.continue_scan(session.id, keyspace, *walk_)) {
      return false;
    }
    if (has_asked_ || !check_own(keyspace)) {
      return true;
    }
  }
  return stream_walk(deps_, session, *walk_, terms_.with_receipt);
}

Result<void> ScatterRead::check_own(const Keyspace& keyspace) const {
  auto held = deps_.reader.check_held(keyspace, local_);
  if (held && walk_ != nullptr && deps_.memory.is_too_long(walk_->bytes())) {
    return std::unexpected(MemoryBudget::too_long());
  }
  return held;
}

void ScatterRead::reply(Session& session) {
  const auto command = decoded(saved_command);
  const auto asked = deps_.queries.take(session.id);
  auto& reply = deps_.sessions.reply(session);
  std::optional<Error> failed;
  bool is_leaderless = true;
  if (is_streaming()) {  // the keyspace may have been dropped since
    walk_->reply(reply);
  } else {
    const auto& keyspace = *deps_.keyspaces.of(session);
    is_leaderless = keyspace.leaderless();
    if (terms_.with_receipt) {
      reply.array(2);
    }
    if (command.op == Op::kSearch) {
      reply_search(keyspace, asked, command, reply);
    } else {
      failed = reply_merged(keyspace, asked, command, reply);
    }
  }
  const bool looks_inside =
      command.op == Op::kDump || command.op == Op::kSearch || command.op == Op::kDigest;
  const auto before = std::pair(session.receipt, session.leaderless.context);
  auto& receipt = session.receipt;
  receipt = this->receipt();
  receipt.leaderless = is_leaderless;
  if (is_leaderless) {  // one replica of each partition tells, whatever was asked
    receipt.met = Level{.kind = LevelKind::kQuorum, .w = 1, .r = 1};
  }
  receipt.path = asked.empty() ? Path::kLocal : Path::kCoordinator;
  receipt.replicas = 1;
  receipt.coordinator = deps_.runtime.self();
  session.leaderless.context = {};
  if (failed) {
    receipt.outcome = outcome_of(failed->code);
    receipt.path = Path::kNone;
    reply.error(*failed);
  }
  if (terms_.with_receipt) {
    deps_.tokens.reply_receipt(session, reply);
  }
  if (looks_inside) {
    std::tie(session.receipt, session.leaderless.context) = before;
  }
}

std::optional<Error> ScatterRead::cancel(Session& session) {
  if (!deps_.queries.settled(session.id)) {
    deps_.queries.give_up(session.id);
    walk_.reset();  // that somebody is silent is all that will be said
  }
  const bool walks = walk_ != nullptr && !walk_->done();
  if (!walks && fetch_value(session)) {
    return std::nullopt;
  }
  deps_.queries.take(session.id);
  return walks ? too_many_rows()
               : Error{ErrorCode::kTimeout, "reading the value from disk timed out"};
}

std::optional<Error> ScatterRead::on_keyspace_dropped(Session& session, bool started) {
  if (started) {
    deps_.queries.take(session.id);
  }
  return deps_.keyspaces.missing();
}

Result<void> ScatterRead::ask_partitions(ConnId conn, const Keyspace& keyspace,
                                         const Command& command) {
  std::map<NodeId, std::vector<PartitionId>> parts;
  for (const auto partition : looked_at(keyspace, command)) {
    if (deps_.reader.holds(keyspace, partition)) {
      continue;
    }
    auto nodes = deps_.groups.complete_holders(partition);
    std::erase_if(nodes, [this](NodeId node) { return !deps_.membership.is_up(node); });
    if (nodes.empty()) {
      return fail(ErrorCode::kNoQuorum, "no replica of partition {} is up", partition.value());
    }
    nodes.resize(deps_.health.ranking().sort(partition, nodes));
    const auto asked =
        std::ranges::find_if(nodes, [&](NodeId node) { return parts.contains(node); });
    parts[asked != nodes.end() ? *asked : nodes.front()].push_back(partition);
  }
  has_asked_ = !parts.empty();
  Bytes encoded;
  encode(command, encoded);
  for (auto& [node, partitions] : parts) {
    deps_.queries.ask(
        conn, Query{deps_.runtime.self(), node, 0, keyspace.id, std::move(partitions), encoded});
  }
  return {};
}

bool ScatterRead::fetch_value(const Session& session) {
  const auto command = decoded(saved_command);
  return command.op != Op::kSearch ||
         deps_.reader.fetch_value(terms_.partition, command, session.id);
}

void ScatterRead::reply_search(const Keyspace& keyspace, const std::vector<Queries::Asked>& asked,
                               const Command& command, ReplyWriter& reply) {
  const auto partitions = looked_at(keyspace, command);
  auto nodes = deps_.groups.complete_holders(partitions.front());
  std::sort(nodes.begin(), nodes.end());
  reply.array(nodes.size());
  for (const auto node : nodes) {
    Gather rows;
    if (node == deps_.runtime.self()) {
      if (const auto fits = deps_.reader.check_size(partitions.front(), command); !fits) {
        reply_refusal_of(node, fits.error().detail, reply);
        continue;
      }
      deps_.reader.read(keyspace, partitions, command, rows);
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

std::optional<Error> ScatterRead::reply_merged(const Keyspace& keyspace,
                                               const std::vector<Queries::Asked>& asked,
                                               const Command& command, ReplyWriter& reply) {
  for (const auto& one : asked) {
    if (one.answer->refused) {
      return error_of(*one.answer);
    }
  }
  if (const auto own = check_own(keyspace); !own) {
    return own.error();
  }
  std::vector<ByteView> parts;
  for (const auto& one : asked) {
    Reader reader(one.answer->reply);  // fingerprints may follow the reply to SCAN
    if (parts.emplace_back(kv::take_recorded_value(reader)).empty()) {
      return error_of(*one.answer);
    }
  }
  const auto reply_own = [&](ReplyWriter& out) {
    walk_ != nullptr ? walk_->reply(out) : deps_.reader.read(keyspace, local_, command, out);
  };
  if (asked.empty()) {
    reply_own(reply);
  } else if (command.op == Op::kScan) {
    kv::replay_own(parts.front(), reply);  // it was validated above
  } else {
    Bytes own;
    kv::ReplyRecorder recorder(own);
    reply_own(recorder);
    parts.push_back(own);
    if (!combine_replies(command.op, parts, reply)) {
      return error_of(*asked.front().answer);
    }
  }
  return std::nullopt;
}

}  // namespace kvorum::node
