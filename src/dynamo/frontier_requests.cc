// Before a session's read is refused, it asks all nodes for the frontiers (frontier.h) of the
// replicas whose writes it seems to lack. A node that has received one of their writes, in any
// partition, also has a frontier that includes it.
#include <algorithm>

#include "dynamo/reads.h"

namespace kvorum::dynamo {

// Returns whether an answer is outstanding.
bool Reads::request_frontiers(const Partition& partition, std::uint64_t id, Read& read,
                              bool repeat) {
  if (!self_.frontiers.is_enabled()) {
    return false;
  }
  bool waits = false;
  for (const auto& [node, peer] : self_.peers.all()) {
    if (!peer.up || !partition.waits_for(node) ||
        std::ranges::count(read.frontiers_from, node) > 0) {
      continue;
    }
    waits = true;
    const bool is_first = std::ranges::count(read.frontiers_asked, node) == 0;
    if (is_first) {
      read.frontiers_asked.push_back(node);
    }
    if (is_first || repeat) {
      Message message = partition.make(MessageType::kFrontiers, node);
      message.id = id;
      message.known = *read.request.since;
      message.known.leave_out([&](const Context::Seen& seen) {
        return read.cover.of(seen.replica) >= seen.counter ||
               !partition.needs_cover(seen.replica.node, read.copied);
      });
      self_.outbox.send(std::move(message));
    }
  }
  return waits;
}

void Reads::on_frontiers(const Message& message) {
  Message answer;
  answer.type = MessageType::kFrontiersDone;
  answer.from = self_.id.node;
  answer.to = message.from;
  answer.partition = message.partition;
  answer.incarnation = self_.id.incarnation;
  answer.id = message.id;
  for (const auto& wanted : message.known.seen()) {
    if (wanted.replica == self_.id) {
      answer.frontiers.push_back(self_.frontiers.own());
    } else if (const Frontier* frontier = self_.frontiers.find(wanted.replica)) {
      answer.frontiers.push_back(*frontier);
    }
  }
  self_.outbox.send(std::move(answer));
}

void Reads::on_frontiers_done(const Message& message) {
  const auto at = reads_.find(message.id);
  if (at == reads_.end()) {
    return;
  }
  Read& read = *at->second;
  Partition* partition = partitions_.find(read.request.partition);
  if (partition == nullptr || read.writes_back || read.frontiers_asked.empty()) {
    return;
  }
  if (partition->want_if_cold(read.request.key)) {  // the read may repair the local record
    return partition->park(message);
  }
  if (std::ranges::count(read.frontiers_from, message.from) == 0) {
    read.frontiers_from.push_back(message.from);
  }
  // An older frontier than the newest known one may still prove more: it lists fewer writes.
  for (const Frontier& frontier : message.frontiers) {
    extend_cover(frontier, partition->config, read.cover);
  }
  judge(*partition, message.id, read);
}

// Whether no node is left that could have a frontier which reaches this write.
bool Reads::has_all_frontiers(const Read& read, const Dot& wanted) const {
  const Frontier* known = self_.frontiers.find(wanted.replica);
  if (!self_.frontiers.is_enabled() || (known != nullptr && known->counter >= wanted.counter)) {
    return true;
  }
  return std::all_of(partitions_.begin(), partitions_.end(), [&](const auto& item) {
    return std::ranges::all_of(item.second.owners.all(), [&](NodeId node) {
      return node == self_.id.node || std::ranges::count(read.frontiers_from, node) > 0 ||
             !item.second.waits_for(node);
    });
  });
}

}  // namespace kvorum::dynamo
