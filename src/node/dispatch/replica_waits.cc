#include "node/dispatch/replica_waits.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "kv/number.h"
#include "node/commands/arguments.h"

namespace kvorum::node {
namespace {

// Below this cluster version, WAIT returns the acknowledgements of the writes at once.
constexpr std::uint32_t kReplicaWaitsSince = 7;
constexpr Duration kFirstWaitInterval = 1ms;
constexpr Duration kMaxWaitInterval = 100ms;
constexpr std::chrono::milliseconds kLongestReplicaWait = std::chrono::years(10);

// Op::kReplicated has the id of the wait in `number`, and this in `number2`.
enum class ReplicaMessage : std::uint8_t { kQuestion, kAnswer };

Query replica_message(NodeId from, NodeId to, std::uint64_t id, ReplicaMessage kind,
                      ByteView body) {
  const Command command{.op = Op::kReplicated,
                        .number = static_cast<std::int64_t>(id),
                        .number2 = static_cast<std::int64_t>(kind),
                        .args = {body}};
  return {from, to, 0, KeyspaceId(), {}, encoded(command)};
}

Bytes replica_question(const WriteHistory::Sources& sources) {
  Bytes question;
  for (const auto& [source, progress] : sources) {
    put_fixed(question, source.partition.value());
    put_fixed(question, source.coordinator.node.value());
    put_fixed(question, source.coordinator.incarnation.value());
    put_fixed(question, progress.position);
  }
  return question;
}

}  // namespace

class ReplicaWaits::WaitRequest final : public Request {
 public:
  WaitRequest(ReplicaWaits& owner, std::int64_t wanted, std::int64_t timeout_ms)
      : owner_(owner), wanted_(wanted), timeout_ms_(timeout_ms) {
    timeout = kNoTimeout;
  }

  Result<void> start(Session& session, const Command&) override {
    id_ = owner_.begin(session, wanted_, timeout_ms_);
    wait_ = &owner_.waits_.at(id_);
    return {};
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
    error_ ? writer.error(*error_) : writer.integer(owner_.count(*wait_));
    for (auto& pending : session.queue) {  // waiting does not count as latency
      pending.arrived = owner_.deps_.runtime.now().mono;
    }
    on_disconnect(session);
  }

  void on_disconnect(Session&) override {
    wait_ = nullptr;
    owner_.waits_.erase(id_);
  }

 private:
  ReplicaWaits& owner_;
  std::int64_t wanted_;
  std::int64_t timeout_ms_;
  std::uint64_t id_ = 0;
  Wait* wait_ = nullptr;
  std::optional<Error> error_;
};

void ReplicaWaits::bind(Handlers& handlers) {
  deps_.cluster.query_router.add(Op::kReplicated, *this);
  handlers.on_request(Handler::kWait, [this](Args args) -> Result<RequestPtr> {
    const auto wanted = kv::parse_integer(args[1]);
    const auto timeout_ms = kv::parse_integer(args[2]);
    if (!wanted) {
      return fail(ErrorCode::kNotInteger);
    }
    if (!timeout_ms || *timeout_ms < 0) {
      return fail(ErrorCode::kGeneric, "timeout is {}",
                  timeout_ms ? "negative" : "not an integer or out of range");
    }
    return std::make_unique<WaitRequest>(*this, *wanted, *timeout_ms);
  });
}

std::uint64_t ReplicaWaits::begin(const Session& session, std::int64_t wanted,
                                  std::int64_t timeout_ms) {
  const auto limit = timeout_ms == 0
                         ? kLongestReplicaWait
                         : std::min(std::chrono::milliseconds(timeout_ms), kLongestReplicaWait);
  const auto id = next_id_++;
  auto& wait = waits_[id] = {session.id, wanted, deps_.runtime.now().mono + limit};
  for (const auto& entry : session.writes.sources()) {
    if (!deps_.cluster.metadata.is_dropped(entry.first.partition)) {
      wait.sources.insert(wait.sources.end(), entry);
    }
  }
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
  return stopping_ || !deps_.cluster.version.allows(kReplicaWaitsSince) ||
         deps_.runtime.now().mono >= wait.deadline || count(wait) >= wait.wanted;
}

void ReplicaWaits::ask(std::uint64_t id, Wait& wait) {
  wait.interval = std::clamp(2 * wait.interval, kFirstWaitInterval, kMaxWaitInterval);
  wait.ask_at = deps_.runtime.now().mono + wait.interval;
  const auto self = deps_.runtime.self();
  const auto question = replica_question(wait.sources);
  for (const auto node : deps_.cluster.membership.nodes()) {
    const auto known = wait.answers.find(node);
    if (question.empty() ||
        (known != wait.answers.end() && known->second.find('\0') == Bytes::npos)) {
      continue;
    }
    if (node == self) {
      wait.answers[self] = answer(question);
    } else if (deps_.cluster.membership.is_up(node)) {
      deps_.cluster.queries.tell(
          replica_message(self, node, id, ReplicaMessage::kQuestion, question));
    }
  }
}

Bytes ReplicaWaits::answer(ByteView question) {
  Bytes flags;
  for (Reader reader(question); reader.ok() && !reader.done();) {
    const PartitionId partition(reader.fixed<PartitionId::rep>());
    const NodeId node(reader.fixed<NodeId::rep>());
    const Incarnation incarnation(reader.fixed<Incarnation::rep>());
    const auto position = reader.fixed<std::uint64_t>();
    flags.push_back(reader.ok() && has_writes({partition, {node, incarnation}}, position) ? 1 : 0);
  }
  return flags;
}

bool ReplicaWaits::has_writes(const WriteHistory::Source& source, std::uint64_t position) {
  if (source.coordinator.node) {
    return deps_.leaderless.core().cover_of(source.partition, source.coordinator) >= position;
  }
  auto* const partition = deps_.partitions.find(source.partition);
  if (partition == nullptr) {
    return false;
  }
  if (partition->group().known_commit().value() < position) {
    // A ReadIndex round brings the commit index sooner than the next heartbeat.
    partition->read_index().request(ConnId(), deps_.runtime.now().mono);
  }
  return partition->machine().applied().value() >= position;
}

bool ReplicaWaits::on_query(const Query& query) {
  if (Reader(query.command).fixed<Op>() != Op::kReplicated) {
    return false;
  }
  Reader reader(query.command);
  Command command;
  if (!decode(reader, command) || command.args.size() != 1) {
    return true;
  }
  const auto id = static_cast<std::uint64_t>(command.number);
  const auto body = command.args[0];
  if (command.number2 == static_cast<std::int64_t>(ReplicaMessage::kQuestion)) {
    deps_.cluster.queries.tell(replica_message(deps_.runtime.self(), query.from, id,
                                               ReplicaMessage::kAnswer, answer(body)));
  } else if (const auto found = waits_.find(id);
             found != waits_.end() && body.size() == found->second.sources.size()) {
    found->second.answers[query.from] = body;
    deps_.runtime.wake(found->second.conn);
  }
  return true;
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
