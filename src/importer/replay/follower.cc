#include "importer/replay/follower.h"

#include <algorithm>
#include <thread>
#include <utility>

#include "base/ascii.h"
#include "base/parse.h"
#include "importer/replay/determinism.h"
#include "importer/replay/write_filter.h"
#include "importer/target/claims.h"
#include "importer/target/loader.h"
#include "text/units.h"

namespace kvorum::app::importer {
namespace {

using ParseStatus = wire::RequestParser::Status;

// Redis accepts no longer requests by default.
constexpr std::size_t kMaxReplicatedBytes = std::size_t{1} << 30;
const wire::RequestLimits kReplicatedLimits{.args = kMaxReplicatedBytes,
                                            .bulk_bytes = kMaxReplicatedBytes,
                                            .drain_bytes = kMaxReplicatedBytes,
                                            .request_bytes = kMaxReplicatedBytes};
constexpr auto kFollowerIdlePause = 10ms;
constexpr auto kReplicaPollInterval = 250ms;
constexpr std::size_t kMaxDoubts = 20;
constexpr std::size_t kMaxMovedKeys = std::size_t{1} << 20;
// The clocks of source and target may differ by this much.
constexpr std::int64_t kLateExpiryMarginMs = 2000;
constexpr const char* kResharding = "the source moves slots between its shards";

bool is_named(Arguments command, std::initializer_list<ByteView> names) {
  return std::ranges::any_of(names, [&](ByteView name) { return same_word(command[0], name); });
}

// The source sends a deletion for each key or field that expires. It is a write only if the target
// would keep what it deletes.
void count_if_kept(Target& target, Arguments command, std::uint64_t& count) {
  const auto on_reply = [&target, &count](const wire::Reply& reply) {
    const auto deadline = reply.elements.empty() ? reply.integer : reply.elements[0].integer;
    count += deadline == -1 || deadline > target.now_ms() + kLateExpiryMarginMs ? 1 : 0;
  };
  const bool of_fields = same_word(command[0], "HDEL");
  for (std::size_t i = of_fields ? 2 : 1; i < command.size(); ++i) {
    of_fields ? target.send({"HPEXPIRETIME", command[1], "FIELDS", "1", command[i]}, on_reply)
              : target.send({"PEXPIRETIME", command[i]}, on_reply);
  }
}

// A server that reports no ID is taken to have the same one.
bool is_same_stream(const Position& reported, const Position& read) {
  return reported.id.empty() || reported.id == read.id;
}

}  // namespace

Follower::Stream::Stream(Shard of, std::unique_ptr<StreamSpool> from, Replayer to)
    : shard(std::move(of)),
      spool(std::move(from)),
      replayer(std::move(to)),
      parser(kReplicatedLimits) {}

Follower::Follower(const Destination& destination, SourceCluster& source, Download download,
                   const Dataset& dataset)
    : to_(destination), source_(source), layout_(std::move(download.layout)) {
  const auto on_loss = [this](const Replayer::Loss& loss) {
    doubt(fmt::format("kvorum could not apply {}", loss.command));
  };
  for (std::size_t i = 0; i < layout_.size(); ++i) {
    auto& stream = streams_.emplace_back(layout_[i], std::move(download.spools[i]),
                                         Replayer(to_, layout_[i].slots, on_loss));
    stream.replayer.restart(dataset.parts()[i].stream_database);
  }
  if (download.is_resharding) {
    doubt(kResharding);
  }
}

void Follower::doubt(const std::string& reason) {
  if (doubts_.size() < kMaxDoubts && doubts_.insert(reason).second) {
    to_.console.print("The cutover will compare and correct all keys, because " + reason);
  }
}

std::uint64_t Follower::writes() const {
  std::uint64_t count = 0;
  for (const auto& stream : streams_) {
    count += stream.replayer.writes();
  }
  return count;
}

// The streams of two shards have no common order, so a key that moves between them is in doubt.
// Ignoring the deletion that follows its arrival leaves fewer keys to correct.
Result<void> Follower::apply_command(Stream& stream, Arguments command) {
  if (is_named(command, {"CLUSTER", "TRIMSLOTS", "SFLUSH"})) {
    doubt(kResharding);
    return {};
  }
  const auto key = [&](std::size_t i) { return key_hash(stream.replayer.database(), command[i]); };
  if (is_named(command, {"RESTORE-ASKING"}) && command.size() > 1) {
    doubt(kResharding);
    if (moved_keys_.size() == kMaxMovedKeys) {
      moved_keys_.clear();
    }
    moved_keys_[key(1)] = &stream;
  } else if (!moved_keys_.empty() && is_named(command, {"DEL"})) {
    std::vector<ByteView> kept{command[0]};
    for (std::size_t i = 1; i < command.size(); ++i) {
      const auto moved = moved_keys_.extract(key(i));
      if (moved.empty() || moved.mapped() == &stream) {
        kept.push_back(command[i]);
      }
    }
    return kept.size() > 1 ? stream.replayer.replay(kept) : Result<void>();
  } else if (may_have_other_result(command) || is_script(command)) {
    doubt(fmt::format("{} can have another result in kvorum", upper(command[0])));
  } else if (streams_.size() > 1 && is_named(command, {"FUNCTION"}) &&
             to_.info.mapping.includes_functions()) {
    doubt("each shard changes its functions separately");
  }
  return stream.replayer.replay(command);
}

// Stops at the cutover. The parser keeps what follows it.
Result<void> Follower::apply_commands(Stream& stream, ByteView bytes) {
  auto& parser = stream.parser;
  parser.feed(bytes);
  auto sent_offset = stream.applied_offset;
  const bool has_end = stream.cutover && is_same_stream(*stream.cutover, stream.read);
  Result<void> replayed;
  while (replayed && !(has_end && sent_offset >= stream.cutover->offset)) {
    const auto status = parser.next();
    if (status == ParseStatus::kNeedMore) {
      break;
    }
    replayed = status == ParseStatus::kRequest
                   ? apply_command(stream, parser.args())
                   : fail(ErrorCode::kIo, "the replication stream is malformed: {}",
                          to_string(parser.error()));
    if (replayed && !stream.replayer.in_transaction()) {
      sent_offset = stream.read.offset - parser.buffered();
      stream.has_heartbeat |= stream.heartbeat_after && sent_offset > *stream.heartbeat_after &&
                              is_named(parser.args(), {"PING"});
    }
  }
  parser.keep();
  return to_.target.drain().and_then([&] {
    stream.applied_offset = sent_offset;
    stream.spool->set_applied_offset(sent_offset);
    return replayed;
  });
}

// Replaces the keys of the shard, because some of them may no longer exist.
Result<void> Follower::reload(Stream& stream, Snapshot snapshot) {
  std::vector<Part> parts;
  parts.push_back(shard_part(std::move(snapshot), stream.shard));
  return Dataset::check(std::move(parts), to_.info.mapping, to_.console)
      .and_then([&](const Dataset& dataset) {
        stream.parser.clear();
        stream.replayer.restart(dataset.parts()[0].stream_database);
        stream.heartbeat_after.reset();
        stream.has_heartbeat = false;
        const Scope scope{to_.info.claimed,
                          streams_.size() == 1 && to_.info.mapping.includes_functions()};
        return claim_databases(to_.target, to_.info, dataset.summary().scope.databases, to_.console)
            .and_then([&] { return make_empty(to_.target, scope, stream.shard.slots); })
            .and_then([&] {
              return Loader(to_.target, to_.info, to_.console, &to_.postponed).load(dataset);
            });
      });
}

// Returns whether anything had arrived.
Result<bool> Follower::apply_next(Stream& stream) {
  auto piece = stream.spool->read();
  if (!piece) {
    return std::unexpected(piece.error());
  }
  for (const auto& event : piece->events) {
    to_.console.print(event);
  }
  if (stream.read.id.empty() || piece->snapshot) {
    stream.applied_offset = piece->end.offset - piece->bytes.size();
  }
  stream.read = piece->end;
  stream.state = piece->state;
  const auto applied = piece->snapshot ? reload(stream, std::move(*piece->snapshot))
                                       : apply_commands(stream, piece->bytes);
  stream.lag_bytes = stream.read.offset + piece->unread_bytes - stream.applied_offset;
  return applied.transform([&] { return !piece->bytes.empty() || piece->unread_bytes > 0; });
}

// A replica may lack the last writes of its primary, and notices a silent link only after a minute.
// A heartbeat that arrives after the signal shows that the link works and has delivered them.
bool Follower::is_up_to_date(Stream& stream, const ReplicationState& state) {
  if (!state.is_replica || (stream.has_heartbeat && !state.has_lost_primary)) {
    return true;
  }
  stream.has_heartbeat = false;
  if (state.has_lost_primary) {
    stream.heartbeat_after.reset();
  } else if (!stream.heartbeat_after) {
    stream.heartbeat_after = state.position.offset;
  }
  const std::string reason =
      state.has_lost_primary
          ? "The source is a replica that has lost its primary, and may lack writes. The cutover "
            "waits until it reconnects or is promoted."
          : "The source is a replica. The cutover waits for the next heartbeat of its primary.";
  if (std::exchange(stream.wait_reason, reason) != reason) {
    to_.console.print(reason);
  }
  stream.next_poll = std::chrono::steady_clock::now() + kReplicaPollInterval;
  return false;
}

// The position comes from the shard's present primary. It is asked again after a reconnection, and
// while it cannot be reached.
Result<void> Follower::approach_cutover(Stream& stream) {
  if (stream.state == StreamSpool::State::kReconnecting) {
    stream.cutover.reset();
    return {};
  }
  if (!stream.cutover) {
    if (std::chrono::steady_clock::now() < stream.next_poll) {
      return {};
    }
    const auto server = source_.locate(stream.shard);
    if (stream.state == StreamSpool::State::kEnded || (server && !*server)) {
      doubt(kResharding);
      stream.is_finished = true;
      return {};
    }
    auto state = server.and_then([](const auto& found) { return replication_state(*found); });
    if (!state) {
      to_.console.status("Finishing: " + state.error().detail);
      return state.error().code == ErrorCode::kRefused ? std::unexpected(state.error())
                                                       : Result<void>();
    }
    if (!is_up_to_date(stream, *state)) {
      return {};
    }
    stream.cutover = std::move(state->position);
  }
  if (is_same_stream(*stream.cutover, stream.read)) {
    stream.is_finished = stream.applied_offset >= stream.cutover->offset;
  } else {
    stream.spool->reconnect();
    stream.cutover.reset();
  }
  return {};
}

// A shard that has joined is not followed. The repair copies its keys.
void Follower::check_layout() {
  if (const auto layout = source_.read_layout(); !layout) {
    doubt(layout.error().detail);
  } else if (!has_same_slots(layout_, *layout)) {
    doubt(kResharding);
  }
}

Result<void> Follower::check_history() {
  for (const auto& stream : streams_) {
    auto checked = source_.locate(stream.shard).and_then([&stream](const auto& server) {
      return server && stream.cutover ? importer::check_history(*server, *stream.cutover)
                                      : Result<void>();
    });
    if (!checked) {
      return checked;
    }
  }
  return {};
}

void Follower::show_status(bool is_finishing) {
  std::uint64_t lag = 0;
  bool is_connected = true;
  for (const auto& stream : streams_) {
    lag += stream.lag_bytes;
    is_connected = is_connected && stream.state != StreamSpool::State::kReconnecting;
  }
  to_.console.status(fmt::format("{}: {} applied, lag {}", is_finishing ? "Finishing" : "Following",
                                 counted(writes(), "write"),
                                 !is_connected ? "unknown while reconnecting"
                                 : lag == 0    ? "0"
                                               : size_text(lag)));
}

Result<void> Follower::follow() {
  while (!std::ranges::all_of(streams_, &Stream::is_finished)) {
    const bool is_finishing = to_.console.is_cutover_requested();
    bool is_busy = false;
    for (auto& stream : streams_) {
      if (stream.is_finished) {
        continue;
      }
      auto applied = apply_next(stream).and_then([&](bool has_read) {
        is_busy = is_busy || has_read;
        return is_finishing ? approach_cutover(stream) : Result<void>();
      });
      if (!applied) {
        return applied;
      }
    }
    show_status(is_finishing);
    if (auto running = to_.console.check_interrupted(); !running) {
      return running;
    }
    if (!is_busy) {
      std::this_thread::sleep_for(kFollowerIdlePause);
    }
  }
  check_layout();
  return {};
}

// The operator may have stopped the source by now. Then only what has arrived is counted.
Result<void> Follower::count_late_writes(Stream& stream, std::uint64_t& count) {
  const auto end = source_.locate(stream.shard).and_then([](const auto& server) {
    return server ? replication_state(*server) : ReplicationState();
  });
  auto database = stream.replayer.database();
  for (bool is_last = false; !is_last;) {
    const auto piece = stream.spool->read();
    if (!piece || piece->snapshot) {
      return {};
    }
    stream.parser.feed(piece->bytes);
    while (stream.parser.next() == ParseStatus::kRequest) {
      const auto command = stream.parser.args();
      database = selected_database(command).value_or(database);
      if (effect_of(command, database, to_.info.mapping) == WriteEffect::kNone) {
        continue;
      }
      const auto mapped = to_.info.mapping.target_of(database);
      if (is_named(command, {"DEL", "UNLINK", "HDEL"}) && mapped &&
          to_.info.databases.contains(*mapped)) {
        to_.target.select(*mapped);
        count_if_kept(to_.target, command, count);
      } else if (changes_data(command)) {
        ++count;
      }
    }
    stream.parser.keep();
    if (auto running = to_.target.drain().and_then([&] { return to_.console.check_interrupted(); });
        !running) {
      return running;
    }
    const bool is_awaited = end && is_same_stream(end->position, piece->end) &&
                            piece->state == StreamSpool::State::kConnected;
    is_last = is_awaited ? piece->end.offset >= end->position.offset : piece->unread_bytes == 0;
    if (!is_last && piece->bytes.empty()) {
      std::this_thread::sleep_for(kFollowerIdlePause);
    }
  }
  return {};
}

Result<std::uint64_t> Follower::count_late_writes() {
  std::uint64_t count = 0;
  Result<void> counted_all;
  for (auto& stream : streams_) {
    if (counted_all && stream.cutover) {
      counted_all = count_late_writes(stream, count);
    }
  }
  return counted_all.transform([&count] { return count; });
}

}  // namespace kvorum::app::importer
