#include "node/replica.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "model/cluster/meta.h"
#include "model/command.h"
#include "node/base/cluster/keyspace_names.h"
#include "node/base/cluster/limit_settings.h"
#include "node/base/cluster/metadata_change.h"
#include "node/base/observer.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

constexpr int kRounds = 16;                 // of work that follows from work within one turn
constexpr Duration kSweepInterval = 100ms;  // between looks for requests whose time ran out

}  // namespace

Result<std::unique_ptr<Node>> Node::open(const Options& options, const store::Store& store,
                                         Connections& connections, Now now) {
  auto replica = std::make_unique<Replica>(options, connections, now);
  if (const auto restored = replica->restore(store); !restored) {
    return std::unexpected(restored.error());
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
      history_({runtime_, sessions_, disk_, partitions_, cluster_, ordered_.groups}),
      backup_({runtime_, sessions_, handlers_, disk_, memory_, partitions_, cluster_, ordered_,
               leaderless_, history_}),
      members_({runtime_, handlers_, partitions_, ordered_, cluster_, auth_.peers, leaderless_}),
      transitions_({runtime_, partitions_, cluster_, leaderless_.replica}),
      eviction_({runtime_, partitions_, cluster_, ordered_}),
      advisor_({runtime_, sessions_, handlers_, partitions_, cluster_, leaderless_}),
      dispatch_({runtime_, sessions_, pipeline_, handlers_, admission_, partitions_, cluster_,
                 auth_, ordered_, scripts_, blocking_, leaderless_, query_, pubsub_, eviction_,
                 advisor_.sampler, cluster_port_, forwarding_}),
      staleness_({runtime_, partitions_, cluster_, ordered_.groups, leaderless_.replica,
                  leaderless_.fencing, disk_}),
      stats_({runtime_, sessions_, handlers_, disk_, memory_, partitions_, statistics_, cluster_,
              auth_, ordered_, leaderless_, members_, admission_, dispatch_, pubsub_, eviction_,
              staleness_.meter(), cluster_port_.slots()}),
      failover_({runtime_, sessions_, pipeline_, handlers_, partitions_, cluster_, auth_.authorizer,
                 dispatch_, stats_.readiness, ordered_.groups}) {
  options_.kv.translate = auth_.authorizer.script_translator();
  options_.kv.take_denials = [this] { return auth_.authorizer.take_script_denials(); };
  options_.kv.subscribers = &pubsub_.subscribers;
  options_.kv.node = &stats_.script_commands;
  options_.kv.lookups = &statistics_.lookups();
  options_.kv.script_reads = &eviction_.access;
  options_.kv.script_directory = &ordered_.script_directory;
  options_.kv.split_counter = &split_.counts;
  dispatch_.router.set_split_counter(split_.counts);
  admission_.limit_evaluations(options_.kv);
  blocking_.waiters.pause_while(
      [this](PartitionId id) { return admission_.workers.check_pause(id); });
  define_command_limits(cluster_.settings, options_);
  memory_.add(partitions_);
  memory_.add(scripts_.cache);
  sweep_.set(now.mono);
  monitor_.set(now.mono);
  if (options_.observer != nullptr) {
    if (auto* const keys = options_.observer->attach(*this, cluster_.metadata)) {
      ordered_.partition_deps.observers.push_back(keys);
    }
    dispatch_.dispatcher.set_tracer(options_.observer);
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
      .and_then([&] { return members_.copy.open(store); })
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
        eviction_.on_metadata();
        leaderless_.fencing.on_start();
        return auth_.users.open(store);
      })
      .and_then([&] {
        refresh_metadata();
        return auth_.peers.open(store);
      })
      .and_then([&] { return cluster_.bootstrap_settings.open(store); })
      .and_then([&] { return ordered_.lifecycle.open_stored(store); })
      .and_then([&] {
        for (const auto& warning : auth_.warnings()) {
          runtime_.log(LogLevel::kWarn, warning);
        }
        return ordered_.lifecycle.open_cataloged(store);
      })
      .and_then([&] { return split_.open(store); });
}

void Replica::tick(Now now) {
  cluster_.clock.walls().on_turn(now.mono);
  runtime_.set_now(now);
  if (pace_sample_.is_pending() && pace_sample_.is_due(now.mono)) {
    runtime_.pacer().on_timer_delay(now.mono - pace_sample_.at());
  }
  runtime_.timers().fire_due(now.mono);
  // These follow the leadership of group 0, which any tick may have changed.
  cluster_.bootstrap.tick();
  if (cluster_.registration.is_due() &&
      cluster_.registration.begin_attempt(leaderless_.fencing.is_registered())) {
    if (cluster_.bootstrap.may_register_replica()) {
      leaderless_.fencing.register_replica();
    }
    cluster_.registration.propose(std::bind_front(&PeerAccess::add_first_keys, &auth_.peers));
  }
  cluster_.version.raise();
  leaderless_.fencing.tick();
}

void Replica::sweep() {
  const auto now = runtime_.now().mono;
  disk_.tick();
  share_disk_state();
  auth_.logins.tick();
  pubsub_.tick();
  pipeline_.cancel_overdue();
  cluster_port_.tick();
  forwarding_.tick();
  scripts_.running.tick();
  dispatch_.monitor.tick();
  admission_.permits.tick();
  admission_.workers.tick();
  auth_.quotas.count_unread();
  runtime_.pacer().end_interval(now);
  leaderless_.replica.set_move_slowdown(runtime_.pacer().worst_slowdown());
  leaderless_.first_write.tick();
  scans_.begin_round();
  query_.indexer.tick();
  if (forwarding_.hosted.is_stopping()) {
    ordered_.leadership.transfer_all();  // a transfer can fail, and a balancer can return a group
  }
  ordered_.reconfigurer.tick();
  ordered_.script_directory.advance_catalog(ordered_.groups);
  members_.tick();
  placement_.tick();
  split_.tick();
  sweep_.set(now + kSweepInterval);
}

void Replica::share_disk_state() {
  using enum dynamo::DiskState;
  const auto& queue = disk_.queue();
  auto state = queue.is_overdue() ? kOverdue : kWorking;
  if (queue.is_stalled()) {
    state = kStalled;
  } else if (disk_.is_low()) {
    state = kFull;
  }
  leaderless_.replica.set_disk_state(state);
  cluster_.peer_health.set_own_disk_stalled(queue.is_stalled());
}

void Replica::monitor() {
  partitions_.wake_all();
  cluster_.clock.check_skew();
  history_.update_kept_log();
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
  backup_.rescue_writes();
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
  split_.drain(batch, out);
  persist(batch);
  transfers_.drain(batch, out);
  placement_.drain(batch);
  submit(std::move(batch), out);
  if (disk_.needs_probe()) {
    add_write_job(disk_.take_probe(), out);
  }
  // Limits.
  disk_.drain(out);
  sessions_.throttle(partitions_.outbox_bytes());
  memory_.drain(out, pubsub_.relay.backlog_bytes(), sessions_.memory().limit());
  admission_.key_limit.drain();
  admission_.workers.drain();
  // Send.
  cluster_.bootstrap.vouch(out);
  cluster_.faults.drain(out, now);
  members_.command.drain(out);
  cluster_.queries.drain(out);
  pubsub_.drain(out);
  cluster_.membership.drain(out);
  auth_.peers.drain(out);
  admission_.permits.drain();
  if (ordered_.final_commits.is_due() && has_handed_over()) {
    ordered_.final_commits.store();
  }
  // Sleep.
  if (!pace_sample_.is_pending() && runtime_.pacer().needs_samples(now.mono)) {
    pace_sample_.set(now.mono + Pacer::kSampleInterval);
  }
  partitions_.end_iteration();
  statistics_.end_iteration(out);
  stats_.catch_ups.observe(out);
  runtime_.drain(out);
  for (auto& line : out.log) {
    add_keyspace_name(cluster_.metadata.keyspaces(), line.text);
  }
  if (options_.observer != nullptr) {
    options_.observer->on_drain(*this, out);
  }
}

void Replica::persist(store::Batch& batch) {
  ordered_.lifecycle.persist(batch);
  cluster_.bootstrap.persist(batch);
  cluster_.membership.persist(batch);
  cluster_.bootstrap_settings.persist(batch);
  auth_.users.persist(batch);
  cluster_.version.persist(batch);
  members_.copy.persist(batch);
  members_.rollback.persist(batch);
  members_.completion.persist(batch);
}

void Replica::begin_shutdown(Now now) {
  runtime_.set_now(now);
  stats_.vitals.begin_shutdown();
  staleness_.meter().report_now();
  failover_.begin_shutdown([this] {
    leaderless_.coordinator.flush();
    leaderless_.replica.stop(cluster_.clock.now());
    blocking_.waiters.begin_shutdown();
    forwarding_.hosted.begin_shutdown();
    dispatch_.replica_waits.begin_shutdown();
    pubsub_.begin_shutdown();
    ordered_.final_commits.begin_shutdown();
    ordered_.leadership.transfer_all();
  });
}

bool Replica::idle() const { return has_handed_over() && ordered_.final_commits.is_done(); }

bool Replica::has_handed_over() const {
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
  if (partitions_.machine().applied() != cluster_.metadata.seen() ||
      cluster_.metadata.has_offer()) {
    refresh_metadata();
    split_.open_children(out);
    const auto opened =
        ordered_.lifecycle.open_cataloged(*store::open_mem());  // nothing on disk yet
    CHECK(opened.has_value(), "{}", to_string(opened.error()));
    ordered_.lifecycle.close_dropped();
  }
  split_.hold.drain();
  if (auth_.users.synchronize()) {
    query_.server.retry_held();
    wake_metadata_changes(sessions_, runtime_, kUsersRowKey);
  }
  auth_.peers.synchronize();
  cluster_.bootstrap_settings.synchronize();
  query_.server.retry_locked();
  pubsub_.deliver();
  transitions_.drain();
  leaderless_.coordinator.drain(out, batch);
  blocking_.drain();
  eviction_.drain();
  pipeline_.advance_woken();
  backup_.drain(out);
  history_.server().drain(out);
  return forwarding_.drain() || leaderless_.coordinator.needs_drain() || runtime_.has_woken() ||
         blocking_.scheduler.needs_drain() || pubsub_.has_pending() ||
         partitions_.ready().any(
             [](const Partition& partition) { return partition.needs_drain(); });
}

void Replica::refresh_metadata() {
  leaderless_.replica.set_clock_offset(cluster_.clock.offset());
  const auto first_new = cluster_.metadata.keyspaces().next_partition;
  if (cluster_.metadata.refresh(partitions_.machine(), cluster_.membership.founders())) {
    dispatch_.transactions.abort_in_new_keyspaces(sessions_, first_new);
    cluster_.keyspaces.on_metadata();
    leaderless_.first_write.on_metadata();
    cluster_.membership.adopt(cluster_.metadata.keyspaces().members);
    leaderless_.fencing.adopt_table();
    share_stored_flushes();
    query_.server.retry_held();
    policies_.wake_waiting();
    eviction_.on_metadata();
    on_switches();
    split_.on_metadata();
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
  auth_.peers.refresh();
  failover_.on_metadata();
  leaderless_.fencing.refresh();
  transitions_.on_metadata();
  history_.update_kept_log();
  placement_.tick();
}

void Replica::on_switches() {
  for (const auto* keyspace : cluster_.metadata.switched()) {
    pubsub_.on_switch(*keyspace);
    stats_.readiness.on_switch(*keyspace);
    // A subscription or a change of the scripts may be waiting for a parent's log.
    for (const auto* session : sessions_.select([](const auto& one) { return one.started > 0; })) {
      runtime_.wake(session->id);
    }
  }
}

void Replica::share_stored_flushes() {
  const bool were_stored = cluster_.metadata.has_stored_flushes();
  cluster_.metadata.set_stored_flushes(leaderless_.replica.has_stored_flushes());
  if (!were_stored && cluster_.metadata.has_stored_flushes()) {
    query_.server.retry_held();
    wake_metadata_changes(sessions_, runtime_, kKeyspacesRowKey);
  }
}

void Replica::refresh_members() {
  if (cluster_.membership.take_change()) {
    cluster_.faults.on_members();
    pubsub_.relay.on_members();
  }
}

std::uint64_t Replica::add_write_job(store::Batch&& batch, Output& out) {
  disk_.queue().on_submitted(next_ticket_, batch);
  out.disk.push_back(WriteJob{next_ticket_, std::move(batch)});
  return next_ticket_++;
}

void Replica::submit(store::Batch batch, Output& out) {
  const bool recovers = members_.recovery.waits_for_disk();
  batch.sync = batch.sync || recovers;
  if (batch.empty() && !leaderless_.replica.waits_for_disk() && !recovers &&
      !partitions_.ready().any(
          [](Partition& partition) { return partition.log().waits_for_disk(); })) {
    return;
  }
  statistics_.on_write(batch);
  const auto ticket = add_write_job(std::move(batch), out);
  members_.rollback.ticketed(ticket);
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
