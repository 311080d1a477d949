#include "node/lanes/lanes.h"

#include <utility>

#include "node/lanes/lane.h"
#include "node/lanes/lane_request.h"

namespace kvorum::node {

Lanes::Lanes(const Deps& deps) : deps_(deps) {}
Lanes::~Lanes() = default;

void Lanes::divert(Session& connection, Pending& pending) {
  const auto kind = pending.request->kind;
  const auto partition = pending.request->partition;
  const bool needs_connection = pending.filter != nullptr || connection.pubsub.tracking.on ||
                                !connection.transaction.watched.empty();
  if ((kind != Request::Kind::kOrderedRead && kind != Request::Kind::kOrderedWrite) || !partition ||
      needs_connection) {
    return;
  }
  // That level promises the connection's order across partitions.
  if (const auto& terms = static_cast<const DataRequest&>(*pending.request).terms();
      kind == Request::Kind::kOrderedRead && terms.met.kind == LevelKind::kSequential) {
    return;
  }
  auto& set = sets_[connection.id];
  if (set == nullptr) {
    set = std::make_unique<LaneSet>(deps_, connection);
  }
  Pending inner{.request = std::move(pending.request),
                .arrived = pending.arrived,
                .charge = std::move(pending.charge),
                .is_once = pending.is_once};
  pending.request =
      make_pooled<LaneRequest>(deps_.sessions.pool(), *set, *partition, std::move(inner));
  pending.charge = {*connection.account, MemoryKind::kRequests,
                    sizeof(Pending) + sizeof(LaneRequest) + pending.brief.all.size};
}

void Lanes::on_disconnect(ConnId conn) { sets_.erase(conn); }

void Lanes::close_idle() {
  erase_if(sets_, [](const auto& entry) {
    entry.second->close_idle();
    return entry.second->connection().queue.empty();
  });
}

}  // namespace kvorum::node
