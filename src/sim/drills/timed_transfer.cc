#include "sim/drills/timed_transfer.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "dynamo/core.h"
#include "kv/machine/machine.h"
#include "model/cluster/meta.h"
#include "model/keyspaces/partitions.h"
#include "node/control/members/member_plan.h"
#include "node/features/backup/format.h"
#include "raft/raft.h"
#include "sim/engine/chance.h"

namespace kvorum::sim {
namespace {

constexpr std::int64_t kBulkValueKb = 8;
constexpr std::int64_t kBulkValuesPerWrite = 16;
constexpr Duration kTransferTimeout = 60s;
constexpr Duration kBulkReadPause = 50ms;
constexpr std::size_t kBulkReads = 25;  // after each pause; enough to count as load

// A transfer may take these round trips, the time until nodes report to each other, and the time
// of its bytes at half the bandwidth or at kRequiredKbPerSecond, whichever is slower.
constexpr int kTransferRoundTrips = 12;
constexpr Duration kTransferReportTime = 1s;
constexpr std::int64_t kRequiredKbPerSecond = 8 << 10;

constexpr Duration kRoundTripMeasuringTime = 3s;
// A transfer adds at most this to the requests of other databases, and to the wait of any packet.
constexpr Duration kMaxDisturbance = 250ms;
constexpr const char* kNeighbourKeyspace = "neighbour";
constexpr std::uint64_t kMaxQueuedSnapshotBytes = 1 << 20;
// Every iteration of an overloaded leader takes 4 ms or more. Its snapshot must then be slower.
constexpr std::int64_t kOverloadFactor = 800;
constexpr std::int64_t kOverloadedKbPerSecond = 3 << 10;
constexpr std::int64_t kLongValueKb = 256;
// Unless a leader changes, a backup's first attempt at a cut must succeed.
constexpr int kCutRoundTrips = 4;
constexpr Duration kCutWorkTime = 400ms;

// The keys of fill() that a backup has in the keyspace.
std::int64_t count_bulk_keys(ByteView file, const Keyspace& keyspace) {
  node::BackupDecoder decoder;
  decoder.feed(file);
  std::int64_t keys = 0;
  for (auto frame = decoder.next(); frame && *frame; frame = decoder.next()) {
    if (const auto* records = std::get_if<node::BackupRecords>(&**frame);
        records != nullptr && keyspace.has(records->partition)) {
      keys += static_cast<std::int64_t>(records->keys);
    }
  }
  return keys;
}

class TimedTransfer {
 public:
  TimedTransfer(Caller& caller, ProgressCheck& check, std::string keyspace)
      : caller_(caller),
        cluster_(caller.cluster()),
        options_(cluster_.options()),
        check_(check),
        keyspace_(std::move(keyspace)),
        partition_(cluster_.partition_of(keyspace_, "")) {}

  // A follower catches up by a snapshot, or from the log.
  void measure_follower(TimedOperation::Kind kind);
  void move();
  void backup();
  void leaderless_backup();
  void values();
  void leaderless_move();
  void long_write();
  void overloaded_snapshot();

 private:
  using Kind = TimedOperation::Kind;

  NodeId leader() const { return cluster_.leader(partition_).value_or(NodeId(1)); }
  std::vector<std::optional<NodeId>> all_leaders() const;
  NodeId farthest_from_leader(bool votes) const;
  void fill(const std::string& keyspace);
  void measure_round_trips();
  Index applied(NodeId node) const;
  std::optional<NodeId> restart_behind();
  void create_neighbour();
  void write_to_neighbour(NodeId node);
  std::string disturbance(Kind kind, NodeId node, Term term_before);
  // What the window allows for resent segments.
  Duration resend_time() const {
    return options_.retransmit_ppm > 0 ? 2 * check_.longest_round_trip() : Duration();
  }
  Term term() const;
  void fill_leaderless(const Caller::Args& options);
  void download(const std::string& filled);
  bool place(std::size_t replicas);
  bool place_and_fill();
  bool has_replicas(std::size_t count) const;
  // `outcome` returns nothing while the transfer runs, and then its error or an empty string.
  void measure(Kind kind, NodeId node, const std::function<std::optional<std::string>()>& outcome);

  Caller& caller_;
  Cluster& cluster_;
  const Options& options_;
  ProgressCheck& check_;
  std::string keyspace_;
  PartitionId partition_;
  std::int64_t keys_ = 0;
  bool is_neighbour_served_ = false;
  bool is_writing_to_neighbour_ = false;
};

std::vector<std::optional<NodeId>> TimedTransfer::all_leaders() const {
  std::vector leaders{cluster_.leader(kMetaPartition)};
  for (const auto& keyspace : cluster_.table().keyspaces) {
    for (const auto id : partitions_of(keyspace)) {
      leaders.push_back(keyspace.leaderless() ? std::nullopt : cluster_.leader(id));
    }
  }
  return leaders;
}

// Prefers the nodes that vote in the partition, or those that do not.
NodeId TimedTransfer::farthest_from_leader(bool votes) const {
  return std::ranges::max(cluster_.nodes_in_service(), {}, [&](NodeId node) {
    return std::tuple(node != leader(), cluster_.votes(node, partition_) == votes,
                      round_trip(options_, node, leader()));
  });
}

void TimedTransfer::fill(const std::string& keyspace) {
  auto random = chance_of(options_.seed, "bulk values");
  for (std::int64_t key = 0; key * kBulkValueKb < options_.transfer_kb;) {
    Caller::Args args{"MSET"};
    for (const auto end = key + kBulkValuesPerWrite; key < end; ++key) {
      args.push_back(fmt::format("bulk{}", key));
      args.emplace_back(kBulkValueKb << 10, static_cast<char>('a' + random.below(26)));
    }
    caller_.insist({leader(), keyspace}, args);
    keys_ = key;
    caller_.insist({leader(), keyspace_}, {"SAVE"});  // the log is truncated only at checkpoints
  }
}

// Real nodes have known their distances long before a transfer.
void TimedTransfer::measure_round_trips() {
  cluster_.network().resume();
  caller_.run_for(kRoundTripMeasuringTime);
  cluster_.network().calm();
}

// False if there are too few nodes or zones.
bool TimedTransfer::place(std::size_t replicas) {
  const Caller::Args args{"KV.KEYSPACE", "ALTER", keyspace_, fmt::format("replicas={}", replicas)};
  return replicas <= founders_of(options_) && !caller_.await_last(leader(), {args}).is_error();
}

bool TimedTransfer::has_replicas(std::size_t count) const {
  const auto* placement = cluster_.placement(partition_);
  return placement != nullptr && !placement->is_moving() && !placement->replicas.empty() &&
         placement->replicas.front().size() == count;
}

bool TimedTransfer::place_and_fill() {
  const bool is_placed = place(kMinPlacedReplicas) && caller_.run_until(kTransferTimeout, [this] {
    return has_replicas(kMinPlacedReplicas);
  });
  fill(keyspace_);
  measure_round_trips();
  return is_placed;
}

// It has the same leader, so its log crosses the same links.
void TimedTransfer::create_neighbour() {
  caller_.insist({leader()}, create_command(kNeighbourKeyspace));
  caller_.run_for(kTransferReportTime);
  for (const auto& keyspace : {keyspace_, std::string(kNeighbourKeyspace)}) {
    caller_.insist({leader(), keyspace}, {"KV.LEAD"});  // no balancer moves it then
  }
}

// One write at a time. The first only shows that a restarted node is back.
void TimedTransfer::write_to_neighbour(NodeId node) {
  const auto* const neighbour = cluster_.table().find(ByteView(kNeighbourKeyspace));
  if (neighbour == nullptr || std::exchange(is_writing_to_neighbour_, true)) {
    return;
  }
  auto write = check_.begin(Kind::kWrite, node, *neighbour, "key");
  write.round_trips = 2;
  write.extra_time = kMaxDisturbance;
  caller_.call(
      {node, kNeighbourKeyspace}, {"SET", "key", "value"},
      [this, write](const wire::Reply& reply) {
        is_writing_to_neighbour_ = false;
        if (is_neighbour_served_) {
          check_.finish(write, reply.is_error() ? reply.text : "");
        }
        is_neighbour_served_ = is_neighbour_served_ || !reply.is_error();
      },
      kTransferTimeout);
}

Term TimedTransfer::term() const {
  Term highest;
  for (const auto& [id, server] : cluster_.servers()) {
    const auto* const group = server->running() ? server->node().group(partition_) : nullptr;
    highest = std::max(highest, group != nullptr ? group->term() : Term());
  }
  return highest;
}

// Since the last call; empty: none.
std::string TimedTransfer::disturbance(Kind kind, NodeId node, Term term_before) {
  std::string error;
  for (const auto from : cluster_.nodes_in_service()) {
    if (from == node) {
      continue;
    }
    auto& link = cluster_.network().slow_link(from, node);
    if (const auto wait = link.take_longest_wait(); wait > kMaxDisturbance + resend_time()) {
      error = fmt::format("a packet waited {} ms for its link", wait / 1ms);
    }
    if (const auto queued = link.take_most_bulk();
        kind == Kind::kSnapshot && queued > kMaxQueuedSnapshotBytes) {
      error = fmt::format("{} bytes waited for a link", queued);
    }
  }
  const bool keeps_leaders = kind != Kind::kMove && kind != Kind::kBackup;
  return keeps_leaders && term() > term_before ? "an election" : error;
}

void TimedTransfer::measure(Kind kind, NodeId node,
                            const std::function<std::optional<std::string>()>& outcome) {
  auto operation = check_.begin(kind, node, *cluster_.table().find(ByteView(keyspace_)), "");
  const auto rate = options_.bandwidth_kb == 0 ? kRequiredKbPerSecond
                                               : std::clamp<std::int64_t>(options_.bandwidth_kb / 2,
                                                                          1, kRequiredKbPerSecond);
  operation.round_trips = kTransferRoundTrips;
  operation.extra_time = kTransferReportTime + Duration(1s) * options_.transfer_kb / rate;
  const auto conn = caller_.open(leader());
  const auto ignore = [](const wire::Reply&) {};
  const std::vector<Caller::Args> reads(kBulkReads, {"KV.AT", "prefix", "GET", "absent"});
  caller_.send(conn, {"SELECT", keyspace_}, kTransferTimeout, ignore);
  cluster_.network().resume();
  const auto term_before = term();
  disturbance(kind, node, term_before);
  std::optional<std::string> error;
  caller_.run_until(operation.extra_time + kTransferTimeout, [&] {
    if (kind != Kind::kCatchUp) {  // an idle leader sends its longest appends
      caller_.send_all(conn, reads, kTransferTimeout, ignore);
    }
    write_to_neighbour(node);
    caller_.run_for(kBulkReadPause);
    error = outcome();
    return error.has_value();
  });
  if (auto disturbed = disturbance(kind, node, term_before); !disturbed.empty()) {
    error = std::move(disturbed);
  }
  const bool has_failed = error != "" || cluster_.now() - operation.start > check_.limit(operation);
  check_.finish(std::move(operation), error.value_or("no end"));
  caller_.run_until(kTransferTimeout, [this] { return !is_writing_to_neighbour_; });
  cluster_.network().calm();
  caller_.close(conn);
  // Duplicates, and the rest of a failed transfer, must not delay what is timed next.
  if (kind == Kind::kCatchUp || has_failed) {
    caller_.run_until(kTransferTimeout, [this] {
      return !cluster_.network().has_queue() && cluster_.leader(partition_);
    });
    caller_.run_for(kTransferReportTime);
  }
}

Index TimedTransfer::applied(NodeId node) const {
  const auto& server = *cluster_.servers().at(node);
  return server.running() ? server.node().machine(partition_)->applied() : Index();
}

// Returns a follower that has just started, and has missed all the data. Returns nothing if the
// other nodes would be no majority.
std::optional<NodeId> TimedTransfer::restart_behind() {
  if (cluster_.nodes_in_service().size() < 3) {
    return std::nullopt;
  }
  create_neighbour();
  measure_round_trips();
  const auto receiver = farthest_from_leader(true);
  cluster_.kill(receiver);
  fill(keyspace_);
  cluster_.start(receiver);
  return receiver;
}

void TimedTransfer::measure_follower(Kind kind) {
  const auto restarted = restart_behind();
  if (!restarted) {
    return;
  }
  const auto receiver = *restarted;
  const auto sender = leader();
  const auto target = applied(sender);
  const auto size = (keys_ * kBulkValueKb) << 10;
  const Network& network = cluster_.network();
  const auto before = network.sent_bytes(sender, receiver);
  const auto start = cluster_.now();
  measure(kind, receiver, [&]() -> std::optional<std::string> {
    constexpr std::int64_t kOtherBytesPerSecond = 64 << 10;  // heartbeats, probes and other clients
    const auto limit = size * 6 / 5 + kOtherBytesPerSecond * (cluster_.now() - start) / 1s;
    if (const auto sent = network.sent_bytes(sender, receiver) - before; sent > limit) {
      return fmt::format("too many bytes: {} sent for {}", sent, size);
    }
    return applied(receiver) >= target ? std::optional(std::string()) : std::nullopt;
  });
}

void TimedTransfer::overloaded_snapshot() {
  const auto receiver = restart_behind();
  if (!receiver) {
    return;
  }
  auto& sender = *cluster_.servers().at(leader());
  const auto target = applied(leader());
  const auto conn = caller_.open(leader());
  const auto send_load = [&] {
    caller_.send(conn, {"PING"}, kTransferTimeout, [](const wire::Reply&) {});
    caller_.run_for(1ms);
  };
  sender.slow(kOverloadFactor);
  cluster_.kill(*receiver);  // until the leader has noticed its load
  for (auto left = kTransferReportTime; left > Duration(); left -= 1ms) {
    send_load();
  }
  cluster_.start(*receiver);
  const auto start = cluster_.now();
  auto operation =
      check_.begin(Kind::kSnapshot, *receiver, *cluster_.table().find(ByteView(keyspace_)), "");
  operation.extra_time = kTransferTimeout;
  while (applied(*receiver) < target && cluster_.now() < start + kTransferTimeout &&
         cluster_.failure() == Failure::kNone) {
    send_load();
  }
  const bool has_ended = applied(*receiver) >= target;
  sender.slow(1);
  caller_.close(conn);
  const bool is_slowed =
      cluster_.now() - start >= Duration(1s) * options_.transfer_kb / kOverloadedKbPerSecond;
  check_.finish(std::move(operation), !has_ended ? "no end" : is_slowed ? "" : "no slowdown");
}

// Through a follower, so that the value crosses its link in both directions.
void TimedTransfer::long_write() {
  create_neighbour();
  measure_round_trips();
  const auto origin = farthest_from_leader(true);
  const auto value_kb = std::min(options_.transfer_kb / 2, options_.max_value_kb);
  std::optional<std::string> outcome;
  caller_.call(
      {origin, keyspace_},
      {"SET", "long", std::string(static_cast<std::size_t>(value_kb) << 10, 'v')},
      [&](const wire::Reply& reply) { outcome = reply.is_error() ? reply.text : ""; },
      kTransferTimeout);
  measure(Kind::kValueWrite, origin, [&outcome] { return outcome; });
  caller_.run_until(kTransferTimeout, [&outcome] { return outcome.has_value(); });
}

// A node with a replica leaves, so that one without gets a copy.
void TimedTransfer::leaderless_move() {
  const auto nodes = cluster_.nodes_in_service();
  if (nodes.size() < 4) {
    return;
  }
  create_neighbour();
  fill_leaderless({"partitions=1", fmt::format("n={}", nodes.size() - 1)});
  const auto bulk = *cluster_.table().find(ByteView("bulk"));
  const auto holders = bulk.replicas(bulk.first_partition, nodes);
  const auto receiver =
      std::ranges::min(nodes, {}, [&](NodeId node) { return has_node(holders, node); });
  const auto leaving = holders.back() != leader() ? holders.back() : holders.front();
  cluster_.network().resume();
  caller_.insist({leader()}, {"KV.MEMBERS", "REMOVE", fmt::to_string(leaving.value())});
  measure(Kind::kMove, receiver, [&, id = bulk.first_partition] {
    const auto* const table = cluster_.servers().at(receiver)->node().leaderless()->table(id);
    return table != nullptr && std::cmp_greater_equal(table->rows(), keys_)
               ? std::optional(std::string())
               : std::nullopt;
  });
}

void TimedTransfer::move() {
  const bool is_placed = place_and_fill();
  cluster_.network().resume();
  if (is_placed && place(kMinPlacedReplicas + 1)) {
    measure(Kind::kMove, leader(), [this] {
      return has_replicas(kMinPlacedReplicas + 1) ? std::optional(std::string()) : std::nullopt;
    });
  }
  cluster_.network().calm();
}

// Through a node without a replica, so that the data crosses a link.
void TimedTransfer::backup() {
  place_and_fill();
  download(keyspace_);
}

void TimedTransfer::fill_leaderless(const Caller::Args& options) {
  Caller::Args create{"KV.KEYSPACE", "CREATE", "bulk", "leaderless"};
  create.insert(create.end(), options.begin(), options.end());
  caller_.insist({leader()}, create);
  caller_.run_for(kTransferReportTime);
  // Each step of a move would start the cut again.
  caller_.run_until(kTransferTimeout, [this] { return !node::is_changing(cluster_.table()); });
  fill("bulk");
  measure_round_trips();
}

void TimedTransfer::leaderless_backup() {
  fill_leaderless({"partitions=2"});
  download("bulk");
}

void TimedTransfer::download(const std::string& filled) {
  const auto receiver = farthest_from_leader(false);
  const auto conn = caller_.open(receiver);
  std::optional<std::string> outcome;
  Bytes file;
  const auto leaders = all_leaders();
  const auto cut_deadline =
      cluster_.events().now() + kCutRoundTrips * check_.longest_round_trip() + kCutWorkTime;
  Caller::Done on_piece = [&](const wire::Reply& reply) {
    if (reply.is_error()) {
      outcome = reply.text;
    } else if (file.empty() && cluster_.events().now() > cut_deadline && all_leaders() == leaders) {
      outcome = "a late cut";
    } else if (reply.is_nil()) {
      const auto keys = count_bulk_keys(file, *cluster_.table().find(ByteView(filled)));
      outcome = keys == keys_ ? "" : fmt::format("{} of {} keys", keys, keys_);
    } else {
      file += reply.text;
      caller_.send(conn, {"KV.BACKUP", "NEXT"}, kTransferTimeout, on_piece);
    }
  };
  caller_.send(conn, {"KV.BACKUP", "START"}, kTransferTimeout, on_piece);
  measure(Kind::kBackup, receiver, [&outcome] { return outcome; });
  caller_.close(conn);
}

// One pipeline writes them through a node without a replica, and another reads them.
void TimedTransfer::values() {
  if (!place_and_fill()) {
    return;
  }
  const auto origin = farthest_from_leader(false);
  const auto value_kb = std::min(kLongValueKb, options_.max_value_kb);
  const std::string value(static_cast<std::size_t>(value_kb) << 10, 'v');
  for (const auto& command : {Caller::Args{"SET", "long", value}, Caller::Args{"GET", "long"}}) {
    std::vector pipeline(static_cast<std::size_t>(options_.transfer_kb / value_kb) + 1, command);
    pipeline.front() = {"SELECT", keyspace_};
    auto missing = pipeline.size();
    std::string error;
    const auto conn = caller_.open(origin);
    caller_.send_all(conn, pipeline, kTransferTimeout, [&](const wire::Reply& reply) {
      --missing;
      error = reply.is_error() && error.empty() ? reply.text : error;
    });
    measure(command.front() == "SET" ? Kind::kValueWrite : Kind::kValueRead, origin,
            [&] { return missing == 0 ? std::optional(error) : std::nullopt; });
    caller_.close(conn);
  }
}

}  // namespace

void time_transfer(Caller& caller, ProgressCheck& check, const std::string& keyspace) {
  TimedTransfer transfer(caller, check, keyspace);
  switch (static_cast<Transfer>(check.options().transfer)) {
    case Transfer::kSnapshot:
      return transfer.measure_follower(TimedOperation::Kind::kSnapshot);
    case Transfer::kCatchUp:
      return transfer.measure_follower(TimedOperation::Kind::kCatchUp);
    case Transfer::kMove:
      return transfer.move();
    case Transfer::kBackup:
      return transfer.backup();
    case Transfer::kValue:
      return transfer.values();
    case Transfer::kLeaderlessBackup:
      return transfer.leaderless_backup();
    case Transfer::kLeaderlessMove:
      return transfer.leaderless_move();
    case Transfer::kLongWrite:
      return transfer.long_write();
    case Transfer::kOverloadedSnapshot:
      return transfer.overloaded_snapshot();
    case Transfer::kNone:
      return;
  }
}

}  // namespace kvorum::sim
