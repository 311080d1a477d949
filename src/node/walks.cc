// Walks over all rows (walk.h): some rows of each a turn, so that votes, heartbeats and other
// requests go on beside them.
#include <algorithm>
#include <utility>

#include "kv/kept_reply.h"
#include "node/leaderless/leaderless_reply.h"
#include "node/replica.h"

namespace kvorum::node {
namespace {

// What a read of so many rows counts of those that a turn may look at.
std::size_t share_of(std::size_t rows) {
  return std::clamp<std::size_t>(rows, 1, static_cast<std::size_t>(kv::kScanRows));
}

}  // namespace

// An answer shows each partition at one moment, so nothing is applied to it until it is read.
bool Replica::walk_on(ConnId conn, OrderedWalk& walking) {
  auto& walk = walking.walk;
  std::size_t seen = 0;
  while (!walk.done() && !is_too_long(walk)) {
    auto& partition = *find(walk.partition());
    const auto& machine = partition.machine();
    if (seen >= static_cast<std::size_t>(kv::kScanRows)) {
      walking_.push_back(conn);
      return false;
    }
    if (walking.held != partition.id()) {
      walking.held = partition.id();
      walking.hold = partition.hold();
      walking.index = machine.applied();
    } else if (walking.index != machine.applied()) {  // a snapshot has taken the rows' place
      walking.held = PartitionId();
      walk.restart();
      continue;
    }
    const auto read = walk.next();
    if (!partition.fetch_values(read, conn)) {
      return false;
    }
    machine.read(read, {partition.clock().at(now_.mono)}, walk);
    seen += share_of(machine.size());
  }
  walking.hold.reset();
  return true;
}

// Writes a piece of the answer, if it has several and the client reads them; answer() the last one.
bool Replica::tell_on(Session& session, const OrderedRead& read) {
  auto& walking = *read.walk;
  if ((!walking.tells && is_too_long(walking.walk)) || !has_room(session)) {
    return true;
  }
  auto& reply = connections_.reply(session.id);
  if (!std::exchange(walking.tells, true) && read.terms.with_receipt) {
    reply.array(2);
  }
  if (!walking.walk.tell(reply)) {
    walking_.push_back(session.id);
    return false;
  }
  return true;
}

// An answer that has begun cannot become an error any more.
bool Replica::finish_telling(Session& session) {
  const auto* read = session.queue.empty() ? nullptr : session.queue.front().as<OrderedRead>();
  const bool tells = read != nullptr && read->walk != nullptr && read->walk->tells;
  if (tells) {
    serve_first(session);
  }
  return tells;
}

bool Replica::walk_on(ConnId conn, const Keyspace& keyspace, Walk& walk) {
  const auto& core = leaderless_.core();
  std::size_t seen = 0;
  while (!walk.done() && !is_too_long(walk)) {
    const auto partition = walk.partition();
    if (seen >= static_cast<std::size_t>(kv::kScanRows)) {
      walking_.push_back(conn);
      return false;
    }
    bool here = true;
    for (const auto& key :
         walk_rows(core, keyspace, partition, walk.next(), common(now_).wall, walk)) {
      here = leaderless_.fetch_values(partition, key, conn) && here;
    }
    if (!here) {
      return false;
    }
    const auto* table = core.table(partition);
    seen += share_of(table == nullptr ? 0 : table->rows());
  }
  return true;
}

void Replica::walk_for_others() {
  std::erase_if(asked_walks_, [this](AskedWalk& asked) {
    const auto* keyspace = metadata_.keyspaces().find(asked.query.keyspace);
    if (keyspace == nullptr) {
      send_answer(asked.query, tl::unexpected(no_keyspace()));
    } else if (!walk_on(ConnId(), *keyspace, asked.walk)) {
      return false;
    } else if (is_too_long(asked.walk)) {
      send_answer(asked.query, tl::unexpected(too_long()));
    } else {
      Bytes recorded;
      kv::ReplyRecorder recorder(recorded);
      asked.walk.reply(recorder);
      send_answer(asked.query, std::move(recorded));
    }
    return true;
  });
}

bool Replica::is_too_long(const Walk& walk) const {
  constexpr std::size_t kAlways = std::size_t{16} << 20;
  return options_.memory_budget != 0 && walk.bytes() > std::max(options_.memory_budget, kAlways);
}

// What was read of it so far is no answer.
Error Replica::too_long() {
  return {ErrorCode::kRefused, "the answer is longer than the memory budget"};
}

Error Replica::too_many_rows() {
  return {ErrorCode::kTimeout,
          "there are too many rows to go through in a request's time: use SCAN"};
}

}  // namespace kvorum::node
