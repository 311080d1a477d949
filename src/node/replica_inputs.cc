// Routes the inputs from clients, peers and the disk to the modules.
#include <utility>

#include "base/mutant.h"
#include "node/base/observer.h"
#include "node/replica.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {

void Replica::connect(ConnId conn, ByteView address, Door door, Now now) {
  auto& session = sessions_.open(conn, address, door, now.mono);
  auth_.logins.on_connect(session);
  cluster_port_.on_connect(session);
}

void Replica::disconnect(ConnId conn) {
  leaderless_.coordinator.flush();
  if (auto* session = sessions_.find(conn)) {
    pubsub_.on_disconnect(*session);
    auth_.quotas.on_disconnect(*session);
    forwarding_.on_disconnect(conn);
    sessions_.close(*session);
    failover_.on_disconnect(conn);
    backup_.on_disconnect(conn);
    audit_.on_disconnect(conn);
  }
}

bool Replica::is_streaming(ConnId conn) const {
  const auto& session = sessions_.at(conn);
  return session.queue.size() == 1 && Pipeline::is_streaming(session);
}

bool Replica::is_blocking(ConnId conn) const {
  const auto& session = sessions_.at(conn);
  return is_blocked(session) ||
         (!session.queue.empty() && session.queue.front().request->is_blocking());
}

void Replica::request(ConnId conn, Args args, Now now) {
  runtime_.set_now(now);
  statistics_.on_command();
  runtime_.pacer().on_request();
  dispatch_.dispatcher.dispatch(sessions_.at(conn), args, now.mono);
}

void Replica::room(ConnId conn, Now now) {
  runtime_.set_now(now);
  if (auto* session = sessions_.find(conn)) {
    session->stalled = now.mono;
    runtime_.wake(conn);
  }
}

void Replica::reject(ConnId conn, const Error& error, bool close, Now now) {
  runtime_.set_now(now);
  dispatch_.dispatcher.reject(sessions_.at(conn), error, close, now.mono);
}

void Replica::greet(PeerHello& hello) const {
  hello.replica = replica();
  hello.program = options_.newest_version();
  hello.key_memory_limit = options_.key_memory_limit;
  hello.redis_cluster_port = options_.redis_cluster_port;
  hello.version = cluster_.version.current();
  cluster_.bootstrap.fill_handshake(hello);
  members_.rollback.fill_handshake(hello);
}

std::string Replica::objection(const PeerHello& peer) const {
  if (KVORUM_MUTANT(kMixClusters)) {
    return {};
  }
  const auto why = members_.rollback.is_fenced() ? members_.rollback.objection()
                                                 : cluster_.bootstrap.objection(peer);
  return why.empty() ? cluster_.version.objection(peer) : why;
}

void Replica::meet(const PeerHello& peer) {
  cluster_.bootstrap.meet(peer);
  if (objection(peer).empty()) {
    members_.rollback.meet(peer);
  }
  refresh_members();
}

void Replica::probed(ConnId conn, const std::string& failure, Now now) {
  runtime_.set_now(now);
  members_.command.on_probed(conn, failure);
}

void Replica::peer_up(const PeerHello& peer, Now now) {
  if (options_.observer != nullptr) {
    options_.observer->on_link(peer.node, true);
  }
  runtime_.set_now(now);
  partitions_.wake_all();
  cluster_.membership.on_peer_up(peer, now.mono);
  pubsub_.relay.on_link(peer.node, true);
  cluster_.clock.walls().on_handshake(peer.node, WallMs(peer.wall_ms), now.mono);
  leaderless_.replica.peer(peer.node, true, peer.replica, cluster_.clock.now());
  cluster_.bootstrap.on_peer_up(peer);
  members_.rollback.on_peer_up(peer.node);
  transitions_.on_peer_up(peer.node);
  placement_.on_peer_up();
  for (const auto& [id, partition] : partitions_) {
    if (partition->raft().leader() == peer.node) {
      partition->proposer().resend();
    }
  }
}

void Replica::peer_down(NodeId peer, Now now) {
  if (options_.observer != nullptr) {
    options_.observer->on_link(peer, false);
  }
  runtime_.set_now(now);
  partitions_.wake_all();
  cluster_.membership.on_peer_down(peer, now.mono);
  pubsub_.relay.on_link(peer, false);
  forwarding_.links.on_peer_down(peer);
  leaderless_.replica.peer(peer, false, Incarnation(), cluster_.clock.now());
  for (const auto conn : cluster_.queries.lost(peer)) {
    runtime_.wake(conn);
  }
}

void Replica::set_link_state(NodeId peer, const LinkState& state) {
  if (!KVORUM_MUTANT(kIgnoredBacklog)) {
    runtime_.windows().set_link_state(peer, state);
  }
  runtime_.pacer().set_peer_late(peer, state.is_peer_late);
}

void Replica::moving(NodeId peer, Instant since, Now now) {
  runtime_.set_now(now);
  for (const auto& [id, partition] : partitions_) {
    partition->moving(peer, since, now);
  }
  leaderless_.replica.moving(peer, since, cluster_.clock.now());
  cluster_.peer_health.on_transfer(peer);
  forwarding_.links.on_transfer(peer);
  backup_.on_transfer(peer, since);
}

void Replica::step(NodeId from, PartitionId id, const raft::Message& message, Now now) {
  if (options_.observer != nullptr) {
    options_.observer->on_receive(id, message);
  }
  runtime_.set_now(now);
  cluster_.peer_health.on_message(from, message.type == raft::MessageType::kAppendReply ||
                                            message.type == raft::MessageType::kHeartbeatReply);
  auto* partition = partitions_.find(id);
  if (partition != nullptr && message.from == from && !members_.recovery.is_frozen() &&
      !members_.rollback.is_fenced() && members_.copy.admit(*partition) && disk_.reserve(message)) {
    if (message.wall != WallMs()) {
      cluster_.clock.walls().on_reading(from, message.wall, now.mono);
    }
    partition->step(message, now);
  }
}

void Replica::step(const Forward& forward, Now now) {
  if (options_.observer != nullptr) {
    options_.observer->on_receive(forward);
  }
  runtime_.set_now(now);
  // Its sender repeats a dropped one.
  if (auto* partition = partitions_.find(forward.partition);
      partition != nullptr && (!disk_.queue().is_at_limit() || !disk_.queue().is_blocked() ||
                               KVORUM_MUTANT(kUnlimitedProposals))) {
    partition->proposer().on_forward(forward);
  }
}

void Replica::step(dynamo::Message message, Now now) {
  if (options_.observer != nullptr) {
    options_.observer->on_receive(message);
  }
  runtime_.set_now(now);
  cluster_.peer_health.on_message(message.from, false);
  cluster_.clock.on_leaderless_message(message);
  message.lacks_room = !disk_.reserve(message);
  if (!message.lacks_room || message.type == dynamo::MessageType::kReadDone) {
    leaderless_.replica.step(std::move(message), cluster_.clock.now());
  }
}

void Replica::step(const Query& query, Now now) {
  runtime_.set_now(now);
  if (!cluster_.query_router.route(query)) {
    query_.server.on_query(query);
  }
}

void Replica::step(Answer answer, Now now) {
  runtime_.set_now(now);
  history_.on_answer(answer);
  if (const auto conn = cluster_.queries.answered(std::move(answer))) {
    runtime_.wake(*conn);
  }
}

Result<void> Replica::fault(ByteView command, Now now) {
  return cluster_.faults.apply(command, now);
}

void Replica::fault_answered(const FaultAnswer& answer, Now now) {
  runtime_.set_now(now);
  if (const auto conn = cluster_.faults.answered(answer, now)) {
    runtime_.wake(*conn);
  }
}

void Replica::step(DiskDone done, Now now) {
  runtime_.set_now(now);
  if (const auto* written = std::get_if<WriteDone>(&done)) {
    disk_.on_written(*written);
    partitions_.ready().each(
        [&](Partition& partition) { partition.persisted(written->ticket, now); });
    leaderless_.replica.persisted(written->ticket, cluster_.clock.now());
    share_stored_flushes();
    members_.recovery.persisted(written->ticket);
    members_.rollback.persisted(written->ticket);
    if (written->sync_time) {
      statistics_.on_sync(*written->sync_time);
    }
  } else if (const auto* space = std::get_if<DiskSpace>(&done)) {
    disk_.on_space(space->space);
    share_disk_state();
    partitions_.wake_all();
  } else if (const auto* failed = std::get_if<DiskFailed>(&done)) {
    runtime_.stop("disk: " + to_string(failed->error));
  } else if (auto* fetched = std::get_if<FetchDone>(&done)) {
    query_.reader.on_fetched(std::move(*fetched));
    query_.server.retry_held();
    backup_.on_fetched();
  } else if (auto* read = std::get_if<CursorDone>(&done)) {
    if (read->job.peer == runtime_.self()) {
      if (auto* partition = partitions_.find(read->job.partition)) {
        partition->step(std::move(*read));
      }
    } else if (read->job.peer) {
      if (const auto* source = partitions_.find(read->job.partition);
          source != nullptr && read->job.cursor != nullptr) {
        read->job.check = source->check_for(*read->job.cursor);
      }
      transfers_.on_opened(std::move(read->job));
    } else {
      backup_.on_cursor(std::move(*read));
    }
  } else if (const auto* ingested = std::get_if<IngestDone>(&done)) {
    if (auto* partition = partitions_.find(ingested->partition)) {
      partition->ingested(*ingested);
    } else {
      split_.copies.on_written(*ingested);
    }
  } else if (auto* reader = std::get_if<ReaderDone>(&done)) {
    split_.copies.on_read(std::move(*reader));
  } else if (auto* loaded = std::get_if<LoadDone>(&done)) {
    if (loaded->loaded.to == Pacer::kLog) {
      return history_.server().on_loaded(std::move(loaded->loaded));
    }
    transfers_.on_read(loaded->loaded);
    if (auto* partition = partitions_.find(loaded->partition)) {
      partition->step(std::move(*loaded), now);
    }
  } else {
    auto& snapshot = std::get<SnapshotDone>(done);
    transfers_.on_read(snapshot.chunk.to, snapshot.chunk.data.size());
    if (auto* partition = partitions_.find(snapshot.partition)) {
      partition->step(std::move(snapshot), now);
    }
  }
}

}  // namespace kvorum::node
