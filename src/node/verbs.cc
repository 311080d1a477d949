// What the node answers by itself, when the request reaches the front of its connection's queue.
#include "base/ascii.h"
#include "base/check.h"
#include "base/checksum.h"
#include "base/parse.h"
#include "base/shown_text.h"
#include "kv/glob.h"
#include "model/receipt.h"
#include "node/ordered/repair_command.h"
#include "node/replica.h"

namespace kvorum::node {
namespace {

void ok(ReplyWriter& reply) { reply.status("OK"); }

void refuse(ReplyWriter& reply, std::string text) {
  reply.error({ErrorCode::kGeneric, std::move(text)});
}

void quit(const Session& session, Connections& connections) {
  ok(connections.reply(session.id));
  connections.close_after_replies(session.id);
}

void reset(Session& session) {
  session.name.clear();
  session.keyspace = KeyspaceId();
  session.read_level.reset();
  session.write_level.reset();
  session.protocol = 2;
}

void reply_time(WallMs time, ReplyWriter& reply) {
  reply.array(2);
  reply.bulk(std::to_string(time.value() / 1000));
  reply.bulk(std::to_string(time.value() % 1000 * 1000));
}

}  // namespace

void Replica::answer(Session& session, const NodeCommand& command) {
  const auto args = unpack(command.words);
  auto& reply = connections_.reply(session.id);
  switch (command.verb) {
    case Verb::kPing:
      return args.size() > 1 ? reply.bulk(args[1]) : reply.status("PONG");
    case Verb::kEcho:
      return reply.bulk(args[1]);
    case Verb::kHello:
      return hello(session, args, reply);
    case Verb::kAuth:
      return authenticate(session, args, reply);
    case Verb::kAcl:
      return acl(session, args, reply);
    case Verb::kClient:
      return client(session, args, reply);
    case Verb::kSlowLog:
    case Verb::kLatency:
      return slow_.answer(args, reply);
    case Verb::kCommand:
      return reply_command(args, reply);
    case Verb::kConfig:
      return config(args, reply);
    case Verb::kInfo:
      return reply.bulk(info(std::span(args).subspan(1)));
    case Verb::kTime:
      return reply_time(common(now_).wall, reply);
    case Verb::kWait:
      return wait(session, args, reply);
    case Verb::kSelect:
      return select(session, args, reply);
    case Verb::kQuit:
      return quit(session, connections_);
    case Verb::kReset:
      return begin_anew(session, reply);
    case Verb::kMulti:
    case Verb::kDiscard:
    case Verb::kUnwatch:
      return ok(reply);
    case Verb::kQueued:
      return reply.status("QUEUED");
    case Verb::kExec:
      return reply.array(0);
    case Verb::kKvLevel:
      return set_level(session, args, reply);
    case Verb::kKvReceipt:
      return reply_receipt(session, reply);
    case Verb::kKvSession:
      return session_token(session, args, reply);
    case Verb::kKvStatus:
      return reply.bulk(status());
    case Verb::kKvReady:
      return reply.bulk(fmt::format("reads:{} writes:{}", readiness(false), readiness(true)));
    case Verb::kKvWhere:
      return where(session, args, reply);
    case Verb::kKvKeyspace:
      return keyspace(args, reply);
    case Verb::kKvConflicts:
      return conflicts(session, args, reply);
    case Verb::kKvRepair:
    case Verb::kKvFault:
      return integrity_command(args, partitions_, reply);
    case Verb::kKvAt:
    case Verb::kKvContext:
    case Verb::kKvIf:
      return refuse(reply, "wrong number of arguments for '" + lower(args[0]) + "' command");
    default:
      return refuse(reply, "that is no command of its own");
  }
}

// RESET
void Replica::begin_anew(Session& session, ReplyWriter& reply) {
  reset(session);
  enter(session);
  connections_.set_protocol(session.id, 2);
  reply.status("RESET");
}

// WAIT numreplicas timeout: what the write before it was acknowledged with, so nothing is left to
// wait for.
void Replica::wait(const Session& session, std::span<const ByteView> args, ReplyWriter& reply) {
  for (const auto arg : args.subspan(1)) {
    if (!parse_number<std::int64_t>(arg)) {
      return reply.error({ErrorCode::kNotInteger, {}});
    }
  }
  if (*parse_number<std::int64_t>(args[2]) < 0) {
    return refuse(reply, "timeout is negative");
  }
  const auto* keyspace = keyspace_of(session);
  std::size_t have = metadata_.voters().size() / 2 + 1;
  if (keyspace != nullptr && keyspace->leaderless()) {
    have = session.receipt.wrote ? session.receipt.replicas : keyspace->w;
  }
  reply.integer(static_cast<std::int64_t>(have) - 1);
}

Result<void> Replica::begin(Session& session, const FaultRequest& request) {
  const auto words = unpack(request.words);
  faults_.begin(session.id, std::span(words).subspan(1), now_);
  return {};
}

void Replica::answer(Session& session, const FaultRequest&) {
  faults_.finish(session.id, connections_.reply(session.id), now_);
}

// HELLO [2|3] [AUTH user password] [SETNAME name]
void Replica::hello(Session& session, std::span<const ByteView> args, ReplyWriter& reply) {
  int protocol = session.protocol;
  if (args.size() > 1) {
    const auto asked = parse_number<int>(args[1]);
    if (!asked) {
      return refuse(reply, "Protocol version is not an integer or out of range");
    }
    if (*asked != 2 && *asked != 3) {
      return reply.error({ErrorCode::kNoProto, {}});
    }
    protocol = *asked;
  }
  std::string name = session.name;
  std::span<const ByteView> login;
  for (std::size_t i = 2; i < args.size();) {
    const auto word = upper(args[i]);
    if (word == "SETNAME" && i + 1 < args.size()) {
      name = args[i + 1];
      if (const auto fits = check_client_name(name); !fits) {
        return reply.error(fits.error());
      }
      i += 2;
    } else if (word == "AUTH" && i + 2 < args.size()) {
      login = args.subspan(i + 1, 2);
      i += 3;
    } else {
      return refuse(reply, "Syntax error in HELLO option '" + std::string(args[i]) + "'");
    }
  }
  if (!login.empty()) {
    if (const auto done = log_in(session, login[0], login[1], "HELLO"); !done) {
      return reply.error(done.error());
    }
  }
  if (session.user == nullptr) {
    return reply.error(
        {ErrorCode::kNoAuth, "HELLO needs a login: HELLO <protover> AUTH <username> <password>"});
  }
  session.name = name;
  session.protocol = protocol;
  connections_.set_protocol(session.id, protocol);
  auto& out = connections_.reply(session.id);
  out.map(8);
  out.bulk("server");
  out.bulk("redis");
  out.bulk("version");
  out.bulk("7.2.0");
  out.bulk("kvorum_version");
  out.bulk(options_.version);
  out.bulk("proto");
  out.integer(protocol);
  out.bulk("id");
  out.integer(static_cast<std::int64_t>(session.id.value()));
  out.bulk("mode");
  out.bulk("standalone");
  out.bulk("role");
  out.bulk("master");
  out.bulk("modules");
  out.array(0);
}

void Replica::select(Session& session, std::span<const ByteView> args, ReplyWriter& reply) {
  if (const auto* keyspace = metadata_.keyspaces().find(args[1])) {
    session.keyspace = keyspace->id;
    return ok(reply);
  }
  if (!metadata_.is_formed()) {
    // `main` is what a connection begins with.
    return args[1] == "0" || args[1] == "main" ? ok(reply) : reply.error(not_formed());
  }
  const auto number = parse_number<int>(args[1]);
  if (number && *number > 0 && *number < static_cast<int>(kMostDatabases)) {
    return refuse(
        reply, fmt::format("DB index is out of range; KV.KEYSPACE CREATE db{} makes it", *number));
  }
  refuse(reply, number ? "DB index is out of range" : "no such keyspace");
}

// KV.LEVEL | KV.LEVEL default | KV.LEVEL <level> | KV.LEVEL [read <level>] [write <level>]
void Replica::set_level(Session& session, std::span<const ByteView> args, ReplyWriter& reply) {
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
  const auto* keyspace = keyspace_of(session);
  const auto forming = Keyspace();
  const auto met_read = met_by(keyspace == nullptr ? forming : *keyspace, read, false);
  const auto met_write = met_by(keyspace == nullptr ? forming : *keyspace, write, true);
  for (const auto* met : {&met_read, &met_write}) {
    if (!*met) {
      return reply.error(met->error());
    }
  }
  session.read_level = read;
  session.write_level = write;
  if (args.size() > 1) {
    return ok(reply);
  }
  reply.map(2);
  reply.bulk("read");
  reply.bulk(to_string(read.value_or(*met_read)));
  reply.bulk("write");
  reply.bulk(to_string(write.value_or(*met_write)));
}

void Replica::forget_seen(Session& session) {
  session.seen_partition = PartitionId();
  session.seen_index = Index();
  session.token = {};
}

void Replica::session_token(Session& session, std::span<const ByteView> args, ReplyWriter& reply) {
  if (args.size() == 1) {
    const auto* keyspace = keyspace_of(session);
    return reply.bulk(keyspace != nullptr && keyspace->leaderless()
                          ? leaderless_token(session)
                          : to_string(SessionToken{options_.cluster, session.seen_partition,
                                                   session.seen_index}));
  }
  const bool fresh = same_word(args[1], "NEW");
  if (args.size() > (fresh ? 3U : 2U)) {
    return refuse(reply, "wrong number of arguments for 'kv.session' command");
  }
  if (fresh && args.size() == 2) {
    forget_seen(session);
    return ok(reply);
  }
  if (is_leaderless_token(args.back())) {
    const auto token = parse_leaderless_token(args.back());
    if (!token) {
      return reply.error(token.error());
    }
    if (fresh) {
      forget_seen(session);
    }
    session.token.merge(*token);
    return ok(reply);
  }
  const auto token = parse_token(args.back());
  if (!token) {
    return reply.error(token.error());
  }
  if (token->cluster != options_.cluster) {
    return reply.error({ErrorCode::kToken, "that session token is another cluster's"});
  }
  if (token->index && find(token->partition) == nullptr) {
    return reply.error(
        {ErrorCode::kToken, "that session token names no partition of this cluster"});
  }
  if (fresh) {
    forget_seen(session);
  }
  if (fresh || (token->index && (token->partition != session.seen_partition ||
                                 token->index > session.seen_index))) {
    session.seen_partition = token->partition;
    session.seen_index = token->index;
  }
  ok(reply);
}

void Replica::where(const Session& session, std::span<const ByteView> args, ReplyWriter& reply) {
  const auto* keyspace = keyspace_of(session);
  if (keyspace == nullptr) {
    return reply.error(no_keyspace());
  }
  const auto slot = slot_of(args[1]);
  const auto id = keyspace->partition_of(slot);
  const auto nodes = [&reply](const std::vector<NodeId>& all) {
    for (const auto node : all) {
      reply.integer(node.value());
    }
  };
  if (keyspace->leaderless()) {
    const auto replicas = keyspace->replicas(id, options_.members);
    reply.map(3);
    reply.bulk("slot");
    reply.integer(slot.value());
    reply.bulk("partition");
    reply.integer(id.value());
    reply.bulk("nodes");
    reply.array(replicas.size());
    return nodes(replicas);
  }
  const auto& raft = find(id)->raft();
  reply.map(4);
  reply.bulk("slot");
  reply.integer(slot.value());
  reply.bulk("partition");
  reply.integer(id.value());
  reply.bulk("leader");
  reply.integer(raft.leader().value());
  reply.bulk("nodes");
  const auto& config = raft.config();
  reply.array(config.voters.size() + config.learners.size());
  nodes(config.voters);
  nodes(config.learners);
}

// KV.CONFLICTS [key]: losers of concurrent writes that this node knows of, newest first.
void Replica::conflicts(const Session& session, std::span<const ByteView> args,
                        ReplyWriter& reply) const {
  const auto* keyspace = keyspace_of(session);
  if (keyspace == nullptr || !keyspace->leaderless()) {
    return reply.error({ErrorCode::kRefused, "an ordered keyspace has no concurrent writes"});
  }
  std::vector<const dynamo::Loss*> found;
  for (const auto& loss : leaderless_.core().ledger()) {
    if (keyspace->has(loss.partition) && (args.size() < 2 || loss.key == args[1])) {
      found.push_back(&loss);
    }
  }
  reply.array(found.size());
  for (auto at = found.rbegin(); at != found.rend(); ++at) {
    const auto& loss = **at;
    reply.map(6);
    reply.bulk("key");
    reply.bulk(loss.key);
    reply.bulk("lost");
    loss.lost.deleted ? reply.nil() : reply.bulk(loss.lost.value);
    reply.bulk("version");
    reply.bulk(to_string(loss.lost.dot));
    reply.bulk("winner");
    reply.bulk(to_string(loss.winner));
    reply.bulk("written-ms");
    reply.integer(loss.lost.stamp.wall().value());
    reply.bulk("noted-ms");
    reply.integer(loss.at.value());
  }
}

void Replica::reply_receipt(const Session& session, ReplyWriter& reply) const {
  auto receipt = session.receipt;
  receipt.node = options_.self;
  Marks marks;
  if (receipt.leaderless) {
    marks.context = dynamo::to_text(session.context);
  }
  const auto* keyspace = keyspace_of(session);
  const bool causal = keyspace != nullptr && keyspace->causal;
  if (receipt.leaderless && (receipt.met.kind != LevelKind::kQuorum || causal)) {
    marks.token = leaderless_token(session);
    for (const auto node : session.waited_for) {
      marks.waited_for.append(marks.waited_for.empty() ? "" : ",")
          .append(fmt::format_int(node.value()).c_str());
    }
  }
  reply.receipt(receipt, marks);
}

void Replica::reply_receipt(Receipt receipt, ReplyWriter& reply) const {
  receipt.node = options_.self;
  reply.receipt(receipt, {});
}

}  // namespace kvorum::node
