#include "sim/drills/disk_drill.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <string>

#include "model/keyspaces/partitions.h"

namespace kvorum::sim {
namespace {

class DiskDrill {
 public:
  explicit DiskDrill(Caller& caller) : caller_(caller), cluster_(caller.cluster()) {}

  void run() {
    if (!prepare()) {
      return;
    }
    const auto subscriber = caller_.open(victim_, [](const wire::Reply&) {});
    caller_.send(subscriber, {"SUBSCRIBE", "drill"}, 1s, [](const wire::Reply&) {});
    caller_.run_for(500ms);
    server().stall_disk(true);
    write_for(7s);
    check_publish();
    caller_.close(subscriber);
    check_alarm();
    check_leaderless("drill-lww");
    check_leaderless("drill-merge");
    server().stall_disk(false);
    check_return();
    check_large_writes();
  }

 private:
  static constexpr const char* kOrdered = "drill";
  static constexpr std::size_t kValueBytes = 8192;
  static constexpr int kKeys = 90;
  static constexpr Duration kAtOnce = 100ms;

  Server& server() { return *cluster_.servers().at(victim_); }

  void expect(bool holds, const char* rule, const std::string& seen = {}) {
    if (!holds && cluster_.failure() == Failure::kNone) {
      cluster_.fail(Failure::kLiveness, rule,
                    fmt::format("the disk of node {} stalled. {}", victim_.value(), seen));
    }
  }

  bool prepare() {
    const Target first{NodeId(1)};
    caller_.await(first, {"KV.KEYSPACE", "CREATE", kOrdered, "ordered", "partitions=8"});
    caller_.await(first,
                  {"KV.KEYSPACE", "CREATE", "drill-lww", "leaderless", "n=3", "partitions=4"});
    caller_.await(first, {"KV.KEYSPACE", "CREATE", "drill-merge", "leaderless", "n=3",
                          "partitions=4", "conflict=merge"});
    caller_.run_for(8s);
    const auto table = cluster_.table();
    if (const auto* keyspace = table.find(ByteView(kOrdered))) {
      ordered_ = *keyspace;
      victim_ = cluster_.leader(ordered_.partition_of(slot_of("k"))).value_or(NodeId());
    }
    other_ = NodeId(victim_ == NodeId(1) ? 2 : 1);
    expect(victim_ != NodeId(), "the drill has a leader");
    return victim_ != NodeId();
  }

  bool leads() const {
    const auto ids = partitions_of(ordered_);
    return std::any_of(ids.begin(), ids.end(),
                       [this](PartitionId id) { return cluster_.leader(id) == victim_; });
  }

  void write_for(Duration time) {
    const auto limit =
        (static_cast<std::size_t>(cluster_.options().unwritten_kb) << 10) + 4 * kValueBytes;
    for (const auto end = cluster_.now() + time;
         cluster_.now() < end && cluster_.failure() == Failure::kNone;) {
      const auto began = cluster_.now();
      const auto key = std::to_string(++writes_);  // the node leads some, and follows others
      const auto reply =
          caller_.insist({other_, kOrdered}, {"SET", key, std::string(kValueBytes, 'v')});
      expect(reply.text == "OK" && cluster_.now() - began < 3s, "writes continue", reply.text);
      const auto bytes = server().unwritten_log_bytes();
      expect(bytes <= limit, "unwritten entries are limited", fmt::format("{} bytes wait", bytes));
      caller_.run_for(20ms);
    }
  }

  void check_publish() {
    const auto began = cluster_.now();
    caller_.await_last(other_, {{"SELECT", kOrdered},
                                {"MULTI"},
                                {"SET", "k", "v"},
                                {"PUBLISH", "drill", "logged"},
                                {"EXEC"}});
    // In the same pipeline, this message would join the log too.
    caller_.await({other_}, {"PUBLISH", "drill", "direct"});
    expect(cluster_.now() - began < kAtOnce, "PUBLISH waits for no disk");
  }

  void check_alarm() {
    const auto state = caller_.await({victim_}, {"KV.READY"}).text;
    expect(state.find("writes:disk-stalled") != std::string::npos, "a stall is reported", state);
    expect(!leads(), "a stalled node hands over");
    for (const auto* keyspace : {kOrdered, "drill-lww", "drill-merge"}) {
      const auto reply = caller_.await({victim_, keyspace}, {"SET", "k", "v"}).text;
      expect(reply.starts_with("BUSY the disk"), "a stalled node refuses writes", reply);
    }
  }

  void check_leaderless(const char* keyspace) {
    for (int number = 0; number < kKeys; ++number) {
      const auto key = fmt::format("key{}", number);
      const NodeId writer((victim_.value() + static_cast<std::uint32_t>(number % 3)) % 4 + 1);
      const auto written =
          caller_.await({writer, keyspace}, {"KV.AT", "quorum", "SET", key, "new"}).text;
      expect(written == "OK", "writes avoid a stalled replica", written);
      const auto read = caller_.await({victim_, keyspace}, {"KV.AT", "quorum", "GET", key}).text;
      expect(read == "new", "quorum reads wait for no faulty disk", read);
    }
  }

  void check_return() {
    const auto has_returned = [this] { return leads(); };
    expect(!caller_.run_until(28s, has_returned), "leaders wait after a stall");
    expect(caller_.run_until(20s, has_returned), "leaders return after a stall");
    const auto state = caller_.await({victim_}, {"KV.READY"}).text;
    expect(state == "reads:ready writes:ready", "the alarm ends", state);
  }

  // Every node starts one while the disk of a follower pauses.
  void check_large_writes() {
    const auto window = static_cast<std::size_t>(cluster_.options().write_window_kb) << 10;
    if (window == 0) {
      return;
    }
    const auto leader = cluster_.leader(ordered_.partition_of(slot_of("k")));
    victim_ = NodeId(leader == NodeId(1) ? 2 : 1);
    server().stall_disk(true);
    const auto written = std::make_shared<std::size_t>();
    for (const auto& [node, unused] : cluster_.servers()) {
      const auto client = caller_.open(node, [](const wire::Reply&) {});
      caller_.send(client, {"SELECT", kOrdered}, 5s, [](const wire::Reply&) {});
      caller_.send(client, {"SET", "k", std::string(window / 4 * 3, 'v')}, 5s,
                   [written](const wire::Reply& reply) { *written += reply.text == "OK" ? 1 : 0; });
    }
    caller_.run_for(800ms);
    const auto bytes = server().unwritten_log_bytes();
    expect(bytes <= window, "large writes wait for memory", fmt::format("{} bytes wait", bytes));
    server().stall_disk(false);
    expect(caller_.run_until(3s, [&] { return *written == cluster_.servers().size(); }),
           "large writes resume");
  }

  Caller& caller_;
  Cluster& cluster_;
  Keyspace ordered_;
  NodeId victim_;
  NodeId other_;
  int writes_ = 0;
};

}  // namespace

void run_disk_drill(Caller& caller) { DiskDrill(caller).run(); }

}  // namespace kvorum::sim
