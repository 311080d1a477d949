#include "node/features/cluster_port/cluster_port.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "base/ascii.h"
#include "base/mutant.h"
#include "model/calls.h"
#include "model/keyspaces/partitions.h"
#include "model/slot_filter.h"
#include "node/base/session/combined_reply.h"
#include "node/base/session/handlers.h"
#include "node/base/session/immediate.h"
#include "node/features/cluster_port/cluster_command.h"
#include "node/features/cluster_port/slot_view.h"

namespace kvorum::node {
namespace {

class ClusterReplies final : public PortFilter {
 public:
  ClusterReplies(const SlotMap& slots, Connections& connections, const SlotView& view)
      : slots_(slots), connections_(connections), view_(view) {}
  SlotView& view() { return view_; }
  ByteView mode() const override { return "cluster"; }
  bool is_replica() const override { return slots_.master() != NodeId(); }
  bool intercept(Handler handler, Session& session, Args args, ReplyWriter& reply) override {
    if (handler == Handler::kRole) {
      reply_cluster_role(slots_, connections_.socket(session.id).local_address, reply);
    } else if (handler == Handler::kSelect && args[1] != "0" && args[1] != "main") {
      refuse(reply, "SELECT is not allowed in cluster mode");
    } else if (handler == Handler::kAllowReplicaReads || handler == Handler::kEndReplicaReads) {
      session.client.reads_replicas = handler == Handler::kAllowReplicaReads;
      reply.status("OK");
    } else {
      return false;
    }
    return true;
  }

 private:
  // Clients retry after CLUSTERDOWN, so it may replace only an error that says nothing was done.
  void put_error(const Error& error) override {
    const bool may_retry = error.code == ErrorCode::kNoLeader ||
                           (error.code == ErrorCode::kUnknown && KVORUM_MUTANT(kUnknownRetryable));
    may_retry ? client_->error({ErrorCode::kClusterDown, error.detail}) : client_->error(error);
  }

  const SlotMap& slots_;
  Connections& connections_;
  SlotView view_;
};

bool waits_for_leader(const Session& session) {
  using Kind = Request::Kind;
  const auto kind = session.queue.empty() ? Kind::kOther : session.queue.front().request->kind;
  return kind == Kind::kForwarded || kind == Kind::kOrderedRead || kind == Kind::kOrderedWrite ||
         kind == Kind::kMetadataChange;
}

SlotView& slot_view_of(const Session& session) {
  return static_cast<ClusterReplies&>(*session.port_filter).view();
}

}  // namespace

ClusterPort::ClusterPort(const Deps& deps)
    : deps_(deps),
      slots_(deps.runtime, deps.cluster.membership, deps.cluster.metadata, deps.partitions,
             deps.groups),
      is_enabled_(deps.runtime.options().redis_cluster_port != 0) {}

void ClusterPort::on_connect(Session& session) {
  if (session.door != Door::kCluster) {
    return;
  }
  session.port_filter =
      std::make_unique<ClusterReplies>(slots_, deps_.sessions.connections(), SlotView(slots_));
  session.has_filters = true;
  session.charges.fixed.add(sizeof(ClusterReplies));
  if (is_closed_ && slots_.lacks_leaders()) {
    deps_.sessions.connections().cut(session.id);
  }
}

Result<RequestPtr> ClusterPort::make_request(const Session& session, Args args) {
  const bool is_asking = same_word(args[0], "ASKING");
  if (!is_asking && !same_word(args[0], "CLUSTER")) {
    return nullptr;
  }
  const auto name = lower(args[0]);
  if (is_asking != (args.size() == 1)) {
    return fail(ErrorCode::kGeneric, "wrong number of arguments for '{}' command", name);
  }
  if (session.login.user == nullptr) {
    return fail(ErrorCode::kNoAuth);
  }
  if (session.protocol == 2 && session.pubsub.is_subscribed()) {
    return fail(ErrorCode::kGeneric, "Can't execute '{}' while subscribed in RESP2", name);
  }
  return std::make_unique<LocalReply>(deps_.sessions, [this, is_asking, conn = session.id,
                                                       packed = pack(args)](ReplyWriter& reply) {
    if (is_asking) {  // slots never migrate
      return reply.status("OK");
    }
    const auto socket = deps_.sessions.connections().socket(conn);
    if (reply_cluster(
            {deps_.runtime.options(), deps_.cluster.membership, slots_, socket.local_address},
            unpack(packed), reply)) {
      slots_.update_history();
      slot_view_of(deps_.sessions.at(conn)).on_map_loaded();
    }
  });
}

// Without any owner, the request waits for the first election, as on the other ports.
Result<void> ClusterPort::check_owner(const Session& session, Slot slot) const {
  const auto owner = slots_.owner(slots_.keyspace()->partition_of(slot));
  if (!owner || owner == deps_.runtime.self()) {
    return {};
  }
  const auto socket = deps_.sessions.connections().socket(session.id);
  const auto address = slots_.endpoint(owner, socket.local_address);
  return fail(ErrorCode::kMoved, "{} {}:{}", slot.value(), address.host, address.port);
}

bool ClusterPort::is_sent_to_every_master(Op op) {
  return op == Op::kScan || (op == Op::kDbSize && !KVORUM_MUTANT(kDoubledCount)) ||
         op == Op::kKeys || op == Op::kRandomKey || op == Op::kFlush;
}

Result<std::vector<PartitionId>> ClusterPort::own_partitions(const Session& session,
                                                             Command& command) {
  const auto& main = *slots_.keyspace();
  std::vector<PartitionId> own;
  if (!slots_.is_sharded()) {
    return own;
  }
  if (is_sent_to_every_master(command.op)) {
    slots_.update_history();
    auto covered = slot_view_of(session).partitions_for(command);
    if (const auto slot = queried_slot(command); slot && covered && covered->empty()) {
      return check_owner(session, *slot).transform([&] {
        return std::vector{main.partition_of(*slot)};
      });
    }
    return covered;
  }
  if (!main.is_placed() && (is_script(command) || is_transaction(command.op))) {
    // A script moves on to the partition of its first key, so it can begin in any with a leader.
    const auto all = partitions_of(main);
    std::copy_if(all.begin(), all.end(), std::back_inserter(own),
                 std::bind_front(&SlotMap::owns, &slots_));
    if (own.empty()) {
      std::copy_if(all.begin(), all.end(), std::back_inserter(own),
                   [this](PartitionId id) { return slots_.owner(id) != NodeId(); });
    }
    return own;
  }
  // A KV.ONCE write stays in the first partition, where all its attempts meet.
  if (main.is_placed() && !is_once(command.op)) {
    const auto all = partitions_of(main);
    if (command.op != Op::kDigest && command.op != Op::kDump) {
      std::copy_if(all.begin(), all.end(), std::back_inserter(own),
                   std::bind_front(&SlotMap::owns, &slots_));
    }
    if (own.empty()) {
      std::copy_if(all.begin(), all.end(), std::back_inserter(own),
                   std::bind_front(&SlotMap::has_replica, &slots_));
    }
  }
  return own;
}

bool ClusterPort::has_replicas(const std::vector<PartitionId>& ids) const {
  return std::ranges::all_of(
      ids, [this](PartitionId id) { return slots_.has_replica(id) || slots_.owns(id); });
}

// On this port, watches and invalidations need a local replica.
bool ClusterPort::may_forward(const Session& session, Op op, PartitionId id) const {
  return op != Op::kWatch && !session.pubsub.tracking.on && slots_.history().covers(id);
}

RequestPtr ClusterPort::make_empty_result(Op op, bool with_receipt) const {
  return std::make_unique<LocalReply>(deps_.sessions, [this, op, with_receipt](ReplyWriter& reply) {
    if (with_receipt) {
      reply.array(2);
    }
    if (op == Op::kScan) {
      reply.array(2);
      reply.bulk("0");
      reply.array(0);
    } else {
      combine_replies(op, {}, reply);
    }
    if (with_receipt) {
      deps_.sessions.reply_receipt({}, reply);
    }
  });
}

void ClusterPort::tick() {
  if (is_enabled_) {
    slots_.update_history();
  }
  if (!is_enabled_ || !slots_.lacks_leaders()) {
    is_closed_ = false;
    return no_leader_since_.reset();
  }
  const auto now = deps_.runtime.now().mono;
  const auto since = no_leader_since_.value_or(now);
  no_leader_since_ = since;
  if (now - since < kNoLeaderTimeout) {
    return;
  }
  const bool is_overdue = now - since >= kNoLeaderTimeout + deps_.runtime.options().request_timeout;
  if (!std::exchange(is_closed_, true)) {
    deps_.runtime.log(LogLevel::kWarn,
                      "Cluster port: closing connections until this node knows a leader");
  }
  for (auto* session :
       deps_.sessions.select([](const Session& one) { return one.door == Door::kCluster; })) {
    is_overdue ? deps_.sessions.connections().cut(session->id) : close(*session);
  }
}

// Clients resend what a closed connection has not answered, so open writes get their -UNKNOWN.
void ClusterPort::close(Session& session) {
  while (waits_for_leader(session) && deps_.pipeline.cancel_first(session)) {
  }
  if (session.queue.empty() || is_blocked(session)) {
    deps_.sessions.connections().close_after_replies(session.id);
  }
}

}  // namespace kvorum::node
