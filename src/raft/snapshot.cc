// Snapshots for followers that need entries which are gone (Raft paper, section 7), chunk by chunk.
#include <algorithm>
#include <utility>

#include "raft/core.h"

namespace kvorum::raft {
namespace {

constexpr Duration kBacklogPoll = 2ms;
constexpr Duration kMaxSnapshotSilence = 60s;

Message with_chunk(Message message, const SnapshotSend& stream, const SnapshotChunk& chunk) {
  message.snapshot = *stream.meta;
  message.tag = stream.stream;
  message.chunk = chunk.chunk;
  message.last_chunk = chunk.last;
  message.data = chunk.data;
  message.is_bulk = true;
  return message;
}

// The next retry begins a new snapshot.
void abandon(SnapshotSend& stream) {
  stream.chunks.acknowledge_before(stream.chunks.next_to_read());
  stream.reading = false;
}

}  // namespace

// ---- The leader.

void Raft::Core::begin_snapshot(Peer& peer) {
  peer.probe_from(std::max(peer.next, peer.match.next()));
  peer.state = PeerState::kSnapshot;
  peer.snapshot.emplace(++snapshot_stream_, options_.windows, peer.node);
  trace("begins a snapshot for n{}", peer.node.value());
  advance_snapshot(peer);
}

// Sends at most one chunk, asks for the next, and sets the timer. The host paces the reads.
void Raft::Core::advance_snapshot(Peer& peer, bool is_retry) {
  SnapshotSend& stream = *peer.snapshot;
  auto& chunks = stream.chunks;
  Duration pause = kBacklogPoll;
  // Later bulk data of other transfers must not keep this one waiting.
  const bool has_waited = is_retry && chunks.has_unsent() && !chunks.waits_for_link();
  if ((chunks.may_send() || has_waited) && now_.mono >= peer.paused_until) {
    const auto& chunk = chunks.take_unsent();
    send(with_chunk(make(MessageType::kSnapshot, peer.node), stream, chunk));
    pace_move(peer, chunk.data.size());
    pause = std::chrono::milliseconds(1 + chunk.data.size() / TransferWindows::kBytesPerMs);
  }
  if (!stream.reading && !stream.has_last && chunks.may_read()) {
    stream.reading = true;
    snapshot_reads_.push_back({peer.node, chunks.next_to_read()});
    ++chunk_reads_[peer.node];
  }
  if (chunks.has_unsent()) {
    peer.retry_at = std::max(now_.mono + pause, peer.paused_until);
  } else if (stream.reading) {
    peer.retry_at = Instant::max();
  } else {
    arm_retry(peer);
  }
}

// The follower may only be slow, so two chunks stand for the window: the answer to the newest
// either acknowledges all of it or reports a gap.
void Raft::Core::retry_snapshot(Peer& peer) {
  SnapshotSend& stream = *peer.snapshot;
  auto& chunks = stream.chunks;
  if (chunks.empty() && !stream.reading) {
    return begin_snapshot(peer);
  }
  if (chunks.waits_for_link()) {
    peer.retry_wait = Duration::zero();
    return arm_retry(peer);
  }
  const auto resend = [&](std::uint64_t number) {
    trace("sends chunk {} to n{} again", number, peer.node.value());
    send(with_chunk(make(MessageType::kSnapshot, peer.node), stream, chunks.at(number)));
  };
  if (chunks.next_to_send() > chunks.oldest()) {
    resend(chunks.oldest());
  }
  if (chunks.next_to_send() > chunks.oldest() + 1) {
    resend(chunks.next_to_send() - 1);
  }
  stream.read_at_rewind = 0;
  advance_snapshot(peer);
}

// A dead follower must not keep the memory that other transfers need for their windows.
void Raft::Core::on_snapshot_silence(Peer& peer) {
  if (const auto deadline = peer.alive_at() + kMaxSnapshotSilence; now_.mono < deadline) {
    peer.retry_at = deadline;
  } else {
    abandon(*peer.snapshot);
  }
}

void Raft::Core::step(SnapshotChunk chunk, Now now) {
  now_ = now;
  // The host answers in order, so only the answer to the newest question is about this stream.
  auto& asked = chunk_reads_[chunk.to];
  CHECK_GT(asked, 0u);
  Peer* peer = find_peer(chunk.to);
  if (--asked > 0 || peer == nullptr || !peer->snapshot || !peer->snapshot->reading) {
    return;
  }
  SnapshotSend& stream = *peer->snapshot;
  stream.reading = false;
  if (!chunk.meta) {
    trace("has no snapshot for n{} yet", chunk.to.value());
    abandon(stream);
    arm_retry(*peer);
    return;
  }
  CHECK_EQ(chunk.chunk, stream.chunks.next_to_read());
  CHECK_LE(chunk.meta->index, log_.commit());
  if (stream.meta && *stream.meta != *chunk.meta) {
    begin_snapshot(*peer);
    return;
  }
  stream.meta = std::exchange(chunk.meta, std::nullopt);
  stream.has_last = chunk.last;
  stream.chunks.push(std::move(chunk));
  advance_snapshot(*peer);
}

// A follower writes chunks in order, so an acknowledgement covers all earlier ones.
void Raft::Core::on_snapshot_reply(const Message& message) {
  Peer* peer = find_peer(message.from);
  if (peer == nullptr || !peer->snapshot || peer->snapshot->stream != message.tag ||
      !peer->snapshot->chunks.contains(message.chunk)) {
    return;
  }
  SnapshotSend& stream = *peer->snapshot;
  if (message.reject) {
    return on_chunk_rejected(*peer, message.chunk);
  }
  peer->retry_wait = Duration::zero();
  if (stream.chunks.at(message.chunk).last) {
    trace("n{} has the snapshot at {}", peer->node.value(), stream.meta->index.value());
    on_ack(*peer, stream.meta->index);
  } else {
    stream.chunks.acknowledge_before(message.chunk + 1);
    advance_snapshot(*peer);
  }
}

void Raft::Core::on_chunk_rejected(Peer& peer, std::uint64_t chunk) {
  SnapshotSend& stream = *peer.snapshot;
  if (chunk != stream.chunks.oldest()) {  // after a gap; the follower keeps what it has
    if (chunk >= stream.read_at_rewind) {
      trace("goes back to chunk {} for n{}", stream.chunks.oldest(), peer.node.value());
      stream.read_at_rewind = stream.chunks.next_to_read();
      stream.chunks.rewind();
      advance_snapshot(peer);
    }
    return;
  }
  trace("n{} wants the snapshot from its beginning", peer.node.value());
  peer.retry_wait = Duration::zero();
  // One rejection is normal after a restart. More suggest that the next transfer will fail too.
  const auto next_pause =
      std::clamp(2 * peer.snapshot_pause, options_.election_timeout, 8 * options_.election_timeout);
  if (const auto pause = std::exchange(peer.snapshot_pause, next_pause);
      pause == Duration::zero()) {
    begin_snapshot(peer);
  } else {
    abandon(stream);
    peer.retry_at = now_.mono + pause;
  }
}

void Raft::Core::step(const Compacted& compacted) { log_.compacted_to(compacted.first_index); }

// ---- The follower.

void Raft::Core::on_snapshot(const Message& message) {
  const SnapshotMeta& meta = message.snapshot;
  if (install_ || is_loading_) {
    return;  // one at a time: the leader sends it again
  }
  if (meta.index <= log_.commit() || log_.term_at(meta.index) == meta.term) {
    // Raft paper, section 7: what the snapshot tells is known already. An equal entry vouches for
    // all before it.
    follow_commit(std::max(meta.index, log_.commit()));
    incoming_.reset();
    acknowledge(log_.commit());
    return;
  }
  const bool same = incoming_ && incoming_->from == message.from &&
                    incoming_->term == message.term && incoming_->stream == message.tag &&
                    incoming_->meta == meta;
  if (!same && message.chunk == 0) {
    incoming_ = Incoming{message.from, message.term, message.tag, meta, 0};
  }
  Message reply = make(MessageType::kSnapshotReply, message.from);
  reply.log_index = meta.index;
  reply.tag = message.tag;
  reply.chunk = message.chunk;
  reply.last_chunk = message.last_chunk;
  if ((!same && message.chunk != 0) || message.chunk > incoming_->next) {
    trace("cannot use chunk {} of n{}", message.chunk, message.from.value());
    reply.reject = true;
    send(std::move(reply));
    return;
  }
  if (message.chunk == incoming_->next) {
    SnapshotWrite write{meta, message.chunk, message.last_chunk, message.data};
    if (options_.load_chunk && !options_.load_chunk(write)) {
      trace("rejects the malformed chunk {} of n{}", message.chunk, message.from.value());
      incoming_.reset();
      reply.reject = true;
      send(std::move(reply));
      return;
    }
    ++incoming_->next;
    snapshot_writes_.push_back(std::move(write));
    if (message.last_chunk) {
      install(meta);
    }
  }
  send_persisted(std::move(reply));
}

void Raft::Core::install(const SnapshotMeta& meta) {
  trace("has received the snapshot at {}", meta.index.value());
  ack_.reset();
  log_.reset({meta.index, meta.term});
  last_stamp_ = WallMs();
  for (Ticket& ticket : tickets_) {
    ticket.last = Index();  // what they wrote is gone
  }
  configs_.assign(1, {meta.index, meta.config});
  incoming_.reset();
  install_ = Install{meta, 0};
}

}  // namespace kvorum::raft
