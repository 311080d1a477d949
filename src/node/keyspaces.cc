// KV.KEYSPACE, and how the table of keyspaces changes: a node works out the next table from the one
// it knows and has group 0 put it there if the old one still stands; if not, it tries again.
#include <algorithm>

#include "base/ascii.h"
#include "node/replica.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kMaxKeyspaces = 256;

}  // namespace

// Null: it changes nothing.
Result<std::unique_ptr<KeyspaceChange>> Replica::keyspace_change(
    Verb verb, std::span<const ByteView> args) const {
  const auto word = verb == Verb::kKvKeyspace ? upper(args[1]) : std::string();
  auto change = std::make_unique<KeyspaceChange>();
  if (word == "CREATE" && args.size() > 2) {
    auto keyspace =
        parse_keyspace(args[2], {args.begin() + 3, args.end()}, options_.members.size());
    if (!keyspace) {
      return tl::unexpected(keyspace.error());
    }
    if (keyspace->causal && !may_write(kCausalSince)) {
      return fail(ErrorCode::kRefused, "'causal' has to wait until all nodes run this version");
    }
    change->kind = KeyspaceChange::Kind::kCreate;
    change->keyspace = std::move(*keyspace);
    return change;
  }
  if (word == "DROP" && args.size() == 3) {
    change->kind = KeyspaceChange::Kind::kDrop;
    change->keyspace.name = args[2];
    return change;
  }
  return std::unique_ptr<KeyspaceChange>();
}

// KV.KEYSPACE LIST | DESCRIBE <name>
void Replica::keyspace(std::span<const ByteView> args, ReplyWriter& reply) const {
  const auto word = upper(args[1]);
  if (word == "LIST" && args.size() == 2) {
    reply.array(metadata_.keyspaces().keyspaces.size());
    for (const auto& keyspace : metadata_.keyspaces().keyspaces) {
      reply.bulk(keyspace.name);
    }
    return;
  }
  if (word != "DESCRIBE" || args.size() != 3) {
    return reply.error({ErrorCode::kGeneric,
                        "KV.KEYSPACE LIST | DESCRIBE name | DROP name | CREATE name "
                        "[ordered|leaderless] [n=] [w=] [r=] [conflict=] [partitions=] "
                        "[durability=] [level=causal]"});
  }
  const auto* keyspace = metadata_.keyspaces().find(args[2]);
  if (keyspace == nullptr) {
    return reply.error({ErrorCode::kNoKeyspace, {}});
  }
  const auto number = [&](ByteView name, std::int64_t value) {
    reply.bulk(name);
    reply.integer(value);
  };
  const auto text = [&](ByteView name, ByteView value) {
    reply.bulk(name);
    reply.bulk(value);
  };
  reply.map(keyspace->causal ? 11 : keyspace->leaderless() ? 10 : 4);
  text("name", keyspace->name);
  number("id", keyspace->id.value());
  text("core", keyspace->leaderless() ? "leaderless" : "ordered");
  number("partitions", keyspace->partitions);
  if (keyspace->leaderless()) {
    number("n", keyspace->n);
    number("w", keyspace->w);
    number("r", keyspace->r);
    text("conflict", to_string(keyspace->conflict));
    text("durability", durability_word(*keyspace));
    number("generation", static_cast<std::int64_t>(keyspace->generation.value()));
  }
  if (keyspace->causal) {
    text("level", "causal");
  }
}

// The next table. Errors: it can't be so.
Result<KeyspaceTable> Replica::changed(const KeyspaceChange& change) const {
  if (!metadata_.is_formed()) {
    return tl::unexpected(not_formed());
  }
  auto table = metadata_.keyspaces();
  ++table.version;
  const auto* found = table.find(ByteView(change.keyspace.name));
  if (change.kind == KeyspaceChange::Kind::kCreate) {
    if (found != nullptr) {
      return fail(ErrorCode::kGeneric, "keyspace '{}' exists", found->name);
    }
    if (table.keyspaces.size() >= kMaxKeyspaces) {
      return fail(ErrorCode::kGeneric, "there are {} keyspaces, which is the most",
                  table.keyspaces.size());
    }
    for (const auto& keyspace : table.keyspaces) {
      if (change.keyspace.name == database_name(keyspace.id.value())) {
        return fail(
            ErrorCode::kGeneric,
            "number {} is keyspace '{}'; KV.KEYSPACE DROP {} makes room, and deletes its data",
            keyspace.id.value(), keyspace.name, keyspace.name);
      }
    }
    table.add(change.keyspace);
    if (!change.keyspace.leaderless()) {
      table.keyspaces.back().disks = metadata_.later_disks();
    }
    return table;
  }
  if (found == nullptr) {
    return fail(ErrorCode::kNoKeyspace);
  }
  const auto chosen = *found;
  const auto id = chosen.id;
  if (change.kind == KeyspaceChange::Kind::kDrop) {
    if (id == KeyspaceId(0)) {
      return fail(ErrorCode::kGeneric, "keyspace 0 is where connections begin; it stays");
    }
    std::erase_if(table.keyspaces, [id](const Keyspace& keyspace) { return keyspace.id == id; });
    return table;
  }
  for (auto& keyspace : table.keyspaces) {
    if (change.all_databases ? flushes_all(chosen, keyspace) : keyspace.id == id) {
      keyspace.generation = keyspace.generation.next();
    }
  }
  return table;
}

Result<void> Replica::begin(Session& session, TableChange& change) {
  const auto table = changed(*change.change);
  if (!table) {
    return tl::unexpected(table.error());
  }
  change.version = table->version;
  // Refused, if the row is no longer what this node knows.
  const auto old = encode(metadata_.keyspaces());
  const auto next = encode(*table);
  Command command;
  command.op = Op::kCas;
  command.args = {kKeyspacesRowKey, old, next};
  find(kMetaPartition)->outbox().push(command, session.id);
  return {};
}

void Replica::change_applied(Session& session, MetaChange& change) {
  wake(session.id);
  if (!change_reply_.took_effect()) {
    session.queue.front().begun = false;
    --session.begun;
    return;
  }
  // A write that begins after the answer must not be of what is gone, or meet nodes that lack what
  // is new: all that are up have heard of it by then.
  change.applied = true;
  Command command;
  command.op = Op::kHear;
  command.number = static_cast<std::int64_t>(change.version);
  if (session.queue.front().as<UsersChange>() != nullptr) {
    command.args = {kUsersRowKey};
  }
  Bytes encoded;
  encode(command, encoded);
  for (const auto node : options_.members) {
    if (node != options_.self && is_up(node)) {
      queries_.ask(session.id, Query{options_.self, node, 0, KeyspaceId(), {}, encoded});
    }
  }
}

std::optional<Error> Replica::expire(const Session& session, const MetaChange& change) {
  if (change.applied) {
    return expire(session, Asking());
  }
  const bool never_sent = find(kMetaPartition)->outbox().abandon(session.id);
  return never_sent ? no_leader() : Error{ErrorCode::kUnknown, {}};
}

void Replica::answer(Session& session, const TableChange& change) {
  NodeId silent;
  for (const auto& asked : queries_.take(session.id)) {
    silent = asked.answer->refused == ErrorCode::kTimeout ? asked.query.to : silent;
  }
  auto& receipt = session.receipt;
  receipt = Receipt{};
  receipt.path = Path::kLog;
  receipt.replicas = static_cast<std::uint8_t>(metadata_.voters().size() / 2 + 1);
  receipt.durable = options_.durable;
  auto& reply = connections_.reply(session.id);
  if (change.terms.with_receipt) {
    reply.array(2);
  }
  if (silent) {
    receipt.outcome = Outcome::kUnknown;
    reply.error({ErrorCode::kUnknown,
                 fmt::format("it is done, but node {} has not said that it knows: what is written "
                             "there before it does is lost",
                             silent.value())});
  } else {
    reply.status("OK");
  }
  if (change.terms.with_receipt) {
    reply_receipt(receipt, reply);
  }
}

// Whether this node can answer; if not, it asks for what it lacks.
bool Replica::has_heard(const Query& query) {
  Reader reader(query.command);
  Command command;
  if (!decode(reader, command) || command.op != Op::kHear) {
    return true;
  }
  const bool of_users = command.args.size() == 1 && command.args[0] == kUsersRowKey;
  if (static_cast<std::uint64_t>(command.number) <=
      (of_users ? directory_.durable_version() : metadata_.keyspaces().version)) {
    return true;
  }
  find(kMetaPartition)->barrier(ConnId(), now_.mono);
  return false;
}

void Replica::answer_held(Now now) {
  for (const auto& query : std::exchange(held_queries_, {})) {
    step(query, now);
  }
}

// Between two rounds of a drain, where nobody is inside a partition. What the disk still says about
// one that is gone finds nobody.
void Replica::drop_partitions() {
  std::vector<ConnId> ids;
  for (const auto& [id, session] : sessions_) {
    if (keyspace_of(*session) == nullptr) {
      ids.push_back(id);
    }
  }
  std::sort(ids.begin(), ids.end());
  for (const auto id : ids) {
    drop_requests(*sessions_.at(id));
  }
  for (auto at = partitions_.begin(); at != partitions_.end();) {
    if (metadata_.is_dropped(at->first)) {
      note(LogLevel::kInfo, fmt::format("partition {}: dropped", at->first.value()));
      dropped_.push_back(at->first);
      at = partitions_.erase(at);
    } else {
      ++at;
    }
  }
}

// The session's keyspace is gone: what waits for its partitions is answered. What the leaderless
// core has begun, it ends itself.
void Replica::drop_requests(Session& session) {
  finish_telling(session);
  for (auto& pending : session.queue) {
    const auto* leaderless = pending.as<LeaderlessOperation>();
    const bool write =
        leaderless != nullptr ? leaderless->write : pending.as<OrderedWrite>() != nullptr;
    const bool on_data = write || leaderless || pending.as<OrderedRead>() || pending.as<Question>();
    if (!on_data || (pending.begun && leaderless != nullptr)) {
      continue;
    }
    if (pending.begun && pending.as<Question>() != nullptr) {
      queries_.take(session.id);
    }
    pending.request = Refusal{{},
                              pending.begun && write
                                  ? Error{ErrorCode::kUnknown, "its keyspace was dropped meanwhile"}
                                  : no_keyspace()};
  }
  wake(session.id);
}

Error Replica::no_keyspace() const {
  return !metadata_.is_formed()
             ? not_formed()
             : Error{ErrorCode::kNoKeyspace, "this connection's keyspace was dropped; SELECT one"};
}

}  // namespace kvorum::node
