#include "node/features/forwarding/lane_links.h"

#include <algorithm>
#include <cstring>

#include "model/cluster/peer_command.h"

namespace kvorum::node {
namespace {

// Well below the queue of a peer connection, which drops what does not fit.
constexpr std::size_t kLinkWindowBytes = std::size_t{4} << 20;
constexpr std::size_t kFullFrameBytes = std::size_t{256} << 10;

enum FrameFlag : std::uint8_t { kFromHost = 1, kResets = 2 };
enum class ChunkType : std::uint8_t { kData, kOpen, kClose, kAbandon };

Bytes begin_lane_frame(bool is_host, LaneLink::Epoch epoch, bool resets) {
  Bytes frame;
  put_fixed(frame, PeerOp::kLanes);
  put_fixed(frame, static_cast<std::uint8_t>((is_host ? kFromHost : 0) | (resets ? kResets : 0)));
  put_fixed(frame, epoch.first);
  put_varint(frame, epoch.second);
  return frame;
}

bool has_chunks(const LaneLink& link) {
  return !link.due.empty() && link.unacknowledged_bytes < kLinkWindowBytes;
}

}  // namespace

NodeId LaneStream::peer() const { return link_ != nullptr ? link_->peer : NodeId(); }

Instant LaneStream::heard_at() const { return link_->heard_at; }

void LaneStream::schedule() {
  if (link_ != nullptr) {
    is_due_ = true;
    link_->due.push_back(id_);
  }
}

void LaneStream::release() {
  released_ += std::exchange(received_, 0);
  if (released_ >= kChunkBytes / 2) {
    request_send();
  }
}

void LaneStream::close(bool abandons) {
  if (auto* const link = std::exchange(link_, nullptr)) {
    link->streams.erase(id_);
    put_fixed(link->closes, abandons ? ChunkType::kAbandon : ChunkType::kClose);
    put_varint(link->closes, id_);
    link->needs_frame = true;
  }
}

LaneLinks::LaneLinks(Runtime& runtime, ClusterModule& cluster, ClientMemory& memory, Accept accept)
    : runtime_(runtime),
      cluster_(cluster),
      accept_(std::move(accept)),
      window_budget_{runtime, memory} {
  cluster.query_router.add(PeerOp::kLanes, *this);
}

void LaneLinks::open(LaneStream& stream, NodeId host) {
  stream.close();
  const auto [entry, is_new] = links_.try_emplace({host, false});
  auto& link = entry->second;
  if (is_new) {
    link.peer = host;
    link.epoch = {runtime_.client_id().value(), ++last_id_};
    link.heard_at = runtime_.now().mono;
    link.is_distant = is_distant(host);
  }
  attach(stream, link, ++last_id_);
}

bool LaneLinks::is_distant(NodeId peer) const {
  return runtime_.windows().bytes(peer) > LaneWindow::kInitialBytes;
}

void LaneLinks::attach(LaneStream& stream, LaneLink& link, std::uint64_t id) {
  const bool is_unique = link.streams.emplace(id, &stream).second;
  CHECK(is_unique && stream.link_ == nullptr, "stream {} is opened twice", id);
  stream.link_ = &link;
  stream.id_ = id;
  stream.room_ = LaneWindow::kInitialBytes;
  stream.window_.reset();
  stream.received_ = stream.released_ = 0;
  stream.is_new_ = !link.is_host;
  stream.is_due_ = false;
}

void LaneLinks::on_peer_down(NodeId peer) {
  break_link({peer, false});
  break_link({peer, true});
}

void LaneLinks::on_transfer(NodeId peer) {
  for (const bool is_host : {false, true}) {
    if (const auto found = links_.find({peer, is_host}); found != links_.end()) {
      found->second.heard_at = runtime_.now().mono;
    }
  }
}

void LaneLinks::tick() {
  const auto silent_since = runtime_.now().mono - runtime_.options().request_timeout;
  std::vector<Key> ended;
  for (auto& [key, link] : links_) {
    link.needs_frame = true;  // it shows that this node is alive, and that no frame is missing
    link.is_distant = link.is_distant || is_distant(link.peer);
    if ((link.streams.empty() && link.closes.empty() && !link.is_host) ||
        (link.peer != runtime_.self() && link.heard_at <= silent_since)) {
      ended.push_back(key);
    }
  }
  for (const auto& key : ended) {
    break_link(key);
  }
}

bool LaneLinks::drain() {
  for (auto& [key, link] : links_) {
    while ((link.needs_frame || has_chunks(link)) &&
           (link.peer == runtime_.self() || cluster_.membership.is_up(link.peer))) {
      send(link.peer, next_frame(link));
    }
  }
  const auto frames = std::exchange(own_frames_, {});
  for (const auto& frame : frames) {
    receive(runtime_.self(), frame);
  }
  return !frames.empty();
}

Bytes LaneLinks::next_frame(LaneLink& link) {
  auto frame = begin_lane_frame(link.is_host, link.epoch, false);
  put_varint(frame, link.sent_frames++);
  put_varint(frame, std::exchange(link.unreported_bytes, 0));
  link.needs_frame = false;
  frame += std::exchange(link.closes, {});
  while (has_chunks(link) && frame.size() < kFullFrameBytes) {
    const auto found = link.streams.find(link.due.front());
    link.due.pop_front();
    if (found != link.streams.end()) {
      put_chunk(*found->second, frame);
    }
  }
  link.unacknowledged_bytes += frame.size();
  return frame;
}

void LaneLinks::put_chunk(LaneStream& stream, Bytes& frame) {
  CHECK_LE(stream.room_, LaneWindow::kMaxBytes);
  CHECK_LE(stream.received_ + stream.released_, stream.window_.bytes());
  stream.is_due_ = false;
  put_fixed(frame, std::exchange(stream.is_new_, false) ? ChunkType::kOpen : ChunkType::kData);
  put_varint(frame, stream.id_);
  auto credit = std::exchange(stream.released_, 0);
  if (stream.link_->is_distant && credit > 0) {
    credit = stream.window_.credit_for(credit, stream.peer(), window_budget_);
  }
  put_varint(frame, credit);
  put_fixed(frame, std::uint32_t{0});
  const auto start = frame.size();
  stream.produce(frame, std::min(stream.room_, LaneStream::kChunkBytes));
  const auto size = static_cast<std::uint32_t>(frame.size() - start);
  std::memcpy(&frame[start - sizeof size], &size, sizeof size);
  CHECK_LE(size, stream.room_);
  stream.room_ -= size;
  if (size == LaneStream::kChunkBytes && stream.room_ > 0) {
    stream.request_send();
  }
}

void LaneLinks::send(NodeId peer, Bytes frame) {
  if (peer == runtime_.self()) {
    own_frames_.push_back(std::move(frame));
  } else if (cluster_.membership.is_up(peer)) {
    cluster_.queries.tell({runtime_.self(), peer, 0, KeyspaceId(), {}, std::move(frame)});
  }
}

bool LaneLinks::receive(NodeId from, ByteView frame) {
  Reader reader(frame.substr(sizeof(PeerOp)));
  const auto flags = reader.fixed<std::uint8_t>();
  const LaneLink::Epoch epoch{reader.fixed<std::uint64_t>(), reader.varint()};
  if (!reader.ok()) {
    return false;
  }
  const Key key(from, (flags & kFromHost) == 0);
  const bool resets = (flags & kResets) != 0;
  auto* const link = link_for(key, epoch);
  if (link == nullptr) {
    resets ? void() : send(from, begin_lane_frame(key.second, epoch, true));
    return true;
  }
  const auto number = resets ? UINT64_MAX : reader.varint();
  if (number != link->received_frames) {
    number > link->received_frames ? break_link(key) : void();  // otherwise it is a duplicate
    return true;
  }
  ++link->received_frames;
  link->heard_at = runtime_.now().mono;
  link->unacknowledged_bytes -= std::min<std::size_t>(reader.varint(), link->unacknowledged_bytes);
  link->unreported_bytes += frame.size();
  link->needs_frame = link->needs_frame || link->unreported_bytes >= kLinkWindowBytes / 4;
  while (!reader.done()) {
    if (!receive_chunk(*link, reader)) {
      break_link(key);
      return false;
    }
  }
  return true;
}

LaneLink* LaneLinks::link_for(Key key, LaneLink::Epoch epoch) {
  if (const auto found = links_.find(key); found != links_.end() && found->second.epoch == epoch) {
    return &found->second;
  }
  const auto [peer, is_host] = key;
  auto& newest = newest_[peer];
  if (!is_host || (epoch.first == newest.first && epoch.second <= newest.second)) {
    return nullptr;
  }
  newest = epoch;
  break_link(key);
  auto& link = links_[key] = {peer, true, epoch, runtime_.now().mono};
  link.is_distant = is_distant(peer);
  return &link;
}

bool LaneLinks::receive_chunk(LaneLink& link, Reader& reader) {
  const auto type = reader.fixed<ChunkType>();
  const auto id = reader.varint();
  const bool closes = type >= ChunkType::kClose;
  const auto released = closes ? 0 : reader.varint();
  const auto bytes = closes ? ByteView() : reader.take(reader.fixed<std::uint32_t>());
  if (!reader.ok() || type > ChunkType::kAbandon) {
    return false;
  }
  if (type == ChunkType::kOpen && link.is_host && !link.streams.contains(id)) {
    attach(accept_(), link, id);
  }
  const auto found = link.streams.find(id);
  if (found == link.streams.end()) {
    return true;  // this end has closed it
  }
  auto& stream = *found->second;
  if (closes) {
    link.streams.erase(found);
    stream.link_ = nullptr;
    stream.on_broken(type == ChunkType::kAbandon);
    return true;
  }
  // The peer may grant at most the largest window, and send only what fits into ours.
  if (released > LaneWindow::kMaxBytes - stream.room_ || bytes.size() > LaneStream::kChunkBytes ||
      bytes.size() > stream.window_.bytes() - stream.received_ - stream.released_) {
    return false;
  }
  if (stream.room_ == 0 && released > 0) {
    stream.request_send();
  }
  stream.room_ += released;
  stream.received_ += bytes.size();
  if (!bytes.empty()) {
    stream.consume(bytes);
  }
  return true;
}

void LaneLinks::break_link(Key key) {
  const auto entry = links_.extract(key);
  if (!entry) {
    return;
  }
  const auto& link = entry.mapped();
  send(link.peer, begin_lane_frame(link.is_host, link.epoch, true));
  for (const auto& [id, stream] : link.streams) {
    stream->link_ = nullptr;
    stream->on_broken(false);
  }
}

}  // namespace kvorum::node
