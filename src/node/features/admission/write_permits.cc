#include "node/features/admission/write_permits.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "model/cluster/peer_thresholds.h"
#include "node/base/session/immediate.h"
#include "node/base/session/session.h"
#include "node/base/version.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

using PermitType = PermitMessage::Type;

constexpr std::size_t kLargeWritesPerWindow = 16;
// What a replica holds of a write: the peer's frame, the log entry and the store's batch.
constexpr std::size_t kCopiesPerWrite = 3;
constexpr Duration kPermitRenewal = 500ms;

}  // namespace

class WritePermits::Gate final : public Request {
 public:
  Gate(WritePermits& owner, std::size_t bytes, std::vector<NodeId> nodes)
      : Request(Kind::kGate), owner_(owner), bytes_(bytes), nodes_(std::move(nodes)) {
    timeout = 2 * owner.deps_.runtime.options().request_timeout;
  }

  bool ready(Session& session) override {
    if (session.queue.size() > 1 && session.queue[1].request->is_immediate()) {
      return true;  // the write has been refused
    }
    // A client that does not read its replies would hold the permit without using it.
    if (!nodes_.empty() && !has_timed_out_ && owner_.deps_.sessions.has_room(session)) {
      owner_.writes_[owner_.next_id_++] = {permit_, session.id, bytes_, std::exchange(nodes_, {})};
    }
    return permit_->is_granted || has_timed_out_;
  }
  std::optional<Error> cancel(Session& /*session*/) override {
    has_timed_out_ = true;
    return std::nullopt;
  }
  void reply(Session& session) override {
    auto& write = session.queue[1];
    if (permit_->is_granted) {
      permit_->pending_write = std::exchange(write.request->pending_write, permit_);
    } else if (!write.request->is_immediate()) {
      write.request =
          std::make_unique<Refusal>(owner_.deps_.sessions, write.failure(refusal(session)));
    }
  }

 private:
  Error refusal(const Session& session) const {
    const auto* const keyspace = owner_.deps_.cluster.keyspaces.of(session);
    return {ErrorCode::kOom,
            fmt::format("node {} has no memory for another large write to keyspace '{}'; nothing "
                        "was done. Send fewer at once, or give the node more memory",
                        permit_->awaited.value(), keyspace != nullptr ? keyspace->name : "")};
  }

  WritePermits& owner_;
  std::size_t bytes_;
  std::vector<NodeId> nodes_;  // until they are asked
  std::shared_ptr<Permit> permit_ = std::make_shared<Permit>();
  bool has_timed_out_ = false;
};

WritePermits::WritePermits(const Deps& deps)
    : deps_(deps),
      window_(window_of(deps.runtime.self())),
      next_id_(static_cast<std::int64_t>(deps.runtime.client_id().value() >> 2)) {
  deps.cluster.query_router.add<PermitMessage>(*this);
}

// The limit for keys follows a node's share of memory, even if it has a smaller budget.
std::size_t WritePermits::window_of(NodeId node) const {
  const auto& options = deps_.runtime.options();
  if (options.write_window_bytes != 0) {
    return options.write_window_bytes;
  }
  std::size_t limit = options.key_memory_limit;
  if (node != options.self) {
    const auto& peers = deps_.cluster.membership.peers();
    const auto peer = peers.find(node);
    limit = peer != peers.end() ? peer->second.hello.key_memory_limit : 0;
  }
  return write_window_limit(limit);
}

std::size_t WritePermits::large_bytes_of(NodeId node) const {
  const auto window = window_of(node);
  return window == 0 ? SIZE_MAX : window / kLargeWritesPerWindow;
}

RequestPtr WritePermits::admit(Pending& pending, const Command& command) {
  using enum Request::Kind;
  auto& request = *pending.request;
  if (request.access != Request::Access::kWrite ||
      (request.kind != kOrderedWrite && request.kind != kLeaderless &&
       request.kind != kForwarded)) {
    return nullptr;
  }
  if (pending.row != nullptr && pending.row->has(cmd::kWrite) && !pending.row->has(cmd::kDenyOom) &&
      !pending.is_once) {
    return nullptr;  // what frees memory is never refused
  }
  const auto& membership = deps_.cluster.membership;
  const auto partition = request.receipt().partition;
  const auto* const keyspace = deps_.cluster.metadata.keyspace_of(partition);
  auto nodes = keyspace != nullptr && (keyspace->leaderless() || keyspace->is_placed())
                   ? keyspace->replicas(partition, membership.founders())
                   : membership.nodes();
  const auto bytes = request_bytes(command);
  std::erase_if(nodes, [&](NodeId node) {
    return bytes < large_bytes_of(node) || deps_.cluster.peer_health.is_distant(node);
  });
  if (nodes.empty()) {
    return nullptr;
  }
  std::ranges::sort(nodes);
  if (request.saved_command.empty()) {
    request.saved_command.reserve(bytes + bytes / 64);  // Outbox::adopt() adds other commands
    encode(command, request.saved_command);
  }
  return std::make_unique<Gate>(*this, bytes, std::move(nodes));
}

bool WritePermits::is_absent(NodeId node) const {
  return !deps_.cluster.membership.reaches(node) ||
         deps_.cluster.peer_health.silent_for(node) >= kPermitSilence;
}

// Log entries that are not yet stored or applied. They outlive their permits, which end with the
// reply or a timeout. Both numbers contain the entries that wait for the disk.
std::size_t WritePermits::backlog_bytes() const {
  const auto entries = deps_.memory.log_cache().bytes();
  return std::max(deps_.disk.queue().bytes(),
                  entries - std::min(entries, deps_.memory.plan().log_cache_bytes));
}

// Values that cannot be evicted before their checkpoint take the data beyond its part of the share.
std::size_t WritePermits::excess_data_bytes() const {
  const auto& options = deps_.runtime.options();
  const auto used = options.memory_budget != 0 ? deps_.memory.used() : 0;
  return used - std::min(used, std::max(options.key_memory_limit, options.memory_budget));
}

void WritePermits::charge_account() {
  incoming_.set(kCopiesPerWrite * window_.admitted_bytes() + backlog_bytes());
}

// Whether the copies of completed writes are still on their way to the disk or to other replicas.
bool WritePermits::is_behind() const {
  if (deps_.disk.is_low() || deps_.disk.queue().is_stalled()) {
    return false;  // waiting would not help, and the node drops what it cannot store
  }
  const auto allowed = window_of(deps_.runtime.self()) / 2;
  const auto unwritten =
      backlog_bytes() + deps_.memory.writing().bytes() + deps_.memory.work().forwarded().bytes();
  return unwritten > allowed || deps_.coordinator.throttles() || excess_data_bytes() > allowed ||
         std::ranges::any_of(deps_.cluster.membership.nodes(), [this](NodeId node) {
           return deps_.runtime.windows().link_state(node).has_backlog && !is_absent(node) &&
                  !deps_.cluster.peer_health.is_distant(node);
         });
}

void WritePermits::tick() {
  const auto now = deps_.runtime.now().mono;
  large_bytes_ = SIZE_MAX;
  for (const auto node : deps_.cluster.membership.nodes()) {
    large_bytes_ = std::min(large_bytes_, large_bytes_of(node));
    if (!deps_.cluster.membership.reaches(node)) {
      window_.release_all(node);
    }
  }
  if (now >= renew_at_) {
    renew_at_ = now + kPermitRenewal;
    for (const auto& [id, write] : writes_) {
      for (std::size_t i = 0; i < write.asked; ++i) {
        send(write.nodes[i], {PermitType::kRequest, id, write.bytes});
      }
    }
  }
  window_.expire(now);
  charge_account();
}

void WritePermits::advance() {
  for (auto at = writes_.begin(); at != writes_.end();) {
    at = advance(at->first, at->second) ? std::next(at) : writes_.erase(at);
  }
  if (!window_.has_waiting()) {
    return;
  }
  charge_account();
  const auto& account = deps_.memory.work();
  const auto taken = std::min(account.limit(), account.used() + excess_data_bytes());
  const auto room = (account.limit() - taken) / kCopiesPerWrite;
  for (const auto& id : window_.admit(room, is_behind(), deps_.runtime.now().mono)) {
    send(id.origin, {PermitType::kGrant, id.number});
  }
  charge_account();
}

bool WritePermits::advance(std::int64_t id, Write& write) {
  const auto now = deps_.runtime.now().mono;
  const auto permit = write.permit.lock();
  if (permit == nullptr || now >= write.ends_at) {
    for (std::size_t i = 0; i < write.asked; ++i) {
      send(write.nodes[i], {PermitType::kRelease, id});
    }
    return false;
  }
  while (write.granted < write.nodes.size() && is_absent(write.nodes[write.granted])) {
    ++write.granted;
  }
  if (write.granted < write.nodes.size()) {
    permit->awaited = write.nodes[write.granted];
    if (std::exchange(write.asked, write.granted + 1) <= write.granted) {
      send(permit->awaited, {PermitType::kRequest, id, write.bytes});
    }
  } else if (!std::exchange(permit->is_granted, true)) {
    write.ends_at = now + deps_.runtime.options().request_timeout;
    deps_.runtime.wake(write.conn);
    deps_.runtime.continue_at_once();
  }
  return true;
}

void WritePermits::send(NodeId to, const PermitMessage& message) {
  const auto self = deps_.runtime.self();
  if (to == self) {
    receive(self, message);
  } else if (deps_.cluster.membership.is_up(to)) {
    deps_.cluster.queries.tell(make_query(self, to, message));
  }
  deps_.runtime.continue_at_once();
}

// A node sends no heartbeats for any of its groups while it copies a value.
void WritePermits::extend_timeouts(std::size_t bytes) const {
  constexpr std::size_t kSlowCopyBytes = std::size_t{1} << 20;
  if (bytes < kSlowCopyBytes) {
    return;
  }
  for (const auto& [id, partition] : deps_.partitions) {
    partition->expect_large_write(bytes, deps_.runtime.now());
  }
}

void WritePermits::receive(NodeId from, const PermitMessage& message) {
  const auto id = message.write_id;
  if (message.type == PermitType::kRelease) {
    window_.release({from, id});
    charge_account();
  } else if (message.type == PermitType::kRequest) {
    extend_timeouts(message.bytes);
    if (window_.request({from, id}, message.bytes, deps_.runtime.now().mono)) {
      send(from, {PermitType::kGrant, id});  // the first one may have been lost
    }
  } else if (const auto found = writes_.find(id); found != writes_.end()) {
    auto& write = found->second;
    write.granted += write.granted < write.asked && write.nodes[write.granted] == from ? 1 : 0;
  }
}

}  // namespace kvorum::node
