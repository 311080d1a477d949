// Writes under way: stamped, merged into our row, sent to the others.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "dynamo/requests/reads.h"
#include "dynamo/requests/writes.h"

namespace kvorum::dynamo {
namespace {

// The request may come from before the keyspace's W was raised.
std::size_t acks_needed(const Partition& partition, const WriteRequest& request,
                        const Owners::Set& set) {
  const std::size_t least = partition.config.w;
  return std::max(quorum_of(request.w, request.share, set.size()), std::min(least, set.size()));
}

// Timestamps are issued only within bounds that are on disk.
Error why_unstamped(const Self& self) {
  if (self.disk_state == DiskState::kWorking) {
    return {ErrorCode::kClock, "no timestamp could be issued in time"};
  }
  return self.disk_state == DiskState::kFull ? Error{ErrorCode::kDiskFull, {}}
                                             : stalled_disk_error(self.id.node);
}

}  // namespace

// Those who store nothing of the partition are stand-ins, or have given it up since. They have
// a write only in memory, so they make no quorum without a replica.
bool Writes::has_quorum(const Partition& partition, const WriteRequest& request,
                        std::span<const NodeId> acked) {
  const auto is_met = [&](const Owners::Set& set) {
    std::size_t count = KVORUM_MUTANT(kAckEarly) && request.w > 1 && acked.size() > 0 ? 1 : 0;
    for (const NodeId node : acked) {
      count += has_node(set, node) || (request.sloppy && !partition.has_replica(node)) ? 1 : 0;
    }
    return count >= acks_needed(partition, request, set) &&
           (!request.sloppy || std::ranges::find_first_of(acked, set) != acked.end());
  };
  return KVORUM_MUTANT(kOneQuorum) ? is_met(partition.config.replicas)
                                   : partition.owners.every_quorum(is_met);
}

void Writes::write(WriteRequest&& request) {
  if (write_light(request)) {
    return;
  }
  auto write = std::make_unique<Write>();
  write->request = std::move(request);
  write->deadline = self_.now.mono + self_.options.request_timeout;
  begin(std::move(write));
}

// The scan finds the record again if this does not get to it.
void Writes::collect_garbage(PartitionId partition, Bytes key) {
  if (self_.stopping || open() >= kRequests / 2) {
    return;
  }
  auto write = std::make_unique<Write>();
  write->request.partition = partition;
  write->request.key = std::move(key);
  write->collects = true;
  write->deadline = self_.now.mono + self_.options.request_timeout;
  begin(std::move(write));
}

void Writes::end_turn() {
  close_lights();
  trim(written_.row);
  if (patch_.capacity() > kScratchBytes) {
    Bytes().swap(patch_);
  }
}

void Writes::begin(std::unique_ptr<Write> write) {
  write->result.ticket = write->request.ticket;
  Partition* partition = partitions_.find(write->request.partition);
  if (partition == nullptr) {
    return refuse(*write, {ErrorCode::kNoKeyspace, "no such partition"});
  }
  if (auto why = why_refused(*partition, write->request)) {
    return refuse(*write, std::move(*why));
  }
  if (!write->caught_up) {
    write->is_for_other = !partition->coordinates;
  }
  if (!write->caught_up && write->request.pipeline != 0) {
    write->position = order_.add(write->request.pipeline);
    if (!partition->cover.is_behind(write->request)) {
      return go_on(std::move(write));
    }
  }
  if (!write->caught_up && partition->cover.is_behind(write->request)) {
    return catch_up(*partition, std::move(write));
  }
  if (const Row* held =
          partition->mine ? partition->table.find_versions(write->request.key) : nullptr) {
    self_.clock.note(*held);
  }
  // Asks for its values even where it waits behind others.
  const bool lacks = partition->kind().lacks_values(*partition, write->request);
  if (lacks || !waiting_.empty() || !self_.clock.can_stamp()) {
    waiting_.push_back(std::move(write));
    return;
  }
  stamp(*partition, std::move(write));
}

// What was held up by bounds that were not on disk, by an earlier life's stamps that time has yet
// to pass, or by values that are on the disk alone.
void Writes::stamp_waiting() {
  while (!waiting_.empty()) {
    const bool late = waiting_.front()->deadline <= self_.now.mono;
    const bool stamps = self_.clock.can_stamp();
    Partition* partition = partitions_.find(waiting_.front()->request.partition);
    if (!late &&
        (!stamps || (partition != nullptr &&
                     partition->kind().lacks_values(*partition, waiting_.front()->request)))) {
      return;
    }
    auto write = std::move(waiting_.front());
    waiting_.pop_front();
    if (late || partition == nullptr) {
      refuse(*write, partition == nullptr ? Error{ErrorCode::kNoKeyspace, "no such partition"}
                     : stamps ? Error{ErrorCode::kBusy, "reading the value from disk timed out"}
                              : why_unstamped(self_));
    } else {
      stamp(*partition, std::move(write));
    }
  }
}

void Writes::refuse_waiting() {
  for (const auto& write : waiting_) {
    refuse(*write, self_.disk_state == DiskState::kStalled ? stalled_disk_error(self_.id.node)
                                                           : stopping_error());
  }
  waiting_.clear();
}

// The wait for the clock can end between two ticks, and then the clock asks for no further one.
// The end of a fetch resumes the writes by itself.
Instant Writes::wake_at() const {
  if (waiting_.empty()) {
    return Instant::max();
  }
  const Write& first = *waiting_.front();
  const Partition* partition = partitions_.find(first.request.partition);
  const bool fetches = partition != nullptr && partition->fetches.is_busy();
  return self_.clock.can_stamp() && !fetches ? self_.now.mono
                                             : std::min(first.deadline, self_.clock.wake_at());
}

void Writes::go_on(std::unique_ptr<Write> write, std::optional<Error> failure) {
  if (write->unconfirmed) {
    return end_confirmation(*write, std::move(failure));
  }
  const auto pipeline = write->request.pipeline;
  const auto position = write->position;
  write->caught_up = true;
  if (failure) {
    refuse(*std::exchange(write, nullptr), std::move(*failure));
  }
  if (pipeline == 0) {
    return write != nullptr ? begin(std::move(write)) : void();
  }
  order_.finish(pipeline, position, std::move(write));
  while (auto next = order_.take(pipeline)) {
    begin(std::move(next));
  }
}

bool Writes::is_overloaded() const { return open() + reads_.open() >= kRequests; }

std::optional<Error> Writes::why_refused(const Partition& partition,
                                         const WriteRequest& request) const {
  const auto replicas = partition.owners.largest_quorum();
  if (is_overloaded()) {
    return Error{ErrorCode::kBusy, {}};
  }
  if (self_.disk_state == DiskState::kStalled) {
    return stalled_disk_error(self_.id.node);
  }
  if (request.w < 1 || (request.share == Share::kCount && request.w > replicas)) {
    return Error{ErrorCode::kLevel, fmt::format("w={} of {} replicas", request.w, replicas)};
  }
  const auto others = request.sloppy ? stand_ins(partition, request.key).size() : 0;
  std::optional<Error> why;
  partition.owners.each_quorum([&](const Owners::Set& set) {
    const auto up = partition.count_up(set);
    if (const auto w = acks_needed(partition, request, set); up == 0 || up + others < w) {
      why = {ErrorCode::kNoQuorum,
             fmt::format("{} of {} replicas are up, w={}{}", up, set.size(), w,
                         request.sloppy ? fmt::format(" with {} stand-ins", others) : "")};
    }
  });
  return why;
}

void Writes::stamp(Partition& partition, std::unique_ptr<Write> write) {
  write->synced = write->synced || partition.config.fsync;
  if (!partition.coordinates) {
    return write->collects ? void() : forward(partition, std::move(write));
  }
  if (write->is_for_other) {  // the partition has moved here while it waited
    write->caught_up = false;
    return begin(std::move(write));
  }
  const WriteRequest& request = write->request;
  const bool needs_others = !has_quorum(partition, request, {&self_.id.node, 1});
  const bool has_witness =
      needs_others && !request.sloppy && partition.config.phase == MovePhase::kStable;
  const auto previous = has_witness ? self_.frontiers.last_write(partition.config) : 0;
  if (!apply(partition, *write)) {
    return;
  }
  if (request.value.size() >= kBatchBytes && !partition.merges()) {  // the table has it now
    write->is_long = true;
    Bytes().swap(write->request.value);
    trim(write->result.row);
    trim(self_.long_row);
  }
  Unconfirmed& unconfirmed = self_.frontiers.unconfirmed();
  const auto counter = write->result.dot.counter;
  has_witness
      ? unconfirmed.add(counter, {request.partition, previous, partition.witnesses(self_.id.node)})
      : unconfirmed.require(request.partition, counter);
  const std::uint64_t id = self_.timers.set();
  // Otherwise the other replicas acknowledge only if send_again() asks them.
  const bool wants_acks = write->synced || needs_others || self_.disk_state != DiskState::kWorking;
  spread(partition, request, write->patch, wants_acks ? id : 0);
  if (write->asker.node != NodeId()) {
    // It holds no replica, so its next read may ask any of them: they had better have this by then.
    for (const NodeId node : partition.owners.all()) {
      self_.outbox.leaves_now(node);
    }
  }
  if (write->synced && !partition.config.fsync) {  // its sender has another setting
    partition.sync();
    partition.sends.request_sync();
  }
  if (write->collects && !wants_acks) {
    return;
  }
  partition.write_now();
  self_.disk.add_copy(id);
  self_.timers.hedge(id);
  writes_.emplace(id, std::move(write));
}

// False if nothing was written, and the write has ended.
bool Writes::apply(Partition& partition, Write& write) {
  const WriteRequest& request = write.request;
  if (write.collects) {
    return self_.records.collect(partition, request.key, write.result, write.patch);
  }
  if (write.confirmed) {
    note_unconfirmed(partition, write);
  }
  auto why = partition.kind().write(partition, request, write.result, write.patch);
  const bool applied = !why;
  if (why) {
    refuse(write, std::move(*why));
  }
  return applied;
}

// Sends the write to the other replicas, and to stand-ins for those that are down, if they may
// count. A stand-in gets the whole record, because it cannot supply what a patch builds on.
void Writes::spread(Partition& partition, const WriteRequest& request, ByteView patch,
                    std::uint64_t id) {
  const ByteView row = patch.empty() ? partition.kind().whole(partition, request.key) : patch;
  const Nodes others = request.sloppy ? stand_ins(partition, request.key) : Nodes();
  auto next = others.begin();
  for (const NodeId node : partition.owners.all()) {
    if (node == self_.id.node) {
      continue;
    }
    if (self_.peers.is_up(node)) {
      partition.sends.add_row(kForWrite, node, request.key, row, id);
      continue;
    }
    hints_.keep(node, partition, request.key, {});
    self_.outbox.skip_rows(node);
    if (next != others.end()) {
      partition.sends.add_row(kForWrite, *next++, request.key,
                              patch.empty() ? row : partition.kind().whole(partition, request.key),
                              id, node);
    }
  }
}

// To the replicas that have not acknowledged it: the row as it stands now.
bool Writes::send_again(std::uint64_t id) {
  grow_lights(id);
  const auto at = writes_.find(id);
  if (at == writes_.end() || at->second->forwarded) {
    return false;
  }
  Write& write = *at->second;
  if (write.is_long && ++write.hedges != 2) {  // only once, after half of its time
    return true;
  }
  const Bytes& key = write.request.key;
  Partition* partition = partitions_.find(write.request.partition);
  const Row* held = partition != nullptr ? partition->table.find_versions(key) : nullptr;
  if (held == nullptr || !held->context.covers(write.result.dot)) {
    return true;  // the partition's rows were dropped
  }
  if (self_.effects.blocks(write.request.partition, key)) {
    return true;
  }
  if (write.patch.empty() && partition->fetches.add_if_cold(key)) {
    partition->fetches.add_write(id);
    return true;
  }
  const ByteView row =
      write.patch.empty() ? partition->kind().whole(*partition, key) : ByteView(write.patch);
  for (const NodeId node : partition->owners.all()) {
    if (node != self_.id.node && self_.peers.is_up(node) &&
        std::find(write.acked.begin(), write.acked.end(), node) == write.acked.end()) {
      partition->sends.add_row(kForWrite, node, key, row, id);
    }
  }
  if (write.synced) {
    partition->sends.request_sync();
  }
  return true;
}

// Nodes that are up and hold no replica, as many as replicas are down; from key to key others.
Nodes Writes::stand_ins(const Partition& partition, ByteView key) const {
  Nodes free;
  for (const auto& [node, peer] : self_.peers.all()) {
    if (peer.up && !partition.has_replica(node)) {
      free.push_back(node);
    }
  }
  if (!partition.mine) {
    free.push_back(self_.id.node);  // to the replica that will coordinate it
  }
  if (!free.empty()) {
    const auto turn = Table::hash_of(key) % free.size();
    std::rotate(free.begin(), free.begin() + static_cast<std::ptrdiff_t>(turn), free.end());
  }
  const auto& owners = partition.owners.all();
  free.resize(std::min(free.size(), owners.size() - partition.count_up(owners)));
  return free;
}

bool Writes::ack(std::uint64_t id, NodeId node) {
  const auto at = writes_.find(id);
  if (at == writes_.end()) {
    return finish_lights(id);
  }
  Write& write = *at->second;
  if (std::find(write.acked.begin(), write.acked.end(), node) != write.acked.end()) {
    return true;
  }
  write.acked.push_back(node);
  if (node != self_.id.node) {
    self_.frontiers.unconfirmed().confirm(write.result.dot.counter);
  }
  const Partition* partition = partitions_.find(write.request.partition);
  if (partition != nullptr
          ? has_quorum(*partition, write.request, {write.acked.data(), write.acked.size()})
          : write.acked.size() >= write.request.w) {
    finish(write, Ended::kDone);
    writes_.erase(at);
  }
  return true;
}

bool Writes::expire(std::uint64_t id) {
  const auto at = writes_.find(id);
  if (at == writes_.end()) {
    return false;
  }
  Write& late = *at->second;
  finish(late, Ended::kUnknown,
         {ErrorCode::kUnknown,
          late.forwarded ? "the coordinator did not answer"
                         : fmt::format("{} of {} acks", late.acked.size(), late.request.w)});
  writes_.erase(at);
  return true;
}

void Writes::finish(Write& write, Ended ended, Error error) {
  if (write.collects) {
    return;
  }
  Result& result = write.result;
  result.ended = ended;
  result.code = error.code;
  result.why = std::move(error.detail);
  result.acks = write.acked.size();
  result.synced = write.synced;
  result.coordinator = self_.id.node;
  const Partition* partition = partitions_.find(write.request.partition);
  if (partition != nullptr) {
    result.stand_ins = write.request.sloppy &&
                       std::any_of(write.acked.begin(), write.acked.end(),
                                   [&](NodeId node) { return !partition->has_replica(node); });
  }
  if (write.unconfirmed && ended != Ended::kUnknown && partition != nullptr) {
    return confirm(write);
  }
  report(write);
}

void Writes::report(Write& write) {
  if (write.group != nullptr) {
    report_to_group(write);
  } else if (write.asker.node == NodeId()) {
    self_.results.push_back(std::move(write.result));
  } else {
    answer(write);
  }
}

void Writes::catch_up(const Partition& partition, std::unique_ptr<Write> write) {
  ReadRequest request{0, partition.config.id, write->request.key, 1, Context()};
  if (write->request.seen && partition.config.causal) {
    // A record's context may name lost writes forever, and must still be usable for a write.
    request.since = write->request.seen;
    request.since->leave_out(
        [&](const Context::Seen& seen) { return partition.has_left(seen.replica.node); });
  }
  if (write->request.since) {
    request.since->merge(*write->request.since);
  }
  if (write->request.r > 1) {
    request.r = write->request.r;
    request.share = write->request.share;
    request.after = write->request.after;
    if (!write->request.since) {
      request.since.reset();
    }
  }
  reads_.read_for(std::move(write), request);
}

bool Writes::has_unstored(Instant deadline) const {
  const auto is_older = [deadline](const auto& write) { return write->deadline <= deadline; };
  return std::ranges::any_of(waiting_, is_older) ||
         std::ranges::any_of(writes_, [&](const auto& item) {
           return item.second->forwarded && is_older(item.second);
         });
}

}  // namespace kvorum::dynamo
