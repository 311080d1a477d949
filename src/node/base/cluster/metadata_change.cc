#include "node/base/cluster/metadata_change.h"

#include "base/check.h"
#include "model/cluster/query.h"
#include "model/keyspaces/keyspace.h"

namespace kvorum::node {

void wake_metadata_changes(const Sessions& sessions, Runtime& runtime, ByteView key) {
  const auto waits = [key](const Session& session) {
    const auto* change =
        session.queue.empty() ? nullptr : session.queue.front().as<MetadataChange>();
    return change != nullptr && change->key() == key;
  };
  for (const auto* session : sessions.select(waits)) {
    runtime.wake(session->id);
  }
}

std::optional<Error> MetadataChange::cancel(Session& session) {
  if (applied_) {
    deps_.queries.give_up(session.id);
    return std::nullopt;
  }
  return deps_.meta.outbox().abandon(session.id) ? deps_.health.no_leader()
                                                 : Error{ErrorCode::kUnknown, {}};
}

void MetadataChange::on_applied(Session& session) {
  if (!result_.took_effect()) {
    return start_again(session);
  }
  deps_.runtime.wake(session.id);
  // A write that begins after the answer must not be of what is gone, or meet nodes that lack what
  // is new: all that are up have heard of it by then.
  applied_ = true;
  announce(session, proposed_);
}

void MetadataChange::announce(const Session& session, std::uint64_t version) {
  const HearRequest request{
      version, key_ != kKeyspacesRowKey ? std::optional<ByteView>(key_) : std::nullopt};
  for (const auto node : deps_.membership.connected_nodes()) {
    deps_.queries.ask(session.id, make_query(deps_.runtime.self(), node, request));
  }
}

void MetadataChange::start_again(Session& session) {
  CHECK(session.started == 1, "no request may start behind a metadata change");
  deps_.runtime.wake(session.id);
  session.queue.front().started = false;
  --session.started;
}

void MetadataChange::propose(const Session& session, const Command& command,
                             std::uint64_t version) {
  proposed_ = version;
  deps_.meta.propose(command, session.id);
}

}  // namespace kvorum::node
