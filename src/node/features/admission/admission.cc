#include "node/features/admission/admission.h"

#include <functional>
#include <optional>

#include "base/check.h"
#include "commands/radius_store.h"
#include "kv/commands/streams/stream_wait.h"
#include "node/base/version.h"

namespace kvorum::node {
namespace {

Admission::Verdict refusal_verdict(Error error) {
  return {.action = Admission::Verdict::Action::kRefuse, .error = std::move(error)};
}

Admission::Verdict wait_verdict(RequestPtr gate = nullptr) {
  return {.action = Admission::Verdict::Action::kWait, .gate = std::move(gate)};
}

// Each limit answers in one of these three ways. Null lets the command proceed.
Admission::Verdict verdict_from(RequestPtr gate) {
  return gate != nullptr ? wait_verdict(std::move(gate)) : Admission::Verdict();
}

Admission::Verdict verdict_from(Result<void> admitted) {
  return admitted ? Admission::Verdict() : refusal_verdict(std::move(admitted.error()));
}

Admission::Verdict verdict_from(Result<RequestPtr> gate) {
  return gate ? verdict_from(std::move(*gate)) : refusal_verdict(std::move(gate.error()));
}

// The row of what an arriving command will do. Null if no limit applies to it, because it gets an
// error anyway, or is for Sentinel.
const CommandSpec* effective_row(const Session& session, const NamedArgs& command) {
  const auto* const spec = command.spec;
  if (spec == nullptr || !spec->accepts(command.args.size()) || session.login.user == nullptr ||
      session.door == Door::kSentinel) {
    return nullptr;
  }
  if (!as_geosearchstore(*spec, command.args).empty()) {
    return find_command("geosearchstore");
  }
  // Only some subcommands of SCRIPT, FUNCTION and KV.FEED write.
  return spec->group == Group::kScript || spec->handler == Handler::kKvFeed
             ? &row_of(*spec, command.args)
             : spec;
}

}  // namespace

// What decide() finds out once for all limits.
struct Admission::Subject {
  const Keyspace* keyspace = nullptr;  // null at kArrival if it has been dropped
  // At kArrival: the command inside its prefixes and KV.ONCE.
  const CommandSpec* row = nullptr;
  Args inner = {};
};

Admission::Admission(const Deps& deps)
    : pause(deps.runtime, deps.partitions),
      busy(deps.partitions, deps.scripts, deps.cluster.keyspaces),
      key_limit({deps.runtime, deps.memory, deps.partitions, deps.cluster, deps.groups,
                 deps.leaderless.replica, deps.eviction}),
      workers({deps.runtime, deps.sessions, deps.cluster, deps.partitions, deps.disk, key_limit,
               deps.eviction.limit}),
      once_room(deps.runtime, deps.partitions, deps.cluster.metadata),
      permits({deps.runtime, deps.sessions, deps.partitions, deps.cluster, deps.disk, deps.memory,
               deps.leaderless.coordinator}),
      deps_(deps) {}

Admission::Verdict Admission::decide(const Candidate& candidate) {
  const auto stage = candidate.stage;
  const auto& session = candidate.session;
  Subject subject{.keyspace = deps_.cluster.keyspaces.of(session)};
  if (stage == Stage::kArrival) {
    CHECK(candidate.call != nullptr, "an arriving command has no arguments");
    if (auto gate = pause.ask_hold(session, *candidate.call)) {
      return wait_verdict(std::move(gate));
    }
    const auto innermost = candidate.call->innermost();
    subject.row = effective_row(session, innermost);
    subject.inner = innermost.args;
    if (subject.row == nullptr) {
      return {};
    }
  } else {
    CHECK(candidate.command != nullptr, "only an arriving command is unparsed");
    CHECK(stage == Stage::kQueue ? candidate.pending != nullptr : subject.keyspace != nullptr,
          "a command has reached stage {} without a route", static_cast<int>(stage));
    if ((stage == Stage::kHost || stage == Stage::kReplica) && resumes_wait(session)) {
      return {};
    }
  }
  for (const auto limit : limits_at(stage)) {
    if (!is_active(limit, candidate.command, candidate.pending)) {
      continue;
    }
    if (auto verdict = ask(limit, candidate, subject); !verdict.proceeds()) {
      CHECK(!verdict.waits() || stage == Stage::kHost || verdict.gate != nullptr,
            "nothing holds a write that waits for limit {}", static_cast<int>(limit));
      return verdict;
    }
  }
  return {};
}

Admission::Verdict Admission::ask(WriteLimit limit, const Candidate& candidate,
                                  const Subject& subject) {
  const auto& session = candidate.session;
  const auto* const command = candidate.command;
  const auto* const keyspace = subject.keyspace;
  const auto args = candidate.call != nullptr ? candidate.call->args() : Args();
  const bool writes = command != nullptr && is_write(command->op);
  switch (limit) {
    case WriteLimit::kPause:
      return verdict_from(pause.admit(session, *subject.row, args));
    case WriteLimit::kBusyScript:
      return verdict_from(busy.admit(session, *subject.row));
    case WriteLimit::kKeyEviction:
      if (keyspace != nullptr) {
        return verdict_from(key_limit.admit(session, *keyspace, *subject.row, subject.inner, args));
      }
      break;
    case WriteLimit::kOutboxes:
      if (writes) {
        return wait_verdict();
      }
      break;
    case WriteLimit::kJournal:
      if (keyspace != nullptr && keyspace->leaderless() && subject.row->has(cmd::kDenyOom)) {
        return wait_verdict(deps_.leaderless.coordinator.throttle(args));
      }
      break;
    case WriteLimit::kMaxmemory:
      if (keyspace != nullptr && !keyspace->leaderless()) {
        return ask_maxmemory(candidate, subject);
      }
      break;
    case WriteLimit::kOversized:
      if (writes) {
        return verdict_from(deps_.eviction.limit.check_size(*keyspace, *command));
      }
      break;
    case WriteLimit::kOnceRoom:
      if (writes) {
        return verdict_from(once_room.admit(*keyspace, *command));
      }
      break;
    case WriteLimit::kDisk:
      if (writes && !fits_disk(candidate)) {
        return refusal_verdict(deps_.disk.refusal());
      }
      break;
    case WriteLimit::kKeyLimit:
      if (writes) {
        return verdict_from(
            key_limit.admit(*keyspace, *command, [&] { return workers.claim(session, *command); }));
      }
      break;
    case WriteLimit::kPermits:
      return verdict_from(permits.admit(*candidate.pending, *command));
  }
  return {};
}

// A replica with room is better than the reserve. While workers are paused, a blocking pop waits,
// and XREADGROUP without BLOCK fails, because it frees nothing.
bool Admission::fits_disk(const Candidate& candidate) const {
  auto& disk = deps_.disk;
  const auto& write = *candidate.command;
  if (candidate.stage == Stage::kOffer) {
    return disk.accepts(write) && !may_block(write);
  }
  if (may_block(write) && !disk.queue().is_stalled()) {
    return !disk.has_used(kPausingReserve) || cmd::spec_of(write).group != Group::kStream ||
           kv::parse_stream_read(write).value_or(kv::StreamRead()).block_ms.has_value();
  }
  return disk.accepts(write) || disk.take(workers.claim(candidate.session, write));
}

Admission::Verdict Admission::ask_maxmemory(const Candidate& candidate, const Subject& subject) {
  auto& limit = deps_.eviction.limit;
  const auto& session = candidate.session;
  const auto claim = [&] {
    const auto& pool = limit.pool_of(session.keyspace);
    return candidate.stage == Stage::kArrival
               ? workers.claim(session, *subject.row, subject.inner, pool)
               : workers.claim(session, *candidate.command, &pool);
  };
  if (candidate.stage == Stage::kArrival) {
    return verdict_from(
        limit.admit(session, *subject.row, *candidate.call, candidate.arrived, std::cref(claim)));
  }
  auto proceeds = limit.admit(session, *candidate.command, candidate.arrived, std::cref(claim));
  if (!proceeds) {
    return refusal_verdict(std::move(proceeds.error()));
  }
  return *proceeds ? Verdict() : wait_verdict();
}

Error Admission::timeout_error(const Session& lane, const Command& command) const {
  return is_write(command.op) && deps_.sessions.is_throttled()
             ? Error{ErrorCode::kBusy, {}}
             : deps_.eviction.limit.refusal(lane.keyspace);
}

void Admission::limit_evaluations(kv::Options& options) {
  options.limit_state = std::bind_front(&Workers::limit_state, &workers);
  options.growth_refusal = std::bind_front(&Workers::growth_refusal, &workers);
  options.key_refusal = [this](PartitionId id) { return key_limit.refusal_at(id, 0); };
  options.once_refusal = [this](PartitionId id, ClientId client) {
    const auto* const keyspace = deps_.cluster.metadata.keyspace_of(id);
    return keyspace != nullptr ? once_room.script_refusal(*keyspace, id, client) : std::nullopt;
  };
}

}  // namespace kvorum::node
