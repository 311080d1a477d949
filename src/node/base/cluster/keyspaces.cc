#include "node/base/cluster/keyspaces.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "base/ascii.h"
#include "commands/commands.h"
#include "model/levels/provided_level.h"
#include "node/base/cluster/keyspace_change.h"
#include "node/base/version.h"

namespace kvorum::node {
namespace {

constexpr FeatureVersion kTransactionScopeSince(22);

void reply_keyspace(const Keyspace& keyspace, std::size_t leaders_away,
                    const Keyspaces::UsageLookup& usage_of, const Keyspaces::Fields& split,
                    ReplyWriter& reply) {
  const auto number = [&](ByteView name, std::int64_t value) {
    reply.bulk(name);
    reply.integer(value);
  };
  const auto text = [&](ByteView name, ByteView value) {
    reply.bulk(name);
    reply.bulk(value);
  };
  const bool has_level = keyspace.causal || keyspace.level;
  reply.map((keyspace.leaderless() ? 10 : 4) + (has_level ? 1 : 0) + (keyspace.transition ? 1 : 0) +
            (keyspace.local_conditions ? 1 : 0) + (keyspace.is_placed() ? 1 : 0) +
            (keyspace.partition_scope ? 1 : 0) + (keyspace.leader_zones.empty() ? 0 : 2) +
            (keyspace.follower_leases ? 1 : 0) + (keyspace.maxmemory ? 4 : 0) +
            (keyspace.importing ? 1 : 0) + split.size());
  text("name", keyspace.name);
  number("id", keyspace.id.value());
  text("core", keyspace.leaderless() ? "leaderless" : "ordered");
  number("partitions", keyspace.partitions);
  if (keyspace.is_placed()) {
    number("replicas", keyspace.placement.wanted_n);
  }
  if (keyspace.partition_scope) {
    text("scope", scope_name(keyspace));
  }
  if (!keyspace.leader_zones.empty()) {
    text("leaders", fmt::to_string(fmt::join(keyspace.leader_zones, ",")));
    number("leaders-away", static_cast<std::int64_t>(leaders_away));
  }
  if (keyspace.follower_leases) {
    text("leaseholders", "all");
  }
  if (keyspace.maxmemory) {
    const auto usage = usage_of(keyspace);
    number("maxmemory", static_cast<std::int64_t>(*keyspace.maxmemory));
    text("maxmemory-policy", keyspace.eviction.name);
    number("used-memory", static_cast<std::int64_t>(usage.bytes));
    number("evicted-keys", static_cast<std::int64_t>(usage.evicted_keys));
  }
  if (keyspace.leaderless()) {
    number("n", keyspace.n);
    number("w", keyspace.w);
    number("r", keyspace.r);
    text("conflict", to_string(keyspace.conflict));
    text("durability", durability_word(keyspace));
    number("generation", static_cast<std::int64_t>(keyspace.generation.value()));
  }
  if (keyspace.local_conditions) {
    text("conditions", conditions_word(keyspace));
  }
  if (has_level) {
    text("level", keyspace.causal ? "causal" : to_string(*keyspace.level));
  }
  if (keyspace.importing) {
    text("importing", "yes");
  }
  if (keyspace.transition) {
    text("transition", "yes");
  }
  Keyspaces::reply_fields(split, reply);
}

}  // namespace

void Keyspaces::bind(Handlers& handlers) {
  handlers.on_reply(Handler::kSelect, std::bind_front(&Keyspaces::select, this));
  handlers.on_request(Handler::kKvKeyspace, std::bind_front(&Keyspaces::make_change, this));
  handlers.on_reply(Handler::kKvKeyspace,
                    [this](Session&, Args args, ReplyWriter& reply) { describe(args, reply); });
}

// The name by which a connection has selected its keyspace may be another one's now.
void Keyspaces::on_metadata() const {
  for (const auto& [id, session] : changes_.sessions) {
    if (session->keyspace != KeyspaceId()) {
      changes_.sessions.connections().on_session_outdated(id);
    }
  }
  if (std::ranges::any_of(table().keyspaces, &Keyspace::importing)) {
    const auto is_blocking = [](const Session& session) {
      return !session.queue.empty() && session.queue.front().request->is_blocking();
    };
    for (const auto* session : changes_.sessions.select(is_blocking)) {
      changes_.runtime.wake(session->id);  // its request calls unblock_if_closed()
    }
  }
}

Error closed_by_import(const Keyspace& keyspace) {
  return {ErrorCode::kLoading,
          fmt::format("an import into keyspace '{}' has not finished. If it was killed, run kvorum "
                      "import --finish, or repeat it with --replace. CLIENT IMPORT-SOURCE ON "
                      "exempts a connection",
                      keyspace.name)};
}

// Only the origin of a forwarded command knows whether its connection is exempt.
void Keyspaces::unblock_if_closed(const Session& session, Request& request) const {
  const auto* const keyspace = session.lane == nullptr ? of(session) : nullptr;
  if (keyspace != nullptr && is_closed_by_import(session, *keyspace)) {
    request.unblock(closed_by_import(*keyspace));
  }
}

Error Keyspaces::missing() const {
  return !metadata_.is_formed()
             ? health_.not_formed()
             : Error{ErrorCode::kNoKeyspace,
                     "this connection's keyspace was dropped; SELECT another one"};
}

bool Keyspaces::is_selected(const Session& session, ByteView keyspace) const {
  const auto* const named = metadata_.keyspaces().find(keyspace);
  return named != nullptr && named->id == session.keyspace;
}

RequestPtr Keyspaces::make_flush(const Keyspace& keyspace, bool all_databases,
                                 const Terms& terms) const {
  using Action = KeyspaceChange::Action;
  return std::make_unique<KeyspaceChange>(
      changes_, all_databases ? Action::kFlushAll : Action::kFlush, keyspace, terms);
}

void Keyspaces::select(Session& session, Args args, ReplyWriter& reply) {
  if (const auto* keyspace = metadata_.keyspaces().find(args[1])) {
    session.keyspace = keyspace->id;
    return reply.status("OK");
  }
  if (!metadata_.is_formed()) {
    // `main` is what a connection begins with.
    return args[1] == "0" || args[1] == "main" ? reply.status("OK")
                                               : reply.error(health_.not_formed());
  }
  const auto number = parse_number<int>(args[1]);
  if (number && *number > 0 && *number < static_cast<int>(kMostDatabases)) {
    return refuse(
        reply,
        fmt::format("DB index is out of range; create it with KV.KEYSPACE CREATE db{}", *number));
  }
  refuse(reply, number ? "DB index is out of range" : "no such keyspace");
}

Result<RequestPtr> Keyspaces::make_change(Args args) const {
  const auto word = upper(args[1]);
  if ((word == "CREATE" || word == "ALTER") && !version_.allows(kTransactionScopeSince) &&
      std::ranges::any_of(args, [](ByteView arg) { return same_word(arg, "scope=transaction"); })) {
    return fail(ErrorCode::kRefused,
                "scope=transaction is not available until all nodes run this version");
  }
  if (word == "CREATE" && args.size() > 2) {
    const auto& list = metadata_.keyspaces().members;
    auto keyspace = parse_keyspace(args[2], {args.begin() + 3, args.end()},
                                   list.version == 0 ? membership_.nodes().size()
                                                     : list.in_state(MemberState::kActive).size());
    if (!keyspace) {
      return std::unexpected(keyspace.error());
    }
    const auto names_count = [](ByteView option) {
      return option.find('=') == 1 && option != "w=1" && option != "r=1";
    };
    if (keyspace->leaderless() && std::none_of(args.begin() + 3, args.end(), names_count)) {
      keyspace->placement.wanted_n = Keyspace().n;  // a small cluster may grow
    }
    if (keyspace->level) {
      if (auto met = provided_level(*keyspace, *keyspace->level, metadata_.voters().size()); !met) {
        return std::unexpected(std::move(met.error()));
      }
    }
    if (auto fits =
            check_leader_zones(*keyspace, list).and_then([&] { return check_create_(*keyspace); });
        !fits) {
      return std::unexpected(std::move(fits.error()));
    }
    auto change = std::make_unique<KeyspaceChange>(changes_, KeyspaceChange::Action::kCreate,
                                                   std::move(*keyspace));
    change->skip_numbers(is_reserved_);
    return change;
  }
  if (word == "ALTER" && args.size() > 3) {
    const auto places = [](ByteView option) { return option.starts_with("replicas="); };
    return place_ && std::ranges::any_of(args.subspan(3), places) ? place_(args) : alter_(args);
  }
  if (word == "SPLIT" && split_) {
    return split_(args);
  }
  if (word == "IMPORT" && args.size() == 4) {
    return make_import_mark(args[2], args[3]);
  }
  if (word == "DROP" && args.size() == 3) {
    Keyspace named;
    named.name = args[2];
    return std::make_unique<KeyspaceChange>(changes_, KeyspaceChange::Action::kDrop,
                                            std::move(named));
  }
  return nullptr;
}

Result<RequestPtr> Keyspaces::make_import_mark(ByteView name, ByteView step) const {
  Keyspace named;
  named.name = name;
  named.importing = same_word(step, "BEGIN");
  if (!named.importing && !same_word(step, "END")) {
    return fail(ErrorCode::kSyntax, "syntax error; try KV.KEYSPACE IMPORT name BEGIN|END");
  }
  if (!version_.allows(kImportMarksSince)) {
    return fail(ErrorCode::kRefused,
                "KV.KEYSPACE IMPORT needs cluster version {}; upgrade and start all nodes",
                kImportMarksSince.number());
  }
  return std::make_unique<KeyspaceChange>(changes_, KeyspaceChange::Action::kMark,
                                          std::move(named));
}

void Keyspaces::reply_fields(const Fields& fields, ReplyWriter& reply) {
  for (const auto& [name, value] : fields) {
    reply.bulk(name);
    const auto* const text = std::get_if<Bytes>(&value);
    text != nullptr ? reply.bulk(*text)
                    : reply.integer(static_cast<std::int64_t>(std::get<std::uint64_t>(value)));
  }
}

void Keyspaces::describe(Args args, ReplyWriter& reply) const {
  const auto word = upper(args[1]);
  const bool is_verbose = args.size() == 3 && same_word(args[2], "VERBOSE");
  const auto describe_one = [&](const Keyspace& keyspace) {
    reply_keyspace(keyspace, count_leaders_away(keyspace, membership_.list(), leader_of_),
                   usage_of_, keyspace.split ? describe_split_(keyspace) : Fields(), reply);
  };
  if (word == "LIST" && (args.size() == 2 || is_verbose)) {
    reply.array(metadata_.keyspaces().keyspaces.size());
    for (const auto& keyspace : metadata_.keyspaces().keyspaces) {
      is_verbose ? describe_one(keyspace) : reply.bulk(keyspace.name);
    }
    return;
  }
  if (word != "DESCRIBE" || args.size() != 3) {
    return reply.error(
        {ErrorCode::kGeneric,
         "KV.KEYSPACE LIST [VERBOSE] | DESCRIBE name | DROP name | "
         "IMPORT name BEGIN|END | SPLIT name PLAN partitions= [scope=] | "
         "SPLIT name START [FORCE] | SPLIT name CANCEL | CREATE name "
         "[ordered|leaderless] [id=] [n=] [w=] [r=] [conflict=] [conditions=] "
         "[partitions=] [durability=] [level=] [scope=] [leaders=] [leaseholders=] [maxmemory=] "
         "[maxmemory-policy=] | ALTER name [level=] [w=] [r=] [durability=] [conditions=] "
         "[replicas=] [scope=] [leaders=] [leaseholders=] [maxmemory=] [maxmemory-policy=]"});
  }
  const auto* keyspace = metadata_.keyspaces().find(args[2]);
  keyspace != nullptr ? describe_one(*keyspace) : reply.error({ErrorCode::kNoKeyspace, {}});
}

}  // namespace kvorum::node
