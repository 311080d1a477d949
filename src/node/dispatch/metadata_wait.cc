#include "node/dispatch/metadata_wait.h"

#include "base/mutant.h"
#include "model/levels/level.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

// Clients send a script's text only after NOSCRIPT, and some give up on a reply after 2 s.
constexpr Duration kScriptWaitWithoutLeader = 1s;

}  // namespace

MetadataWait::MetadataWait(Runtime& runtime, ClusterModule& cluster, const Partitions& partitions,
                           const ScriptSharing& scripts)
    : runtime_(runtime),
      cluster_(cluster),
      partitions_(partitions),
      scripts_(scripts),
      gate_(
          runtime, {},
          Error{ErrorCode::kTimeout, "reading the cluster's metadata timed out; nothing was done"},
          CommandGate::Arrival::kKept) {}

RequestPtr MetadataWait::for_version(const Session& session, Args args, Instant arrived) {
  return cluster_.version.may_be_outdated() ? until_current(session, args, arrived) : nullptr;
}

RequestPtr MetadataWait::for_token(const Session& session, Args args, Instant arrived) {
  const auto token = parse_token(args.back());
  const bool is_unknown = token && token->index && cluster_.accepts_token(token->cluster) &&
                          (token->partition >= cluster_.metadata.keyspaces().next_partition ||
                           cluster_.metadata.is_reserved(token->partition));
  return is_unknown && !KVORUM_MUTANT(kEarlyToken) ? until_current(session, args, arrived)
                                                   : nullptr;
}

RequestPtr MetadataWait::until_current(const Session& session, Args args, Instant arrived) {
  if (is_current(arrived)) {
    return nullptr;
  }
  return gate_.hold(
      args, [this] { return cluster_.health.no_leader(); },
      [this, conn = session.id, arrived] { return !has_caught_up(conn, arrived); });
}

RequestPtr MetadataWait::for_script(const Session& session, const Invocation& call,
                                    Instant arrived) {
  const auto [args, spec] = call.innermost();
  if (spec == nullptr || !spec->has(cmd::kRunsScript) || !spec->accepts(args.size()) ||
      session.login.user == nullptr) {
    return nullptr;
  }
  const ByteView command = spec->name;
  const bool is_function = command.starts_with("fcall");
  if ((!is_function && !command.starts_with("evalsha")) || scripts_.knows(args[1], is_function)) {
    return nullptr;
  }
  if (session.queue.empty() && is_current(arrived)) {
    return nullptr;
  }
  auto request = gate_.hold(
      call.args(),
      [this, is_function] {
        return is_function ? cluster_.health.no_leader() : Error{ErrorCode::kNoScript, {}};
      },
      [this, conn = session.id, arrived] { return !has_caught_up(conn, arrived); });
  if (!is_function && !partitions_.group0().raft().leader()) {
    request->timeout = kScriptWaitWithoutLeader;
  }
  return request;
}

bool MetadataWait::is_current(Instant arrived) const {
  auto& group0 = partitions_.group0();
  return group0.read_index().confirmed_as_of() >= arrived &&
         cluster_.metadata.seen() == group0.machine().applied();
}

bool MetadataWait::has_caught_up(ConnId conn, Instant arrived) {
  if (is_current(arrived)) {
    return true;
  }
  if (auto& reads = partitions_.group0().read_index(); reads.confirmed_as_of() < arrived) {
    reads.request(conn, runtime_.now().mono);
  } else {
    runtime_.yield(conn);  // until the other modules have seen the applied entries
  }
  return false;
}

}  // namespace kvorum::node
