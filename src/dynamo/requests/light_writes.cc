// Light writes: W = 1 at a replica, without a sync. They wait only for this node's log, so those of
// one iteration share a number and a timer, and their records travel in the background. If the log
// is slow, they grow into writes like any other, for which another replica's log will do.
#include <algorithm>
#include <cstdint>
#include <iterator>
#include <memory>
#include <utility>
#include <vector>

#include "base/mutant.h"
#include "dynamo/requests/writes.h"

namespace kvorum::dynamo {

namespace {

void set_light_outcome(std::uint64_t ticket, NodeId coordinator, Result& result) {
  result.ticket = ticket;
  result.acks = 1;
  result.coordinator = coordinator;
}

}  // namespace

Partition* Writes::find_if_light(const WriteRequest& request) const {
  Partition* partition = partitions_.find(request.partition);
  if (partition == nullptr || !partition->coordinates || partition->config.fsync ||
      request.w != 1 || request.pipeline != 0 || request.value.size() >= kBatchBytes ||
      !waiting_.empty() || self_.disk_state != DiskState::kWorking ||
      !has_quorum(*partition, request, {&self_.id.node, 1}) || is_overloaded()) {
    return nullptr;
  }
  const bool waits =
      partition->cover.is_behind(request) || partition->kind().lacks_values(*partition, request);
  return waits ? nullptr : partition;
}

bool Writes::apply_light(Partition& partition, const WriteRequest& request, Result& written,
                         std::size_t result) {
  patch_.clear();
  if (!partition.kind().try_write(partition, request, written, patch_)) {
    return false;
  }
  new_lights_.writes.push_back({request.partition, written.dot.counter, result});
  new_lights_.keys.add(request.key);
  self_.frontiers.unconfirmed().require(request.partition, written.dot.counter);
  spread(partition, request, patch_, 0);
  partition.write_now();
  return true;
}

bool Writes::write_light(const WriteRequest& request) {
  Partition* partition = find_if_light(request);
  if (partition == nullptr) {
    return false;
  }
  auto& results = new_lights_.results;
  Result& result = results.emplace_back();
  if (!apply_light(*partition, request, result, results.size() - 1)) {
    results.pop_back();
    return false;
  }
  set_light_outcome(request.ticket, self_.id.node, result);
  return true;
}

const Result* Writes::write_in_group(const WriteRequest& request) {
  auto& results = new_lights_.results;
  const bool joins = last_group_ < results.size() && results[last_group_].ticket == request.ticket;
  Partition* partition = find_if_light(request);
  if (partition == nullptr ||
      !apply_light(*partition, request, written_, joins ? last_group_ : results.size())) {
    return nullptr;
  }
  if (!joins) {
    last_group_ = results.size();
    set_light_outcome(request.ticket, self_.id.node, results.emplace_back());
  }
  return &written_;
}

void Writes::close_lights() {
  const auto count = new_lights_.results.size();
  if (count == 0) {
    return;
  }
  const auto writes = new_lights_.writes.size();
  const auto id = self_.timers.new_id();
  self_.timers.hedge(id);
  self_.disk.add_copy(id);
  new_lights_.deadline = self_.now.mono + self_.options.request_timeout;
  lights_.emplace(id, std::exchange(new_lights_, {}));
  new_lights_.results.reserve(count);  // the next iteration probably has as many
  new_lights_.writes.reserve(writes);
  if (KVORUM_MUTANT(kAckFromMemory)) {
    finish_lights(id);
  }
}

bool Writes::finish_lights(std::uint64_t id) {
  auto done = lights_.extract(id);
  if (done.empty()) {
    return false;
  }
  auto& results = done.mapped().results;
  if (self_.results.empty()) {
    self_.results.swap(results);
  } else {
    std::ranges::move(results, std::back_inserter(self_.results));
  }
  return true;
}

void Writes::grow_lights(std::uint64_t id) {
  auto slow = lights_.extract(id);
  if (slow.empty()) {
    return;
  }
  Lights& lights = slow.mapped();
  std::vector<std::shared_ptr<GroupResult>> groups;
  groups.reserve(lights.results.size());
  for (Result& result : lights.results) {
    result.acks = SIZE_MAX;  // the fewest of its writes count
    groups.push_back(std::make_shared<GroupResult>(std::move(result)));
  }
  std::size_t position = 0;
  for (const ByteView key : lights.keys) {
    const Light& light = lights.writes[position++];
    auto write = std::make_unique<Write>();
    write->request.partition = light.partition;
    write->request.key = key;
    write->result.dot = {self_.id, light.counter};
    write->group = groups[light.result];
    ++write->group->open;
    write->deadline = lights.deadline;
    const auto own_id = self_.timers.set(lights.deadline);
    writes_.emplace(own_id, std::move(write));
    self_.disk.add_copy(own_id);  // the next batch completes after the one that has the record
    self_.timers.hedge(own_id);
    send_again(own_id);
  }
}

void Writes::report_to_group(Write& write) {
  Result& all = write.group->result;
  all.acks = std::min(all.acks, write.result.acks);
  if (write.result.ended != Ended::kDone) {
    all.ended = write.result.ended;
    all.code = write.result.code;
    all.why = std::move(write.result.why);
  }
  if (--write.group->open == 0) {
    self_.results.push_back(std::move(all));
  }
}

}  // namespace kvorum::dynamo
