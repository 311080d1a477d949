// Light writes: W = 1 at a replica, without a sync. They wait only for this node's log, so those of
// one iteration share a number and a timer, and their records travel in the background. If the log
// is slow, they grow into writes like any other, for which another replica's log will do.
#include <algorithm>
#include <iterator>
#include <utility>

#include "base/mutant.h"
#include "dynamo/requests/writes.h"

namespace kvorum::dynamo {

bool Writes::write_light(const WriteRequest& request) {
  Partition* partition = partitions_.find(request.partition);
  if (partition == nullptr || !partition->coordinates || partition->config.fsync ||
      request.w != 1 || request.pipeline != 0 || request.value.size() >= kBatchBytes ||
      !waiting_.empty() || self_.disk_state != DiskState::kWorking ||
      !has_quorum(*partition, request, {&self_.id.node, 1}) || is_overloaded()) {
    return false;
  }
  if (partition->cover.is_behind(request) || partition->kind().lacks_values(*partition, request)) {
    return false;
  }
  patch_.clear();
  Result& result = new_lights_.results.emplace_back();
  if (!partition->kind().try_write(*partition, request, result, patch_)) {
    new_lights_.results.pop_back();
    return false;
  }
  result.ticket = request.ticket;
  result.acks = 1;
  result.coordinator = self_.id.node;
  new_lights_.partitions.push_back(request.partition);
  new_lights_.keys.add(request.key);
  self_.frontiers.unconfirmed().require(request.partition, result.dot.counter);
  spread(*partition, request, patch_, 0);
  partition->write_now();
  return true;
}

void Writes::close_lights() {
  const auto count = new_lights_.results.size();
  if (count == 0) {
    return;
  }
  const auto id = self_.timers.new_id();
  self_.timers.hedge(id);
  self_.disk.add_copy(id);
  new_lights_.deadline = self_.now.mono + self_.options.request_timeout;
  lights_.emplace(id, std::exchange(new_lights_, {}));
  new_lights_.results.reserve(count);  // the next iteration probably has as many
  new_lights_.partitions.reserve(count);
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
  std::size_t position = 0;
  for (const ByteView key : lights.keys) {
    auto write = std::make_unique<Write>();
    write->request.partition = lights.partitions[position];
    write->request.key = key;
    write->result = std::move(lights.results[position++]);
    write->deadline = lights.deadline;
    const auto own_id = self_.timers.set(lights.deadline);
    writes_.emplace(own_id, std::move(write));
    self_.disk.add_copy(own_id);  // the next batch completes after the one that has the record
    self_.timers.hedge(own_id);
    send_again(own_id);
  }
}

}  // namespace kvorum::dynamo
