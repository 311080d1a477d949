#include "node/replication/leaderless/coordinator.h"

#include <functional>

#include "base/short_bytes.h"
#include "commands/commands.h"
#include "dynamo/core.h"
#include "model/levels/receipt.h"
#include "node/base/version.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kHeldBytes = std::size_t{64} << 10;  // of memory that a held command keeps

// Copies the arguments into `storage`, and points the command to the copies.
void store_arguments(Command& command, Bytes& storage) {
  std::size_t bytes = 0;
  for (const auto arg : command.args) {
    bytes += arg.size();
  }
  if (storage.size() < bytes) {
    storage.clear();
    storage.resize(bytes);
  }
  char* at = storage.data();
  for (auto& arg : command.args) {
    char* const end = copy_short(arg, at);
    arg = ByteView(at, arg.size());
    at = end;
  }
}

}  // namespace

void Coordinator::bind(Handlers& handlers) {
  handlers.on_reply(Handler::kKvConflicts, std::bind_front(&Coordinator::conflicts, this));
}

void Coordinator::hold(const Session& session, Pending&& pending, const Command& command) {
  Held& held = held_[held_count_++];
  held.conn = session.id;
  held.pending.emplace(std::move(pending));
  store_arguments(held.command.emplace(command), held.arguments);
  if (held_count_ == held_.size()) {
    flush();
  }
}

dynamo::ClockSource Coordinator::clock_source() const {
  const auto& clock = deps_.meta.clock();
  if (clock.runs() && deps_.meta.raft().leader() != NodeId()) {
    return dynamo::ClockSource::kLeader;
  }
  return clock.known() ? dynamo::ClockSource::kMajority : dynamo::ClockSource::kOwn;
}

void Coordinator::tick() {
  const auto now = deps_.clock.now();
  deps_.leaderless.set_clock(clock_source(), deps_.clock.error_to_peers_ms(), now);
  deps_.leaderless.tick(now);
}

void Coordinator::drain(Output& out, store::Batch& batch) {
  const auto now = deps_.clock.now();
  deps_.leaderless.set_clock(clock_source(), deps_.clock.error_to_peers_ms(), now);
  deps_.leaderless.drain(out, batch, done_, now);
  for (auto& message : out.leaderless) {
    if (message.type == dynamo::MessageType::kReadDone) {
      message.reached = deps_.clock.reached_time();
    }
  }
  timer_.set(deps_.leaderless.tick_at());
  gate_.wake_if_open();
  for (const auto& [conn, id] : done_) {
    on_done(conn, id);
  }
  done_.clear();
}

void Coordinator::enqueue_held() {
  const auto count = std::exchange(held_count_, 0);
  std::array<dynamo::Core::Wanted, dynamo::Table::kFetch> rows;
  for (std::size_t i = 0; i < count; ++i) {
    const auto& held = held_[i];
    rows[i] = {held.pending->as<LeaderlessOperation>()->terms().partition, held.command->args[0]};
  }
  deps_.leaderless.core().fetch({rows.data(), count});
  for (std::size_t i = 0; i < count; ++i) {
    auto& held = held_[i];
    auto& session = *deps_.sessions.find(held.conn);
    deps_.pipeline.enqueue(session, std::move(*held.pending), *held.command);
    held.pending.reset();  // a request that was answered at once still has its charge
    held.command.reset();
    if (held.arguments.capacity() > kHeldBytes) {
      Bytes().swap(held.arguments);
    }
  }
}

void Coordinator::on_done(ConnId conn, std::uint64_t id) {
  auto* session = deps_.sessions.find(conn);
  if (session == nullptr) {
    deps_.leaderless.requests().forget(id);  // nobody wants it any more
    return;
  }
  deps_.leaderless.requests().charge(id, *session->account);
  // What stands behind others is answered with them, unless something waits for it to begin.
  // A first request of another type may be the listing that made this read.
  const auto* first = session->queue.front().as<LeaderlessOperation>();
  if (first == nullptr || first->id() == id || session->started < session->queue.size()) {
    deps_.runtime.wake(conn);
  }
}

void Coordinator::conflicts(const Session& session, Args args, ReplyWriter& reply) const {
  const auto* keyspace = deps_.keyspaces.of(session);
  if (keyspace == nullptr || !keyspace->leaderless()) {
    return reply.error({ErrorCode::kRefused, "an ordered keyspace has no concurrent writes"});
  }
  std::vector<const dynamo::Loss*> found;
  for (const auto& loss : deps_.leaderless.core().ledger()) {
    if (keyspace->has(loss.partition) && (args.size() < 2 || loss.key == args[1])) {
      found.push_back(&loss);
    }
  }
  const bool merges = keyspace->conflict == Conflict::kMerge;
  reply.array(found.size());
  for (auto at = found.rbegin(); at != found.rend(); ++at) {
    const auto& loss = **at;
    reply.map(merges ? 7 : 6);
    reply.bulk("key");
    reply.bulk(loss.key);
    reply.bulk("lost");
    loss.lost.deleted ? reply.nil() : reply.bulk(loss.lost.value);
    reply.bulk("version");
    reply.bulk(kvorum::to_string(loss.lost.dot));
    reply.bulk("winner");
    reply.bulk(kvorum::to_string(loss.winner));
    reply.bulk("written-ms");
    reply.integer(deps_.clock.offset().to_system(loss.lost.stamp.wall()).value());
    reply.bulk("noted-ms");
    reply.integer(deps_.clock.offset().to_system(loss.at).value());
    if (merges) {
      reply.bulk("element");
      loss.element ? reply.bulk(*loss.element) : reply.nil();
    }
  }
}

}  // namespace kvorum::node
