#include "sim/timed_transfer.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "kv/machine.h"
#include "sim/chance.h"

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
  void move();
  void backup();

 private:
  using Kind = TimedOperation::Kind;

  NodeId leader() const { return cluster_.leader(partition_).value_or(NodeId(1)); }
  NodeId farthest_from_leader(bool votes) const;
  void fill();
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
};

// Prefers the nodes that vote in the partition, or those that do not.
NodeId TimedTransfer::farthest_from_leader(bool votes) const {
  return std::ranges::max(cluster_.nodes_in_service(), {}, [&](NodeId node) {
    return std::tuple(node != leader(), cluster_.votes(node, partition_) == votes,
                      round_trip(options_, node, leader()));
  });
}

void TimedTransfer::fill() {
  auto random = chance_of(options_.seed, "bulk values");
  for (std::int64_t key = 0; key * kBulkValueKb < options_.transfer_kb;) {
    Caller::Args args{"MSET"};
    for (const auto end = key + kBulkValuesPerWrite; key < end; ++key) {
      args.push_back(fmt::format("bulk{}", key));
      args.emplace_back(kBulkValueKb << 10, static_cast<char>('a' + random.below(26)));
    }
    caller_.insist({leader(), keyspace_}, args);
    caller_.insist({leader(), keyspace_}, {"SAVE"});  // the log is truncated only at checkpoints
  }
}

// False if there are too few nodes or zones.
bool TimedTransfer::place(std::size_t replicas) {
  const Caller::Args args{"KV.KEYSPACE", "ALTER", keyspace_, fmt::format("replicas={}", replicas)};
  return replicas <= founders_of(options_) && !caller_.await({leader()}, args).is_error();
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
  fill();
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
  std::optional<std::string> error;
  caller_.run_until(operation.extra_time + kTransferTimeout, [&] {
    caller_.send_all(conn, reads, kTransferTimeout, ignore);
    caller_.run_for(kBulkReadPause);
    error = outcome();
    return error.has_value();
  });
  check_.finish(std::move(operation), error.value_or("no end"));
  cluster_.network().calm();
  caller_.close(conn);
}

void TimedTransfer::snapshot() {
  const auto receiver = farthest_from_leader(true);
  const auto applied = [this](NodeId node) {
    const auto& server = *cluster_.servers().at(node);
    return server.running() ? server.node().machine(partition_)->applied() : Index();
  };
  cluster_.kill(receiver);
  fill();
  const auto target = applied(leader());
  cluster_.start(receiver);
  measure(Kind::kSnapshot, receiver, [&] {
    return applied(receiver) >= target ? std::optional(std::string()) : std::nullopt;
  });
}

void TimedTransfer::move() {
  if (place_and_fill() && place(kMinPlacedReplicas + 1)) {
    measure(Kind::kMove, leader(), [this] {
      return has_replicas(kMinPlacedReplicas + 1) ? std::optional(std::string()) : std::nullopt;
    });
  }
}

// Through a node without a replica, so that the data crosses a link.
void TimedTransfer::backup() {
  place_and_fill();
  const auto receiver = farthest_from_leader(false);
  const auto conn = caller_.open(receiver);
  std::optional<std::string> outcome;
  Caller::Done on_piece = [&](const wire::Reply& reply) {
    if (reply.is_error() || reply.is_nil()) {
      outcome = reply.text;
    } else {
      caller_.send(conn, {"KV.BACKUP", "NEXT"}, kTransferTimeout, on_piece);
    }
  };
  caller_.send(conn, {"KV.BACKUP", "START"}, kTransferTimeout, on_piece);
  measure(Kind::kBackup, receiver, [&outcome] { return outcome; });
  caller_.close(conn);
}

}  // namespace

void time_transfer(Caller& caller, ProgressCheck& check, const std::string& keyspace) {
  TimedTransfer transfer(caller, check, keyspace);
  switch (static_cast<Transfer>(check.options().transfer)) {
    case Transfer::kSnapshot:
      return transfer.snapshot();
    case Transfer::kMove:
      return transfer.move();
    case Transfer::kBackup:
      return transfer.backup();
    case Transfer::kNone:
      return;
  }
}

}  // namespace kvorum::sim
