#include "node/base/session/sessions.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/check.h"

namespace kvorum::node {

std::unique_ptr<Session> Sessions::make_session(ConnId id, AccountPtr account,
                                                MemoryKind fixed_kind) {
  auto session = std::make_unique<Session>(pool_);
  session->id = id;
  session->account = std::move(account);
  session->charges = {
      {*session->account, fixed_kind,
       block_bytes(sizeof(Session)) + block_bytes(Session::kQueueBlockSize * sizeof(Pending))},
      {*session->account, MemoryKind::kNames},
      {*session->account, MemoryKind::kRequests},
      {*session->account, MemoryKind::kOutput}};
  return session;
}

Session& Sessions::open(ConnId conn, ByteView address, Door door, Instant now) {
  auto session = make_session(conn, connections_.open_account(conn), MemoryKind::kConnections);
  session->address = address;
  session->door = door;
  session->since = session->client.last_active = now;
  const auto [entry, is_new] = all_.emplace(conn, std::move(session));
  CHECK(is_new, "connection {} is already open", conn.value());
  return *entry->second;
}

void Sessions::close(Session& session) {
  CHECK_LE(session.started, session.queue.size());
  for (std::size_t i = 0; i < session.started; ++i) {
    session.queue[i].request->on_disconnect(session);
  }
  const auto id = session.id;
  last_found_ = nullptr;
  queued_.erase(id);
  hosted_.erase(id) > 0 ? lanes_.erase(id) : all_.erase(id);
}

Session& Sessions::open_lane(const Session& connection, LaneOutlet& outlet) {
  last_lane_ = last_lane_.next();
  auto& lane = lanes_[last_lane_] =
      make_session(last_lane_, connection.account, MemoryKind::kRequests);
  lane->door = connection.door;
  lane->keyspace = connection.keyspace;
  lane->has_filters = true;
  lane->lane = &outlet;
  return *lane;
}

Session& Sessions::open_hosted(HostedOutlet& outlet) {
  last_lane_ = last_lane_.next();
  auto& lane = lanes_[last_lane_] =
      make_session(last_lane_, memory().open_account(), MemoryKind::kRequests);
  lane->has_filters = true;
  lane->lane = lane->hosted = &outlet;
  hosted_[lane->id] = lane.get();
  return *lane;
}

void Sessions::close_lane(const Session& lane) {
  const auto id = lane.id;
  last_found_ = nullptr;
  queued_.erase(id);
  lanes_.erase(id);
}

Session* Sessions::look_up(ConnId conn) const {
  const auto& table = is_lane(conn) ? lanes_ : all_;
  const auto found = table.find(conn);
  return last_found_ = found == table.end() ? nullptr : found->second.get();
}

std::vector<Session*> Sessions::select(const std::function<bool(const Session&)>& matches) const {
  std::vector<Session*> found;
  for (const auto& [id, session] : *this) {
    if (matches(*session)) {
      found.push_back(session.get());
    }
  }
  std::sort(found.begin(), found.end(), [](auto* a, auto* b) { return a->id < b->id; });
  return found;
}

std::vector<Session*> Sessions::select_with_hosted(
    const std::function<bool(const Session&)>& matches) const {
  auto found = select(matches);
  for (const auto& [id, lane] : hosted_) {
    if (matches(*lane)) {
      found.push_back(lane);
    }
  }
  return found;
}

std::vector<Session*> Sessions::select_with_lanes(
    const std::function<bool(const Session&)>& matches) const {
  std::vector<Session*> found;
  for (const auto& [id, lane] : lanes_) {  // tidy: allow pure, because the result is sorted
    if (matches(*lane)) {
      found.push_back(lane.get());
    }
  }
  std::ranges::sort(found, {}, &Session::id);
  std::ranges::copy(select(matches), std::back_inserter(found));
  return found;
}

bool Sessions::idle() const {
  return std::all_of(begin(), end(), [](const auto& entry) { return entry.second->queue.empty(); });
}

std::size_t Sessions::count_listening() const {
  boost::unordered::erase_if(queued_, [this](ConnId id) { return at(id).queue.empty(); });
  return static_cast<std::size_t>(std::count_if(queued_.begin(), queued_.end(), [this](ConnId id) {
    return !is_lane(id) && is_listening(at(id));
  }));
}

ReplyWriter& Sessions::filtered_reply(const Session& session) const {
  if (session.lane != nullptr) {
    return session.lane->reply();
  }
  auto& socket = connections_.reply(session.id);
  auto& client = session.port_filter != nullptr ? session.port_filter->around(socket) : socket;
  auto* const filter = session.queue.empty() ? nullptr : session.queue.front().filter.get();
  return filter != nullptr ? filter->around(client) : client;
}

bool Sessions::has_room(Session& session) {
  if (session.lane != nullptr ? session.lane->has_room() : connections_.has_room(session.id)) {
    return true;
  }
  session.stalled = runtime_.now().mono;
  return false;
}

void Sessions::reply_receipt(Receipt receipt, ReplyWriter& reply) const {
  receipt.node = runtime_.self();
  Marks marks;
  marks.token_id = token_id_();
  reply.receipt(receipt, marks);
}

void Sessions::throttle(std::size_t waiting_bytes) {
  const auto limit = runtime_.options().outbox_bytes;
  const bool full = waiting_bytes > (paused_ ? limit / 2 : limit);
  if (full != std::exchange(paused_, full)) {
    connections_.pause(full);
    if (!full && !hosted_.empty()) {
      runtime_.continue_at_once();
    }
  }
}

}  // namespace kvorum::node
