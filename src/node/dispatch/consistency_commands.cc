#include "node/dispatch/consistency_commands.h"

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "base/ascii.h"
#include "base/checksum.h"
#include "base/mutant.h"
#include "commands/commands.h"
#include "model/keyspaces/keyspace.h"
#include "model/keyspaces/partitions.h"
#include "model/levels/level.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

// Three more fields of KV.WHERE.
void reply_placement(const Keyspace& keyspace, PartitionId id, ReplyWriter& reply) {
  reply.bulk("slots");
  reply.array(2);
  reply.integer(first_slot(keyspace, id));
  reply.integer(first_slot(keyspace, id.next()) - 1);
  for (const auto residence : {Residence::kArriving, Residence::kLeaving}) {
    const auto nodes = keyspace.placement.holders(keyspace.ordinal(id), residence);
    reply.bulk(residence == Residence::kArriving ? "arriving" : "leaving");
    reply.array(nodes.size());
    for (const auto node : nodes) {
      reply.integer(node.value());
    }
  }
}

void forget_seen(Session& session) {
  session.see(PartitionId(), Index());
  for (auto& [partition, bound] : session.other_bounds) {
    bound = Index();
  }
  session.leaderless.token = {};
}

}  // namespace

void ConsistencyCommands::bind(Handlers& handlers) {
  handlers.on_reply(Handler::kKvLevel, std::bind_front(&ConsistencyCommands::set_level, this));
  handlers.on_reply(Handler::kKvSession,
                    std::bind_front(&ConsistencyCommands::session_token, this));
  handlers.on_reply(Handler::kKvWhere, std::bind_front(&ConsistencyCommands::where, this));
  handlers.on_reply(Handler::kKvReceipt, [this](Session& session, Args, ReplyWriter& reply) {
    deps_.tokens.reply_receipt(session, reply);
  });
}

void ConsistencyCommands::set_level(Session& session, Args args, ReplyWriter& reply) {
  auto read = session.read_level, write = session.write_level;
  for (std::size_t i = 1; i < args.size();) {
    const auto word = upper(args[i]);
    const bool named = word == "READ" || word == "WRITE";
    if (named && i + 1 == args.size()) {
      return reply.error({ErrorCode::kSyntax, {}});
    }
    const auto text = args[named ? i + 1 : i];
    std::optional<Level> asked;
    if (upper(text) != "DEFAULT") {
      const auto level = parse_level(text);
      if (!level) {
        return reply.error(level.error());
      }
      asked = *level;
    }
    (word == "WRITE" ? write : read) = asked;
    if (!named) {
      write = asked;
    }
    i += named ? 2 : 1;
  }
  const auto* keyspace = deps_.keyspaces.of(session);
  const auto forming = Keyspace();
  const auto met_read =
      deps_.levels.resolve(keyspace == nullptr ? forming : *keyspace, read, false);
  const auto met_write =
      deps_.levels.resolve(keyspace == nullptr ? forming : *keyspace, write, true);
  for (const auto* met : {&met_read, &met_write}) {
    if (!*met) {
      return reply.error(met->error());
    }
  }
  session.read_level = read;
  session.write_level = write;
  if (args.size() > 1) {
    return reply.status("OK");
  }
  const auto* user = session.login.user;
  const auto users_level = user != nullptr ? user->level : std::nullopt;
  reply.map(2);
  reply.bulk("read");
  reply.bulk(to_string(read.value_or(users_level.value_or(*met_read))));
  reply.bulk("write");
  reply.bulk(to_string(write.value_or(users_level.value_or(*met_write))));
}

void ConsistencyCommands::session_token(Session& session, Args args, ReplyWriter& reply) {
  if (args.size() == 1) {
    const auto* keyspace = deps_.keyspaces.of(session);
    return reply.bulk(keyspace != nullptr && keyspace->leaderless()
                          ? deps_.tokens.format(session)
                          : to_string(SessionToken{deps_.cluster.token_id(), session.seen_partition,
                                                   session.seen_index}));
  }
  session.audit_number = 0;
  const bool fresh = same_word(args[1], "NEW");
  if (args.size() > (fresh ? 3U : 2U)) {
    return refuse(reply, "wrong number of arguments for 'kv.session' command");
  }
  if (fresh && args.size() == 2) {
    forget_seen(session);
    return reply.status("OK");
  }
  if (deps_.tokens.is_token(args.back())) {
    const auto token = deps_.tokens.parse(args.back());
    if (!token) {
      return reply.error(token.error());
    }
    if (fresh) {
      forget_seen(session);
    }
    session.leaderless.token.merge(*token);
    return reply.status("OK");
  }
  const auto token = parse_token(args.back());
  if (!token) {
    return reply.error(token.error());
  }
  if (!deps_.cluster.accepts_token(token->cluster)) {
    return reply.error(
        {ErrorCode::kToken,
         "the session token belongs to another cluster, or is from before a recovery"});
  }
  // No read can miss a write of a dropped partition.
  const bool is_dropped =
      deps_.metadata.is_dropped(token->partition) && !KVORUM_MUTANT(kDroppedToken);
  const bool sets_bound = token->index && !is_dropped;
  if (sets_bound && deps_.partitions.find(token->partition) == nullptr &&
      deps_.groups.residence(token->partition, deps_.runtime.self()) != Residence::kNone) {
    return reply.error({ErrorCode::kToken,
                        "the session token refers to a partition that this cluster does not have"});
  }
  if (fresh) {
    forget_seen(session);
  }
  if (sets_bound) {
    session.see(token->partition, std::max(token->index, session.lower_bound(token->partition)));
  }
  reply.status("OK");
}

void ConsistencyCommands::where(const Session& session, Args args, ReplyWriter& reply) {
  const auto* keyspace = deps_.keyspaces.of(session);
  if (keyspace == nullptr) {
    return reply.error(deps_.keyspaces.missing());
  }
  const auto slot = slot_of(args[1]);
  const auto id = keyspace->partition_of(slot);
  const auto nodes = [&reply](const std::vector<NodeId>& all) {
    for (const auto node : all) {
      reply.integer(node.value());
    }
  };
  if (keyspace->leaderless()) {
    const auto replicas = keyspace->replicas(id, deps_.cluster.membership.founders());
    reply.map(3);
    reply.bulk("slot");
    reply.integer(slot.value());
    reply.bulk("partition");
    reply.integer(id.value());
    reply.bulk("nodes");
    reply.array(replicas.size());
    return nodes(replicas);
  }

  reply.map(keyspace->is_placed() ? 7 : 4);
  reply.bulk("slot");
  reply.integer(slot.value());
  reply.bulk("partition");
  reply.integer(id.value());
  reply.bulk("leader");
  reply.integer(deps_.groups.leadership(id).leader.value());
  reply.bulk("nodes");
  raft::Config config;
  if (keyspace->is_placed()) {
    config.voters = keyspace->placement.holders(keyspace->ordinal(id));
  } else if (const auto* replica = deps_.partitions.find(id)) {
    config = replica->raft().config();
  }
  reply.array(config.voters.size() + config.learners.size());
  nodes(config.voters);
  nodes(config.learners);
  if (keyspace->is_placed()) {
    reply_placement(*keyspace, id, reply);
  }
}

}  // namespace kvorum::node
