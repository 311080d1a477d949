#include "dynamo/outbox.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/mutant.h"
#include "dynamo/partition.h"

namespace kvorum::dynamo {

void Outbox::leaves_now(NodeId to) {
  if (to != self_.id.node) {
    receivers_[to].leaves_at = self_.now.mono;
  }
}

// To wake another node, and to be woken by it, costs more than what one row does there. So what
// nobody waits for leaves with the next message to that node that somebody does wait for, or with
// others of its kind.
void Outbox::may_wait(NodeId to, std::size_t bytes) {
  Receiver& receiver = receivers_[to];
  receiver.queued_bytes += bytes;
  const bool full = receiver.queued_bytes >= kCompanyBytes;
  receiver.leaves_at =
      std::min(receiver.leaves_at, full ? self_.now.mono : self_.now.mono + kCompanyWait);
}

bool Outbox::leaves(NodeId to) const {
  return receivers_.at(to).leaves_at <= self_.now.mono || self_.flushing;
}

bool Outbox::open() {
  for (const Message& message : now_) {
    leaves_now(message.to);
  }
  if (std::none_of(receivers_.begin(), receivers_.end(),
                   [&](const auto& receiver) { return leaves(receiver.first); })) {
    return false;
  }
  // An answer of this turn may hold the outcome of a conflict with a row that is still queued: who
  // got that outcome first would not notice the conflict.
  answers_.swap(now_);
  return true;
}

void Outbox::close() {
  std::move(answers_.begin(), answers_.end(), std::back_inserter(now_));
  answers_.clear();
  number_rows();
  attach_frontier();
  for (auto& [node, receiver] : receivers_) {
    if (leaves(node)) {
      receiver.leaves_at = Instant::max();
      receiver.queued_bytes = 0;
    }
  }
}

// It is an answer that nobody has asked for. close() adds the frontier.
void Outbox::announce_frontier() {
  for (const auto& [node, peer] : self_.peers.all()) {
    if (peer.up && std::ranges::count(now_, node, &Message::to) == 0) {
      Message message;
      message.type = MessageType::kFrontiersDone;
      message.from = self_.id.node;
      message.to = node;
      message.incarnation = self_.id.incarnation;
      send(std::move(message));
    }
  }
}

// A node that learns a counter of ours also gets a frontier that reaches it. Messages with a cover
// repeat the frontier, in case it was lost.
void Outbox::attach_frontier() {
  if (KVORUM_MUTANT(kNoFrontiers)) {
    return;
  }
  const Frontier& own = self_.frontiers.own();
  for (Message& message : now_) {
    auto& told = receivers_[message.to].frontier;
    if (told != own.counter || !message.cover.empty()) {
      message.frontiers.push_back(own);
    }
    told = message.is_bulk() ? told : own.counter;  // later messages can overtake bulk data
  }
}

void Outbox::send_batch(const Partition& partition, RowsBatch batch) {
  Message message = partition.make(MessageType::kRows, batch.to);
  message.rows = std::move(batch.rows);
  message.purposes = batch.purposes;
  message.hint = batch.hint_for != NodeId();
  message.hint_for = batch.hint_for;
  message.place.number = message.hint ? 0 : 1;  // number_rows()
  if (!batch.requests.empty()) {
    message.id = self_.timers.set();
    message.wants_sync = batch.wants_sync;
    sent_[message.id] = {batch.to, std::move(batch.requests)};
  }
  now_.push_back(std::move(message));
}

void Outbox::send_rows(Partition& partition) {
  partition.sends.take_rows([this](NodeId to) { return leaves(to); },
                            [&](RowsBatch& batch) { send_batch(partition, std::move(batch)); });
}

void Outbox::send_prints(Partition& partition) {
  const auto is_due = [this](NodeId to) { return leaves(to); };
  partition.sends.take_prints(is_due, [&](PrintBatch& batch) {
    Message message = partition.make(MessageType::kPrints, batch.to);
    message.id = self_.timers.new_id();
    message.keys = std::move(batch.keys);
    message.prints = std::move(batch.prints);
    partition.kind().add_contexts(partition, message);
    now_.push_back(std::move(message));
  });
}

std::optional<std::vector<std::uint64_t>> Outbox::take_sent(const Message& done) {
  const auto sent =
      KVORUM_MUTANT(kShareAcks)
          ? std::find_if(sent_.begin(), sent_.end(),
                         [&](const auto& item) { return item.second.to == done.from; })
          : sent_.find(done.id);
  if (sent == sent_.end()) {
    return std::nullopt;
  }
  std::vector<std::uint64_t> requests;
  if (sent->second.to == done.from) {
    requests = std::move(sent->second.requests);
    sent_.erase(sent);
  }
  return requests;
}

void Outbox::drain(Output& out) {
  out.send_now.swap(now_);
  now_.clear();
  out.send_after_persist.swap(persisted_);
  persisted_.clear();
}

Instant Outbox::wake_at() const {
  Instant wake = Instant::max();
  for (const auto& [node, receiver] : receivers_) {
    wake = std::min(wake, receiver.leaves_at);
  }
  return wake;
}

}  // namespace kvorum::dynamo
