#include "sim/drills/timed_transfer.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "kv/machine.h"
#include "model/meta.h"
#include "model/partitions.h"
#include "node/backup/format.h"
#include "node/members/member_plan.h"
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
// Other messages wait behind at most this much of a snapshot.
constexpr std::int64_t kMaxSnapshotQueueBytes = 1 << 20;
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

  void snapshot();
  void catch_up();
  void move();
  void backup();
  void leaderless_backup();
  void values();

 private:
  using Kind = TimedOperation::Kind;

  NodeId leader() const { return cluster_.leader(partition_).value_or(NodeId(1)); }
  std::vector<std::optional<NodeId>> all_leaders() const;
  NodeId farthest_from_leader(bool votes) const;
  void fill(const std::string& keyspace);
  void measure_round_trips();
  Index applied(NodeId node) const;
  std::optional<NodeId> restart_behind();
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
  cluster_.network().take_longest_queue();
  const auto elections = cluster_.watch().elections();
  std::optional<std::string> error;
  caller_.run_until(operation.extra_time + kTransferTimeout, [&] {
    if (kind != Kind::kCatchUp) {  // an idle leader sends its longest appends
      caller_.send_all(conn, reads, kTransferTimeout, ignore);
    }
    caller_.run_for(kBulkReadPause);
    error = outcome();
    return error.has_value();
  });
  if (const auto queued = cluster_.network().take_longest_queue();
      kind == Kind::kSnapshot && queued > kMaxSnapshotQueueBytes) {
    error = fmt::format("a packet waited behind {} bytes", queued);
  }
  operation.elections = cluster_.watch().elections() - elections;
  const bool has_failed = error != "" || cluster_.now() - operation.start > check_.limit(operation);
  check_.finish(std::move(operation), error.value_or("no end"));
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
  measure_round_trips();
  const auto receiver = farthest_from_leader(true);
  cluster_.kill(receiver);
  fill(keyspace_);
  cluster_.start(receiver);
  return receiver;
}

void TimedTransfer::snapshot() {
  const auto receiver = restart_behind();
  if (!receiver) {
    return;
  }
  measure(Kind::kSnapshot, *receiver, [&, target = applied(leader())] {
    return applied(*receiver) >= target ? std::optional(std::string()) : std::nullopt;
  });
}

void TimedTransfer::catch_up() {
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
  measure(Kind::kCatchUp, receiver, [&]() -> std::optional<std::string> {
    if (const auto sent = network.sent_bytes(sender, receiver) - before; sent > 2 * size) {
      return fmt::format("{}: {} sent for a log of {}", kTooManyBytes, sent, size);
    }
    return applied(receiver) >= target ? std::optional(std::string()) : std::nullopt;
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

void TimedTransfer::leaderless_backup() {
  caller_.insist({leader()}, {"KV.KEYSPACE", "CREATE", "bulk", "leaderless", "partitions=2"});
  caller_.run_for(kTransferReportTime);
  // Each step of a move would start the cut again.
  caller_.run_until(kTransferTimeout, [this] { return !node::is_changing(cluster_.table()); });
  fill("bulk");
  measure_round_trips();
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
      return transfer.snapshot();
    case Transfer::kCatchUp:
      return transfer.catch_up();
    case Transfer::kMove:
      return transfer.move();
    case Transfer::kBackup:
      return transfer.backup();
    case Transfer::kValue:
      return transfer.values();
    case Transfer::kLeaderlessBackup:
      return transfer.leaderless_backup();
    case Transfer::kNone:
      return;
  }
}

}  // namespace kvorum::sim
