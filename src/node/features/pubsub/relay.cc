#include "node/features/pubsub/relay.h"

#include <fmt/format.h>

#include <algorithm>

namespace kvorum::node {

using RecordType = RelayRecord::Type;

Relay::Relay(Runtime& runtime, const Membership& membership, Subscriptions& local,
             HasDelivered has_delivered)
    : runtime_(runtime),
      membership_(membership),
      local_(local),
      has_delivered_(std::move(has_delivered)) {
  local_.on_change(std::bind_front(&Relay::announce, this));
  on_members();
}

// Only at the start do clients wait for links that are not up.
void Relay::on_members() {
  std::erase_if(peers_, [this](const auto& entry) { return !membership_.contains(entry.first); });
  for (const auto node : membership_.nodes()) {
    if (node != runtime_.self() && !peers_.contains(node)) {
      auto& peer = peers_[node];
      // It may have been a member long before this node heard of it.
      peer.skipped = has_published_;
      peer.unannounced = !local_.empty();
      runtime_.iteration() == 1 || membership_.is_up(node) ? resume(peer) : give_up(peer);
    }
  }
}

Relay::Sent Relay::publish(const Publication& message) {
  return send_message({RecordType::kMessage, message.kind, message.channel, message.payload});
}

void Relay::send_logged(const RelayRecord& record) {
  if (record.type == RecordType::kLogged) {
    send_message(record);
    return;
  }
  has_published_ = true;
  for (auto& [node, peer] : peers_) {
    peer.skipped = true;  // a leader produces no messages while it knows of no subscriber
    // Without this one, the peer could overlook a gap.
    if (record.type == RecordType::kTermBegin && record.number != 0) {
      send_ordered(peer, record);
    } else if (peer.reachable) {
      append(peer, record);
    }
  }
}

void Relay::send_changes(const RelayRecord& record, const std::function<bool(NodeId)>& selects) {
  for (auto& [node, peer] : peers_) {
    if (peer.wants_changes() && peer.sender.bytes() <= kMaxChangeBacklogBytes && selects(node)) {
      append(peer, record);
    }
  }
}

bool Relay::is_wanted(const Publication& message) const {
  return std::ranges::any_of(peers_, [&](const auto& entry) {
    return !entry.second.has_counts || count(entry.second.counts, message) > 0;
  });
}

Relay::Sent Relay::send_message(const RelayRecord& record) {
  const Publication message{record.kind, record.name, record.payload};
  Sent sent;
  has_published_ = true;
  for (auto& [node, peer] : peers_) {
    const auto subscribers = count(peer.counts, message);
    if (subscribers == 0 && peer.has_counts) {
      peer.skipped = true;
      continue;
    }
    send_barriers(peer);
    send_ordered(peer, record);
    if (peer.reachable) {
      sent.subscribers += subscribers;
      sent.queued = true;
    }
  }
  return sent;
}

void Relay::on_logged(const Publication& message, PartitionId partition, Index index) {
  for (auto& [node, peer] : peers_) {
    if (!peer.has_counts || count(peer.counts, message) > 0) {
      peer.barriers[partition] = index;
    }
  }
}

void Relay::send_barriers() {
  for (auto& [node, peer] : peers_) {
    send_barriers(peer);
  }
}

void Relay::set_tracking(TrackingDemand tracking) {
  if (std::exchange(tracking_, tracking) == tracking) {
    return;
  }
  for (auto& [node, peer] : peers_) {
    if (peer.reachable) {
      append(peer, tracking_record());
    }
  }
}

RelayRecord Relay::tracking_record() const {
  return {.type = RecordType::kTracking, .number = static_cast<std::uint64_t>(tracking_)};
}

Relay::Ticket Relay::wait(ConnId conn, Ticket ticket) {
  if (waiters_.empty() || waiters_.back().first < ticket) {
    waiters_.emplace_back(ticket, conn);
  } else if (waiters_.back() != std::pair(ticket, conn)) {
    waiters_.emplace(
        std::ranges::upper_bound(waiters_, ticket, {}, &std::pair<Ticket, ConnId>::first), ticket,
        conn);
  }
  return ticket;
}

bool Relay::is_settled(Ticket ticket) const {
  return std::all_of(peers_.begin(), peers_.end(), [ticket](const auto& entry) {
    return !entry.second.reachable || entry.second.sender.is_settled(ticket);
  });
}

bool Relay::is_congested() const {
  return std::any_of(peers_.begin(), peers_.end(), [](const auto& entry) {
    return entry.second.sender.bytes() > BatchSender::kWindowBytes;
  });
}

bool Relay::has_listeners() const {
  return std::ranges::any_of(
      peers_, [](const auto& entry) { return entry.second.reachable && entry.second.listens(); });
}

bool Relay::is_flushed() const {
  return std::ranges::all_of(peers_, [](const auto& entry) {
    const auto& peer = entry.second;
    return !peer.reachable || !peer.listens() || peer.sender.unacknowledged().empty();
  });
}

bool Relay::has_subscribers() const {
  return std::any_of(peers_.begin(), peers_.end(), [](const auto& entry) {
    return !entry.second.has_counts || !entry.second.counts.empty();
  });
}

std::size_t Relay::memory_bytes() const {
  std::size_t bytes = 0;
  for (const auto& [node, peer] : peers_) {
    bytes += peer.counts.memory_bytes();
  }
  return bytes;
}

std::uint64_t Relay::count(const Counts& counts, const Publication& message) {
  std::uint64_t total = 0;
  counts.match(message, [&](TopicKind, ByteView, std::uint64_t more) { total += more; });
  return total;
}

void Relay::on_link(NodeId node, bool up) {
  if (const auto found = peers_.find(node); found != peers_.end()) {
    up ? resume(found->second) : give_up(found->second);
  }
}

void Relay::on_message(const Query& query, const RelayFrame& frame) {
  const auto found = peers_.find(query.from);
  if (found == peers_.end() || frame.process == found->second.previous_process) {
    return;
  }
  auto& peer = found->second;
  if (frame.process != peer.process) {
    peer.previous_process = std::exchange(peer.process, frame.process);
    peer.receiver = {};
    peer.seen_losses = 0;
    peer.has_counts = false;
    peer.counts = {};
  }
  if (frame.losses > peer.seen_losses) {
    peer.seen_losses = frame.losses;
    ++incidents_;
    local_.disconnect_all(fmt::format("messages from node {} were lost", query.from.value()));
  }
  if (frame.acked_process == runtime_.client_id().value()) {
    peer.sender.on_acknowledged(frame.acked);
    if (!peer.reachable && peer.sender.unacknowledged().empty()) {
      resume(peer);
    }
  }
  peer.receiver.skip_to(frame.first);
  if (frame.seq != 0) {
    peer.receiver.add(frame.seq, frame.records);
    peer.owes_ack = true;
  }
}

void Relay::tick() {
  for (auto& [node, peer] : peers_) {
    if (!peer.sender.tick()) {
      give_up(peer);
    }
  }
}

void Relay::process() {
  for (auto& [node, peer] : peers_) {
    if (tracking_ == TrackingDemand::kChanges) {
      peer.receiver.preview([this](ByteView records) { consume_changes(records); });
    }
    if (!peer.receiver.empty() && peer.receiver.consume([this, &from = peer](ByteView records) {
          return consume(from, records);
        })) {
      peer.owes_ack = true;
    }
  }
  std::ptrdiff_t finished = 0;
  for (const auto& [ticket, conn] : waiters_) {
    if (!is_settled(ticket)) {
      break;
    }
    runtime_.wake(conn);
    // This iteration's ticket may get more records before the connection looks at it.
    finished += ticket < ticket_ ? 1 : 0;
  }
  waiters_.erase(waiters_.begin(), waiters_.begin() + finished);
}

void Relay::drain(Output& out) {
  ++ticket_;
  backlog_bytes_ = 0;
  has_change_receivers_ = false;
  for (auto& entry : peers_) {
    auto& peer = entry.second;
    has_change_receivers_ = has_change_receivers_ || peer.wants_changes();
    if ((peer.sender.unacknowledged().empty() && !peer.owes_ack) ||
        !membership_.is_up(entry.first)) {
      continue;
    }
    backlog_bytes_ += peer.sender.bytes();
    const auto send = [&](std::uint64_t seq, ByteView records) {
      const RelayFrame frame{runtime_.client_id().value(),
                             peer.sender.first(),
                             peer.losses,
                             peer.process,
                             peer.receiver.completed(),
                             seq,
                             records};
      out.queries.push_back(make_query(runtime_.self(), entry.first, frame));
      peer.owes_ack = false;
    };
    peer.sender.drain(std::cref(send));
    if (peer.owes_ack) {
      send(0, {});
    }
  }
}

BatchSender::Batch& Relay::append(Peer& peer, const RelayRecord& record) {
  auto& batch = peer.sender.open(ticket_);
  encode(record, batch.records);
  if (record.type != RecordType::kProgress && record.type != RecordType::kChanges) {
    peer.sender.await_last();
  }
  return batch;
}

void Relay::announce(TopicKind kind, ByteView name, std::size_t subscribers, bool added) {
  for (auto& [node, peer] : peers_) {
    if (peer.reachable) {
      append(peer, {RecordType::kCount, kind, name, {}, subscribers}).has_subscriptions |= added;
    } else {
      peer.unannounced |= added;
    }
  }
}

void Relay::send_ordered(Peer& peer, const RelayRecord& record) {
  if (peer.sender.bytes() > max_backlog_bytes_) {
    give_up(peer);
  }
  if (peer.reachable) {
    append(peer, record).has_messages = true;
  } else {
    ++peer.losses;
  }
}

void Relay::send_barriers(Peer& peer) {
  for (const auto& [partition, index] : peer.barriers) {
    send_ordered(
        peer,
        {.type = RecordType::kBarrier, .number = index.value(), .partition = partition.value()});
  }
  peer.barriers.clear();
}

void Relay::give_up(Peer& peer) {
  for (const auto& batch : peer.sender.unacknowledged()) {
    peer.losses += batch.has_messages ? 1 : 0;
    peer.unannounced |= batch.has_subscriptions;
  }
  incidents_ += std::exchange(peer.reachable, false) ? 1 : 0;
  peer.sender.abandon();
  peer.sender.open(ticket_);  // an empty batch serves as a probe
}

// All counts go into one batch, so that the peer never routes by a part of them.
void Relay::resume(Peer& peer) {
  if (!std::exchange(peer.reachable, true)) {
    peer.sender.abandon();
  }
  auto& batch = append(peer, {.type = RecordType::kReset, .number = peer.unannounced});
  const bool late = std::exchange(peer.unannounced, false);
  batch.has_subscriptions |= late;
  encode(tracking_record(), batch.records);
  local_.each_count([&batch](TopicKind kind, ByteView name, std::size_t subscribers) {
    encode(RelayRecord{RecordType::kCount, kind, name, {}, subscribers}, batch.records);
  });
  if (late) {
    peer.late_announcement = peer.sender.first() + peer.sender.unacknowledged().size() - 1;
    peer.sender.close();  // the peer may hold messages back until we acknowledge its own
  }
}

void Relay::on_tracking(Peer& peer, std::uint64_t demand) {
  peer.tracking = static_cast<TrackingDemand>(
      std::min(demand, static_cast<std::uint64_t>(TrackingDemand::kChanges)));
  if (peer.wants_changes()) {
    has_change_receivers_ = true;
    on_change_receiver_();
  }
}

void Relay::consume_changes(ByteView records) {
  RelayRecord record;
  for (Reader reader(records); decode(reader, record);) {
    if (record.type == RecordType::kChanges) {
      on_changes_(record);
    }
  }
}

ByteView Relay::consume(Peer& peer, ByteView records) {
  RelayRecord record;
  for (Reader reader(records); decode(reader, record); records = reader.rest()) {
    switch (record.type) {
      case RecordType::kTermBegin:
      case RecordType::kTermEnd:
        on_logged_record_(record);
        break;
      case RecordType::kChanges:  // see consume_changes()
        break;
      case RecordType::kProgress:  // it is wrong if the peer has skipped a message
        if (!awaits_announcement(peer)) {
          on_logged_record_(record);
        }
        break;
      case RecordType::kLogged:
      case RecordType::kMessage:
        // It may be older than a subscription that was confirmed without the peer. Then the peer
        // has abandoned it, and says so with its acknowledgement.
        if (awaits_announcement(peer)) {
          return records;
        }
        if (record.type == RecordType::kLogged) {
          on_logged_record_(record);
        } else {
          local_.hold_and_deliver({record.kind, record.name, record.payload}, {});
        }
        break;
      case RecordType::kCount:
        if (record.number == 0) {
          peer.counts.erase(record.kind, record.name);
        } else {
          peer.counts.find_or_add(record.kind, record.name) = record.number;
        }
        break;
      case RecordType::kReset:
        peer.has_counts = true;
        peer.counts = {};
        if (record.number != 0 && peer.skipped) {
          ++peer.losses;
          peer.sender.open(ticket_);  // resent until the peer has seen the new number
          peer.sender.await_last();
        }
        break;
      case RecordType::kTracking:
        on_tracking(peer, record.number);
        break;
      case RecordType::kBarrier:
        if (!local_.empty() &&
            !has_delivered_(PartitionId(record.partition), Index(record.number))) {
          if (!are_logs_stuck_()) {
            return records;
          }
          ++incidents_;
          local_.disconnect_all("this node's disk cannot store their messages");
        }
        break;
    }
  }
  return {};
}

}  // namespace kvorum::node
