#include "node/dispatch/replica_waits.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "commands/arguments.h"
#include "kv/base/number.h"
#include "model/keyspaces/partitions.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

constexpr Duration kFirstWaitInterval = 1ms;
constexpr Duration kMaxWaitInterval = 100ms;
constexpr std::chrono::milliseconds kLongestReplicaWait = std::chrono::years(10);

}  // namespace

Result<WaitTerms> parse_wait(Args args) {
  const bool on_disk = args.size() == 4;
  const auto local = on_disk ? kv::parse_integer(args[1]) : std::optional<std::int64_t>(0);
  const auto replicas = kv::parse_integer(args[args.size() - 2]);
  const auto timeout_ms = kv::parse_integer(args.back());
  if (!local || !replicas) {
    return fail(ErrorCode::kNotInteger);
  }
  if (*local != 0 && *local != 1) {
    return fail(ErrorCode::kGeneric, "value is out of range, value must between 0 and 1");
  }
  if (on_disk && *replicas < 0) {
    return fail(ErrorCode::kGeneric, "value is out of range, must be positive");
  }
  if (!timeout_ms || *timeout_ms < 0) {
    return fail(ErrorCode::kGeneric, "timeout is {}",
                timeout_ms ? "negative" : "not an integer or out of range");
  }
  return WaitTerms{on_disk, *local == 1, *replicas, *timeout_ms};
}

class ReplicaWaits::WaitRequest final : public Request {
 public:
  WaitRequest(ReplicaWaits& owner, const WaitTerms& terms) : owner_(owner), terms_(terms) {
    timeout = kNoTimeout;
  }

  Result<void> start(Session& session, const Command&) override {
    return owner_.make_wait(session, terms_).transform([this](Wait&& made) {
      id_ = owner_.begin(std::move(made));
      wait_ = &owner_.waits_.at(id_);
    });
  }

  bool ready(Session& session) override { return session.ends || !is_blocked(); }
  bool is_blocked() const override { return wait_ != nullptr && !owner_.is_over(*wait_); }

  bool unblock(const std::optional<Error>& error) override {
    if (!is_blocked()) {
      return false;
    }
    error_ = error;
    wait_->deadline = Instant::min();
    owner_.deps_.runtime.wake(wait_->conn);
    return true;
  }

  void reply(Session& session) override {
    auto& writer = owner_.deps_.sessions.reply(session);
    error_ ? writer.error(*error_) : owner_.reply_counts(*wait_, writer);
    session.discount_wait(owner_.deps_.runtime.now().mono);
    on_disconnect(session);
  }

  void on_disconnect(Session&) override {
    wait_ = nullptr;
    owner_.waits_.erase(id_);
  }

 private:
  ReplicaWaits& owner_;
  WaitTerms terms_;
  std::uint64_t id_ = 0;
  Wait* wait_ = nullptr;
  std::optional<Error> error_;
};

void ReplicaWaits::bind(Handlers& handlers) {
  deps_.cluster.query_router.add<ReplicaWaitMessage>(*this);
  for (const auto handler : {Handler::kWait, Handler::kWaitAof}) {
    handlers.on_request(handler, [this](Args args) {
      return parse_wait(args).transform([this](const WaitTerms& terms) -> RequestPtr {
        return std::make_unique<WaitRequest>(*this, terms);
      });
    });
    // In a transaction.
    handlers.on_reply(handler, [this](Session& session, Args args, ReplyWriter& reply) {
      const auto wait = parse_wait(args).and_then(
          [&](const WaitTerms& terms) { return make_wait(session, terms); });
      wait ? reply_counts(*wait, reply) : reply.error(wait.error());
    });
  }
}

Result<ReplicaWaits::Wait> ReplicaWaits::make_wait(const Session& session,
                                                   const WaitTerms& terms) const {
  const auto limit = terms.timeout_ms == 0 ? kLongestReplicaWait
                                           : std::min(std::chrono::milliseconds(terms.timeout_ms),
                                                      kLongestReplicaWait);
  Wait wait{session.id, terms, deps_.runtime.now().mono + limit};
  bool is_synced = deps_.runtime.options().durable;
  const auto& metadata = deps_.cluster.metadata;
  for (const auto& [source, progress] : session.writes.sources()) {
    // Children continue their parent's indexes, and have higher ids: their own writes come later.
    if (const auto* const keyspace = metadata.keyspaces().successor_of(source.partition)) {
      for (const auto child : descendants_of(*keyspace, source.partition)) {
        wait.sources[{child}] = progress;
      }
    } else if (!metadata.is_dropped(source.partition)) {
      wait.sources[source] = progress;
      is_synced = is_synced && !source.coordinator.node;
    }
  }
  if (terms.on_disk && !is_synced) {
    return fail(ErrorCode::kGeneric,
                "WAITAOF cannot be used on a node that does not sync its log, or after writes to a "
                "leaderless keyspace");
  }
  return wait;
}

void ReplicaWaits::reply_counts(const Wait& wait, ReplyWriter& reply) const {
  if (wait.terms.on_disk) {
    reply.array(2);
    reply.integer(has_locally(wait) ? 1 : 0);
  }
  reply.integer(count(wait));
}

bool ReplicaWaits::has_locally(const Wait& wait) const {
  return std::ranges::all_of(wait.sources, [this](const auto& entry) {
    const auto* const partition = deps_.partitions.find(entry.first.partition);
    return partition == nullptr || partition->raft().persisted().value() >= entry.second.position;
  });
}

std::uint64_t ReplicaWaits::begin(Wait&& made) {
  const auto id = next_id_++;
  auto& wait = waits_[id] = std::move(made);
  if (is_over(wait)) {
    wait.deadline = Instant::min();
  } else {
    ask(id, wait);
    timer_.set(std::min({timer_.at(), wait.ask_at, wait.deadline}));
  }
  return id;
}

// One copy of a write is the original, whichever node holds it.
std::int64_t ReplicaWaits::count(const Wait& wait) const {
  const auto& membership = deps_.cluster.membership;
  if (wait.sources.empty()) {
    return std::ranges::count_if(membership.nodes(), [&](NodeId node) {
      return node != deps_.runtime.self() && membership.is_up(node);
    });
  }
  std::size_t fewest = SIZE_MAX;
  std::size_t at = 0;
  for (const auto& [source, progress] : wait.sources) {
    const auto holders = std::ranges::count_if(
        wait.answers, [at](const auto& answer) { return answer.second[at] != 0; });
    fewest = std::min(fewest, std::max(progress.acks, static_cast<std::size_t>(holders)));
    ++at;
  }
  return std::max<std::int64_t>(static_cast<std::int64_t>(fewest) - 1, 0);
}

bool ReplicaWaits::is_over(const Wait& wait) const {
  return stopping_ || deps_.runtime.now().mono >= wait.deadline ||
         (count(wait) >= wait.terms.replicas && (!wait.terms.local || has_locally(wait)));
}

void ReplicaWaits::ask(std::uint64_t id, Wait& wait) {
  wait.interval = std::clamp(2 * wait.interval, kFirstWaitInterval, kMaxWaitInterval);
  wait.ask_at = deps_.runtime.now().mono + wait.interval;
  const auto self = deps_.runtime.self();
  using enum ReplicaWaitMessage::Type;
  ReplicaWaitMessage question{wait.terms.on_disk ? kDiskQuestion : kQuestion, id};
  for (const auto& [source, progress] : wait.sources) {
    question.writes.push_back({source, progress.position});
  }
  for (const auto node : deps_.cluster.membership.nodes()) {
    const auto known = wait.answers.find(node);
    if (question.writes.empty() ||
        (known != wait.answers.end() && known->second.find('\0') == Bytes::npos)) {
      continue;
    }
    if (node == self) {
      wait.answers[self] = answer(question);
    } else if (deps_.cluster.membership.is_up(node)) {
      deps_.cluster.queries.tell(make_query(self, node, question));
    }
  }
}

Bytes ReplicaWaits::answer(const ReplicaWaitMessage& question) {
  const bool on_disk = question.type == ReplicaWaitMessage::Type::kDiskQuestion;
  Bytes flags;
  for (const auto& [source, position] : question.writes) {
    flags.push_back(has_writes(source, position, on_disk) ? 1 : 0);
  }
  return flags;
}

bool ReplicaWaits::has_writes(const WriteHistory::Source& source, std::uint64_t position,
                              bool on_disk) {
  if (source.coordinator.node) {
    return deps_.leaderless.core().cover_of(source.partition, source.coordinator) >= position;
  }
  const auto* const keyspace = deps_.cluster.metadata.keyspaces().successor_of(source.partition);
  const auto ids = keyspace != nullptr ? descendants_of(*keyspace, source.partition)
                                       : PartitionRange(source.partition, 1);
  return std::all_of(ids.begin(), ids.end(),
                     [&](PartitionId id) { return has_entries(id, position, on_disk); });
}

bool ReplicaWaits::has_entries(PartitionId id, std::uint64_t position, bool on_disk) {
  auto* const partition = deps_.partitions.find(id);
  if (partition == nullptr) {
    return false;
  }
  if (partition->group().known_commit().value() < position) {
    // A ReadIndex round brings the commit index sooner than the next heartbeat.
    partition->read_index().request(ConnId(), deps_.runtime.now().mono);
  }
  return partition->machine().applied().value() >= position &&
         (!on_disk ||
          (deps_.runtime.options().durable && partition->raft().persisted().value() >= position));
}

void ReplicaWaits::on_message(const Query& query, const ReplicaWaitMessage& message) {
  using enum ReplicaWaitMessage::Type;
  if (message.type != kAnswer) {
    const ReplicaWaitMessage reply{kAnswer, message.wait_id, {}, answer(message)};
    deps_.cluster.queries.tell(make_query(deps_.runtime.self(), query.from, reply));
  } else if (const auto found = waits_.find(message.wait_id);
             found != waits_.end() && message.flags.size() == found->second.sources.size()) {
    found->second.answers[query.from] = message.flags;
    deps_.runtime.wake(found->second.conn);
  }
}

void ReplicaWaits::on_timer() {
  const auto now = deps_.runtime.now().mono;
  auto next = Instant::max();
  for (auto& [id, wait] : waits_) {
    if (now >= wait.ask_at && !is_over(wait)) {
      ask(id, wait);
    }
    if (is_over(wait)) {
      wait.deadline = Instant::min();  // the count may fall again before the client reads
      deps_.runtime.wake(wait.conn);
    } else {
      next = std::min({next, wait.ask_at, wait.deadline});
    }
  }
  timer_.set(next);
}

void ReplicaWaits::begin_shutdown() {
  stopping_ = true;
  for (const auto& [id, wait] : waits_) {
    deps_.runtime.wake(wait.conn);
  }
}

}  // namespace kvorum::node
