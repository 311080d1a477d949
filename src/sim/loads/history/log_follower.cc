// A follower that reads the logs through random nodes, and reports how far it is, as
// `kvorum backup --follow` does. Its invariants are those of log_check.h, and these:
// - A replica that knows a report truncates no entry that the follower lacks.
// - The log diverges from the follower's only after a recovery.
// - At rest, every partition is confirmed, and has a hole only if no replica has the next entry.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "kv/machine/machine.h"
#include "model/cluster/meta.h"
#include "model/keyspaces/partitions.h"
#include "node/base/resources/kept_log.h"
#include "sim/engine/load.h"
#include "sim/loads/history/log_check.h"

namespace kvorum::sim {
namespace {

constexpr Duration kLogReadTimeout = 1s;  // shorter than the tool's, because a run is short
constexpr Duration kFollowerPause = 500ms;
constexpr Duration kLastReadsTimeout = 30s;

class LogFollower final : public Load {
 public:
  explicit LogFollower(World& world)
      : Load(world, "log follower", world.new_caller(kFirstHistoryConn)) {}

  void start() override {
    if (options_.history_ms > 0) {
      repeat(options_.history_ms * 1ms, [this] { poll(); });
    }
  }
  std::string unfinished() const override {
    return is_reading_ ? "KV.BACKUP LOG is not answered" : "";
  }
  void check() override;
  void on_start(const Server& server) override { informed_.erase(server.id()); }
  void on_iteration(const Server& server) override;
  // A reply from before a recovery cannot be compared with the log that remains after it.
  void on_majority_lost() override {
    is_recovering_ = true;
    is_reading_ = false;
    caller_.close(conn_);
    forget_report();
  }
  void on_recovered() override { is_recovering_ = false; }

 private:
  struct Followed {
    std::optional<node::LogCursor> cursor;
    std::optional<WallMs> confirmed;
  };

  void poll();
  void read();
  void on_reply(NodeId node, Instant sent, const node::LogReply& reply);
  void on_piece(const LogRead& read, const node::LogPiece& piece);
  void follow_partitions(const KeyspaceTable& table);
  void report_time();
  std::optional<WallMs> confirmed_time() const;
  bool has_next_entry(const LogRead& read) const;
  bool must_keep(NodeId node) const;
  void forget_report() {
    first_report_ = {};
    informed_.clear();
  }

  LogCheck check_{cluster_, counts_};
  std::map<PartitionId, Followed> followed_;
  std::optional<Formation> bootstrap_id_;
  NodeId node_;
  std::uint64_t conn_ = 0;
  Instant paused_until_;
  Index first_report_;         // group 0 has it up to this index; 0: there is none
  std::set<NodeId> informed_;  // the nodes that had applied it before their current iteration
  std::string obstacle_;       // to the last read
  bool is_reading_ = false;
  bool is_recovering_ = false;
  bool is_at_rest_ = false;
};

void LogFollower::poll() {
  if (is_reading_ || is_recovering_ || cluster_.now() < paused_until_) {
    return;
  }
  if (first_report_ && random_.chance(1, 20)) {
    ++counts_["follower pauses"];
    paused_until_ = cluster_.now() + draw_exponential(random_, kFollowerPause);
    return;
  }
  read();
}

void LogFollower::read() {
  if (!caller_.is_open(conn_) || random_.chance(1, 3)) {
    caller_.close(conn_);
    node_ = caller_.any_node(random_);
    conn_ = caller_.open(node_);
  }
  node::LogRequest request;
  for (const auto& [id, followed] : followed_) {
    request.after.emplace(id, followed.cursor);
  }
  is_reading_ = true;
  const auto done = [this, node = node_, sent = cluster_.now()](const wire::Reply& reply) {
    is_reading_ = false;
    if (reply.is_error()) {
      ++counts_["log reads failed"];
      obstacle_ = fmt::format("node {} answers -{}", node.value(), reply.text);
    } else if (const auto decoded = decode_message<node::LogReply>(reply.text)) {
      on_reply(node, sent, *decoded);
    } else {
      cluster_.fail(Failure::kSafety, "replies", "the reply to KV.BACKUP LOG is malformed");
    }
  };
  caller_.send(conn_, {"KV.BACKUP", "LOG", encode_message(request)},
               is_at_rest_ ? kLastReadsTimeout / 3 : kLogReadTimeout, done);
}

void LogFollower::on_reply(NodeId node, Instant sent, const node::LogReply& reply) {
  if (bootstrap_id_.value_or(reply.bootstrap_id) != reply.bootstrap_id) {
    ++counts_["log holes"];
    followed_.clear();
  }
  bootstrap_id_ = reply.bootstrap_id;
  for (const auto& [id, followed] : followed_) {
    const LogRead read{node, sent, id, followed.cursor};
    if (const auto piece = reply.pieces.find(id); piece != reply.pieces.end()) {
      on_piece(read, piece->second);
    } else {
      check_.fail(read, "replies", "returns no piece");
    }
  }
  follow_partitions(reply.keyspaces);
  if (!stopping_ && (!first_report_ || random_.chance(1, 5))) {
    report_time();
  }
}

void LogFollower::on_piece(const LogRead& read, const node::LogPiece& piece) {
  using Status = node::LogPiece::Status;
  auto& followed = followed_.at(read.partition);
  if (piece.status == Status::kOk) {
    check_.check(read, piece);
    followed.cursor = piece.last;
    followed.confirmed = piece.confirmation ? piece.confirmation->time : followed.confirmed;
    if (cluster_.placement(read.partition) != nullptr &&
        !cluster_.votes(read.node, read.partition)) {
      ++counts_["log reads without a replica"];
    }
    return;
  }
  if (piece.status == Status::kDiverged && world_.loss().at == Instant::max()) {
    return check_.fail(read, "a log diverges only in a recovery", "rejects the follower's cursor");
  }
  // The node may not have reconnected to the replica with the entry yet, so the follower retries.
  const bool is_false_hole =
      is_at_rest_ && piece.status == Status::kTruncated && has_next_entry(read);
  if (piece.status == Status::kUnavailable || is_false_hole) {
    obstacle_ = fmt::format("node {} reports {} for partition {}", read.node.value(),
                            is_false_hole ? "a hole that a replica could fill" : "no replica",
                            read.partition.value());
    return;
  }
  ++counts_["log holes"];
  followed = {};
}

bool LogFollower::has_next_entry(const LogRead& read) const {
  return read.after && std::ranges::any_of(cluster_.nodes_in_service(), [&](NodeId node) {
           const auto& server = *cluster_.servers().at(node);
           const auto log = server.store().log(read.partition);
           return server.running() && cluster_.votes(node, read.partition) && log &&
                  log->base <= read.after->index && read.after->index < log->last;
         });
}

void LogFollower::follow_partitions(const KeyspaceTable& table) {
  std::map<PartitionId, Followed> current;
  for (const auto& keyspace : table.keyspaces) {
    for (const auto id : partitions_of(keyspace)) {
      if (std::ranges::contains(cluster_.partitions(), id)) {  // the ordered ones
        current.emplace(id, followed_[id]);
      }
    }
  }
  followed_ = std::move(current);
}

std::optional<WallMs> LogFollower::confirmed_time() const {
  // An empty optional is lower than any time.
  const auto lowest = std::ranges::min_element(
      followed_, {}, [](const auto& partition) { return partition.second.confirmed; });
  return lowest != followed_.end() ? lowest->second.confirmed : std::nullopt;
}

void LogFollower::report_time() {
  if (const auto time = confirmed_time()) {
    caller_.send(conn_, {"KV.BACKUP", "CONFIRM", fmt::to_string(time->value())}, kLogReadTimeout,
                 [this](const wire::Reply& reply) {
                   if (!reply.is_error() && !first_report_) {
                     first_report_ = cluster_.watch().last_committed(kMetaPartition).first;
                   }
                 });
  }
}

// Wrong clocks, a low disk and the memory budget all limit what a node keeps.
bool LogFollower::must_keep(NodeId node) const {
  return informed_.contains(node) && has_accurate_clocks(cluster_) &&
         options_.disk_full_ms + options_.full_disks == 0 &&
         cluster_.watch().committed() <
             node::KeptLog::max_entries(bound_of(options_.memory_budget));
}

void LogFollower::on_iteration(const Server& server) {
  if (!first_report_) {
    return;
  }
  for (const auto& compaction : cluster_.watch().compactions()) {
    const auto followed = followed_.find(compaction.partition);
    if (followed == followed_.end() || !followed->second.cursor || !must_keep(server.id())) {
      continue;
    }
    ++counts_["log truncations checked"];
    if (const auto last = followed->second.cursor->index; compaction.first > last.next()) {
      cluster_.fail(Failure::kSafety, "replicas keep what a follower lacks",
                    fmt::format("node {} truncates partition {} before entry {}; the follower has "
                                "read up to {}",
                                server.id().value(), compaction.partition.value(),
                                compaction.first.value(), last.value()));
    }
  }
  if (server.node().machine(kMetaPartition)->applied() >= first_report_) {
    informed_.insert(server.id());
  }
}

void LogFollower::check() {
  if (options_.history_ms == 0) {
    return;
  }
  is_at_rest_ = true;
  obstacle_ = "more entries keep coming";
  for (auto& [id, followed] : followed_) {
    followed.confirmed.reset();
  }
  // Even without an ordered partition, one read must succeed.
  const auto failed_reads = [this] { return counts_["log reads failed"]; };
  const bool is_confirmed = caller_.run_until(kLastReadsTimeout, [&] {
    const auto failed_before = failed_reads();
    read();
    return caller_.run_until(kLastReadsTimeout, [this] { return !is_reading_; }) &&
           failed_reads() == failed_before && (followed_.empty() || confirmed_time().has_value());
  });
  if (!is_confirmed) {
    return cluster_.fail(Failure::kLiveness, "not converged",
                         "without faults, the follower gets no confirmation: " + obstacle_);
  }
  caller_.close(conn_);
  forget_report();
  caller_.insist({node_}, {"KV.BACKUP", "FORGET"});  // later drills need truncated logs
}

}  // namespace

Options draw_history_run(std::uint64_t seed) {
  Options options;
  options.seed = seed;
  Draw draw(chance_of(seed, "history run"));
  options.history_ms = draw.of({30, 200});
  options.partitions = draw.of({1, 1, 3});
  options.forwarding = draw.maybe(35, {1});
  options.spares = draw.maybe(30, {1});
  options.nodes = options.spares + (options.forwarding != 0 ? 4 : 3);
  options.member_ms = options.forwarding + options.spares > 0 ? 500 : 0;
  options.request_timeout_ms = 1'000;
  options.checkpoint_ms = draw.of({50, 500});
  options.log_keep_kb = draw.of({1, 1, 65'536});
  options.delay_mean_us = draw.of({100, 2'000});
  options.disk_mean_us = draw.of({200, 5'000});
  options.vote_again_ms = 200;
  draw_faults(draw, options);
  options.fault_for_ms = draw.of({100, 500});
  options.faults_end_ms = 5'000;
  options.disk_full_ms = draw.maybe(10, {2'000});
  if (draw.maybe(60, {1}) != 0) {  // times and retention are checked only with accurate clocks
    options.offset_ms = options.drift_ppm = options.clock_ms = 0;
  }
  options.clients = 3;
  options.operations = 400;
  options.think_us = 1'000 * options.faults_end_ms * options.clients / options.operations;
  options.read_percent = 10;
  options.weak_percent = 0;
  options.exec_percent = draw.maybe(60, {20});
  options.script_percent = draw.maybe(60, {20});
  options.value_bytes = draw.of({16, 1000});
  options.slice_us = draw.of({10, 2000});
  options.part_bytes = draw.of({64, 1 << 20});
  draw_memory(draw, options);
  options.backup_ms = draw.maybe(10, {1'500});
  options.lose_majority_ms = draw.maybe(15, {2'500});
  options.upgrade_ms = draw.maybe(20, {1'000});
  draw_offers(options);
  return options;
}

const LoadType kLogFollower = {.create = create_load<LogFollower>};

}  // namespace kvorum::sim
