#include "node/replica.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "model/command.h"
#include "model/meta.h"
#include "node/auth/users_change.h"
#include "node/cluster/limit_settings.h"
#include "node/observer.h"
#include "node/ordered/partition.h"

namespace kvorum::node {
namespace {

constexpr int kRounds = 16;                 // of work that follows from work within one turn
constexpr Duration kSweepInterval = 100ms;  // between looks for requests whose time ran out

}  // namespace

Result<std::unique_ptr<Node>> Node::open(const Options& options, const store::Store& store,
                                         Connections& connections, Now now) {
  auto replica = std::make_unique<Replica>(options, connections, now);
  if (const auto restored = replica->restore(store); !restored) {
    return tl::unexpected(restored.error());
  }
  return replica;
}

Replica::Replica(Options options, Connections& connections, Now now)
    : options_(std::move(options)),
      runtime_(options_, now),
      sessions_(runtime_, connections),
      statistics_(runtime_, sessions_),
      pipeline_(runtime_, sessions_, statistics_),
      handlers_(sessions_),
      disk_(runtime_),
      memory_(runtime_),
      cluster_({runtime_, sessions_, handlers_, partitions_}),
      auth_({runtime_, sessions_, pipeline_, handlers_, partitions_, cluster_}),
      ordered_({runtime_, sessions_, pipeline_, handlers_, disk_, memory_, partitions_, partitions_,
                cluster_, auth_}),
      blocking_({runtime_, sessions_, partitions_, cluster_, auth_, ordered_}),
      pubsub_({runtime_, sessions_, pipeline_, handlers_, partitions_, cluster_, ordered_,
               cluster_port_.slots()}),
      leaderless_(
          {runtime_, sessions_, pipeline_, handlers_, partitions_, cluster_, scripts_.cache}),
      query_({runtime_, sessions_, memory_, partitions_, cluster_, auth_, ordered_, leaderless_}),
      backup_({runtime_, sessions_, handlers_, disk_, memory_, partitions_, cluster_, ordered_,
               leaderless_}),
      members_({runtime_, handlers_, partitions_, ordered_, cluster_, leaderless_}),
      transitions_({runtime_, partitions_, cluster_, leaderless_.replica}),
      eviction_({runtime_, partitions_, cluster_, ordered_}),
      advisor_({runtime_, sessions_, handlers_, partitions_, cluster_, leaderless_}),
      dispatch_({runtime_, sessions_, pipeline_, handlers_, disk_, memory_, partitions_, cluster_,
                 auth_, ordered_, scripts_, blocking_, leaderless_, query_, pubsub_, eviction_,
                 advisor_.sampler, cluster_port_, forwarding_}),
      staleness_({runtime_, partitions_, cluster_, ordered_.groups, leaderless_.replica,
                  leaderless_.fencing, disk_}),
      stats_({runtime_, sessions_, handlers_, disk_, memory_, partitions_, statistics_, cluster_,
              auth_, ordered_, leaderless_, members_, dispatch_, pubsub_, eviction_,
              staleness_.meter(), cluster_port_.slots()}),
      failover_({runtime_, sessions_, pipeline_, handlers_, partitions_, cluster_, auth_.authorizer,
                 dispatch_, stats_.readiness, ordered_.groups}) {
  options_.kv.translate = auth_.authorizer.script_translator();
  options_.kv.take_denials = [this] { return auth_.authorizer.take_script_denials(); };
  options_.kv.subscribers = &pubsub_.subscribers;
  options_.kv.node = &stats_.script_commands;
  options_.kv.lookups = &statistics_.lookups();
  options_.kv.script_directory = &ordered_.script_directory;
  options_.kv.is_out_of_memory = [this](PartitionId id, std::uint64_t bytes) {
    return eviction_.limit.is_exhausted_at(id, bytes);
  };
  define_command_limits(cluster_.settings, options_, cluster_.version);
  memory_.add(partitions_);
  memory_.add(scripts_.cache);
  cluster_.keyspaces.on_create([this](const Keyspace& keyspace) {
    const auto each = keyspace.leaderless() ? dynamo::Table().key_bytes() : kv::Rows().key_bytes();
    return memory_.check_key_room(keyspace.partitions * each);
  });
  sweep_.set(now.mono);
  monitor_.set(now.mono);
  if (options_.observer != nullptr) {
    options_.observer->on_start();
  }
}

Replica::~Replica() {
  for (const auto& [id, partition] : partitions_) {
    partition->abandon_work();
  }
}

Result<void> Replica::restore(const store::Store& store) {
  return cluster_.version.open(store)
      .and_then([&] { return cluster_.membership.open(store); })
      .and_then([&] { return members_.rollback.open(store); })
      .and_then([&] {
        cluster_.metadata.begin({}, cluster_.membership.founders());
        return cluster_.bootstrap.open(store);
      })
      .and_then([&] { return members_.completion.resume(store); })
      .and_then([&] { return ordered_.lifecycle.open(kMetaPartition, store); })
      .and_then([&] { return leaderless_.replica.open(store, cluster_.clock.now()); })
      .and_then([&] {
        memory_.add(leaderless_.replica);
        cluster_.metadata.begin(leaderless_.replica.table(), cluster_.membership.founders());
        leaderless_.fencing.on_start();
        return auth_.users.open(store);
      })
      .and_then([&] {
        refresh_metadata();
        return ordered_.lifecycle.open_stored(store);
      })
      .and_then([&] {
        for (const auto warning : auth_.users.security_warnings()) {
          runtime_.log(LogLevel::kWarn, std::string(warning));
        }
        return ordered_.lifecycle.open_cataloged(store);
      });
}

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
  memory_.set_peer_key_limit(peer.node, peer.key_memory_limit);
  pubsub_.relay.on_link(peer.node, true);
  cluster_.clock.on_peer_time(peer.node, WallMs(peer.wall_ms));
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
  memory_.set_peer_key_limit(peer, 0);
  pubsub_.relay.on_link(peer, false);
  forwarding_.links.on_peer_down(peer);
  leaderless_.replica.peer(peer, false, Incarnation(), cluster_.clock.now());
  for (const auto conn : cluster_.queries.lost(peer)) {
    runtime_.wake(conn);
  }
}

void Replica::moving(NodeId peer, Instant since, Now now) {
  runtime_.set_now(now);
  for (const auto& [id, partition] : partitions_) {
    partition->moving(peer, since, now);
  }
  failover_.on_transfer(peer);
  forwarding_.links.on_transfer(peer);
}

void Replica::step(NodeId from, PartitionId id, const raft::Message& message, Now now) {
  if (options_.observer != nullptr) {
    options_.observer->on_receive(id, message);
  }
  runtime_.set_now(now);
  auto* partition = partitions_.find(id);
  if (partition != nullptr && message.from == from && !members_.recovery.is_frozen() &&
      !members_.rollback.is_fenced() && disk_.reserve(message)) {
    if (message.wall != WallMs()) {
      cluster_.clock.on_peer_time(from, message.wall);
    }
    partition->step(message, now);
  }
}

void Replica::step(const Forward& forward, Now now) {
  if (options_.observer != nullptr) {
    options_.observer->on_receive(forward);
  }
  runtime_.set_now(now);
  if (auto* partition = partitions_.find(forward.partition)) {
    partition->proposer().on_forward(forward);
  }
}

void Replica::step(dynamo::Message message, Now now) {
  if (options_.observer != nullptr) {
    options_.observer->on_receive(message);
  }
  runtime_.set_now(now);
  cluster_.clock.on_leaderless_message(message);
  if (disk_.reserve(message)) {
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
    partitions_.ready().each(
        [&](Partition& partition) { partition.persisted(written->ticket, now); });
    leaderless_.replica.persisted(written->ticket, cluster_.clock.now());
    members_.recovery.persisted(written->ticket);
    members_.rollback.persisted(written->ticket);
    if (written->sync_time) {
      statistics_.on_sync(*written->sync_time);
    }
  } else if (const auto* space = std::get_if<DiskSpace>(&done)) {
    disk_.on_space(space->space);
    partitions_.wake_all();
  } else if (const auto* failed = std::get_if<DiskFailed>(&done)) {
    runtime_.stop("disk: " + to_string(failed->error));
  } else if (auto* fetched = std::get_if<FetchDone>(&done)) {
    query_.reader.on_fetched(std::move(*fetched));
    query_.server.retry_held();
    backup_.on_fetched();
  } else if (auto* read = std::get_if<CursorDone>(&done)) {
    if (read->job.peer) {
      transfers_.on_opened(std::move(read->job));
    } else {
      backup_.on_cursor(std::move(*read));
    }
  } else if (const auto* ingested = std::get_if<IngestDone>(&done)) {
    if (auto* partition = partitions_.find(ingested->partition)) {
      partition->ingested(*ingested);
    }
  } else if (auto* loaded = std::get_if<LoadDone>(&done)) {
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

void Replica::tick(Now now) {
  runtime_.set_now(now);
  runtime_.timers().fire_due(now.mono);
  // These follow the leadership of group 0, which any tick may have changed.
  cluster_.bootstrap.tick();
  if (cluster_.registration.is_due() &&
      cluster_.registration.begin_attempt(leaderless_.fencing.is_registered())) {
    leaderless_.fencing.register_replica();
    cluster_.registration.propose(auth_.users.directory().password_update());
  }
  cluster_.version.raise();
  leaderless_.fencing.tick();
}

void Replica::sweep() {
  const auto now = runtime_.now().mono;
  auth_.logins.tick();
  pubsub_.tick();
  pipeline_.cancel_overdue();
  cluster_port_.tick();
  forwarding_.tick();
  scripts_.running.tick();
  dispatch_.feed.tick();
  auth_.quotas.count_unread();
  runtime_.pacer().end_interval(now);
  scans_.begin_round();
  if (forwarding_.hosted.is_stopping()) {
    ordered_.leadership.transfer_all();  // a transfer can fail, and a balancer can return a group
  }
  ordered_.reconfigurer.tick();
  ordered_.script_directory.advance_catalog(ordered_.groups);
  members_.tick();
  placement_.tick();
  sweep_.set(now + kSweepInterval);
}

void Replica::monitor() {
  partitions_.wake_all();
  cluster_.clock.check_skew();
  cluster_.health.log_changes();
  ordered_.voter_recovery.request_vote();
  ordered_.balancer.tick();
  advisor_.sampler.tick();
  leaderless_.fencing.fence_silent();
  monitor_.set(runtime_.now().mono + Partition::kHousekeepingInterval);
}

// The phases are those of docs/internals/architecture.md, Event loop.
void Replica::drain(Output& out, Now now) {
  runtime_.set_now(now);
  // Resume.
  failover_.drain();
  runtime_.resume_yielded();
  query_.server.continue_scans();
  pubsub_.announce_commits();
  scripts_.checker.drain();
  // Rounds.
  store::Batch batch;
  for (int round = 0; run_round(out, batch, round == 0); ++round) {
    if (round + 1 == kRounds) {
      runtime_.continue_at_once();
      break;
    }
  }
  staleness_.drain();
  // Persist.
  persist(batch);
  transfers_.drain(batch, out);
  placement_.drain(batch);
  submit(std::move(batch), out);
  // Limits.
  disk_.drain(out);
  sessions_.throttle(partitions_.outbox_bytes());
  memory_.drain(out);
  // Send.
  cluster_.bootstrap.vouch(out);
  cluster_.faults.drain(out, now);
  members_.command.drain(out);
  cluster_.queries.drain(out);
  pubsub_.drain(out);
  cluster_.membership.drain(out);
  // Sleep.
  partitions_.end_iteration();
  statistics_.end_iteration(out);
  runtime_.drain(out);
  if (options_.observer != nullptr) {
    options_.observer->on_drain(*this, out);
  }
}

void Replica::persist(store::Batch& batch) {
  ordered_.lifecycle.persist(batch);
  cluster_.bootstrap.persist(batch);
  cluster_.membership.persist(batch);
  auth_.users.persist(batch);
  cluster_.version.persist(batch);
  members_.rollback.persist(batch);
  members_.completion.persist(batch);
}

void Replica::begin_shutdown(Now now) {
  runtime_.set_now(now);
  failover_.begin_shutdown([this] {
    leaderless_.coordinator.flush();
    leaderless_.replica.stop();
    blocking_.waiters.begin_shutdown();
    forwarding_.hosted.begin_shutdown();
    dispatch_.replica_waits.begin_shutdown();
    pubsub_.begin_shutdown();
    ordered_.leadership.transfer_all();
  });
}

bool Replica::idle() const {
  return shutdown_delay() == 0s && !ordered_.leadership.leads_others() &&
         leaderless_.replica.stopped() && sessions_.idle() && blocking_.waiters.empty() &&
         forwarding_.hosted.empty() && pubsub_.is_handed_over();
}

const raft::Raft* Replica::group(PartitionId id) const {
  const auto* partition = partitions_.find(id);
  return partition == nullptr ? nullptr : &partition->raft();
}

const kv::Machine* Replica::machine(PartitionId id) const {
  const auto* partition = partitions_.find(id);
  return partition == nullptr ? nullptr : &partition->machine();
}

bool Replica::writes(PartitionId id) const {
  auto* partition = partitions_.find(id);
  return partition != nullptr && !partition->outbox().empty();
}

Term Replica::reported_term(PartitionId id) const {
  const auto* report = ordered_.groups.find(id);
  return report == nullptr ? Term() : report->term;
}

void Replica::check_schedule() const {
  for (const auto& [id, partition] : partitions_) {
    CHECK(partition->is_scheduled(), "partition {} has work and is not on the ready list",
          id.value());
  }
  leaderless_.replica.core().check_schedule();
}

bool Replica::run_round(Output& out, store::Batch& batch, bool first) {
  leaderless_.coordinator.flush();
  partitions_.ready().each([&](Partition& partition) {
    if (partition.needs_drain() || (first && partition.needs_slice())) {
      cluster_port_.observe(partition);
      pubsub_.observe(partition);
      partition.drain(out, batch, runtime_.now());
      staleness_.meter().observe(partition.id());
    }
  });
  scripts_.running.drain();
  if (partitions_.take_metadata_repair()) {
    cluster_.metadata.invalidate();
    auth_.users.invalidate();
  }
  if (partitions_.machine().applied() != cluster_.metadata.seen()) {
    refresh_metadata();
    const auto opened =
        ordered_.lifecycle.open_cataloged(*store::open_mem());  // nothing on disk yet
    CHECK(opened.has_value(), "{}", to_string(opened.error()));
    ordered_.lifecycle.close_dropped();
  }
  if (auth_.users.synchronize()) {
    query_.server.retry_held();
    wake_users_changes(sessions_, runtime_);
  }
  query_.server.retry_locked();
  pubsub_.deliver();
  transitions_.drain();
  leaderless_.coordinator.drain(out, batch);
  blocking_.drain();
  eviction_.drain();
  pipeline_.advance_woken();
  backup_.drain(out);
  return forwarding_.drain() || leaderless_.coordinator.holds() || runtime_.has_woken() ||
         blocking_.scheduler.needs_drain() || pubsub_.has_pending() ||
         partitions_.ready().any(
             [](const Partition& partition) { return partition.needs_drain(); });
}

void Replica::refresh_metadata() {
  if (cluster_.metadata.refresh(partitions_.machine(), cluster_.membership.founders())) {
    cluster_.membership.adopt(cluster_.metadata.keyspaces().members);
    leaderless_.replica.configure(cluster_.metadata.keyspaces(), cluster_.clock.now());
    query_.server.retry_held();
    policies_.wake_waiting();
  }
  refresh_members();
  if (cluster_.settings.refresh()) {
    query_.server.retry_held();
  }
  auth_.logins.refresh();
  pubsub_.subscriptions.disconnect_unauthorized();
  pubsub_.tracking.on_users_changed();
  cluster_.bootstrap.refresh();
  cluster_.version.refresh();
  failover_.on_metadata();
  leaderless_.fencing.refresh();
  transitions_.on_metadata();
  placement_.tick();
}

void Replica::refresh_members() {
  if (cluster_.membership.take_change()) {
    cluster_.faults.on_members();
    pubsub_.relay.on_members();
  }
}

void Replica::submit(store::Batch batch, Output& out) {
  const bool recovers = members_.recovery.waits_for_disk();
  batch.sync = batch.sync || recovers;
  if (batch.empty() && !leaderless_.replica.waits_for_disk() && !recovers &&
      !partitions_.ready().any(
          [](Partition& partition) { return partition.log().waits_for_disk(); })) {
    return;
  }
  const auto ticket = next_ticket_++;
  statistics_.on_write(batch);
  members_.rollback.ticketed(ticket);
  out.disk.push_back(WriteJob{ticket, std::move(batch)});
  partitions_.ready().each([ticket](Partition& partition) {
    if (partition.log().waits_for_disk()) {
      partition.log().ticketed(ticket);
    }
  });
  if (leaderless_.replica.waits_for_disk()) {
    leaderless_.replica.ticketed(ticket);
  }
  if (recovers) {
    members_.recovery.ticketed(ticket);
  }
}

}  // namespace kvorum::node
