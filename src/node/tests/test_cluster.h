// For tests: nodes in one thread over memory stores, with a network and a clock that the test
// controls.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/prng.h"
#include "node/base/cluster/identity.h"
#include "node/base/session/test_connections.h"
#include "node/node.h"

namespace kvorum::node {

struct TestNode {
  NodeId id;
  std::unique_ptr<store::Store> store;
  std::unique_ptr<Disk> disk;
  std::unique_ptr<TextConnections> connections;
  std::unique_ptr<Node> node;  // null: down
  std::vector<DiskJob> jobs;   // handed out and not run
  bool disk_held = false;
  bool stalled = false;  // receives messages, but gets no turn
  std::unique_ptr<Disk> fetcher;
  std::vector<DiskJob> fetches;  // handed out and not run
  bool fetches_held = false;
  std::vector<DiskJob> ingests;
  bool ingests_held = false;
  Output out;
  std::string notes;      // its log, since it was made
  bool may_stop = false;  // by itself, which then counts as a crash
  Incarnation incarnation;
  std::int64_t clock_ms = 0;  // how far its wall clock is ahead
};

struct TestPacket {
  NodeId from;
  NodeId to;
  std::variant<Output::PeerMessage, Forward, dynamo::Message, Query, Answer> body;
};

// Lets a benchmark supply the protocols, and attribute work to nodes (bench/request_path.cc).
class TestHost {
 public:
  virtual ~TestHost() = default;

  // Replaces TestNode::connections, so replies(), ask() and leader() do not work.
  virtual Connections& connections(NodeId node) = 0;
  // Called before the packet is delivered.
  virtual void transmit(TestPacket& packet) = 0;
  // The node's event loop runs until the next call. NodeId(): none does.
  virtual void switch_to(NodeId node) = 0;
};

class TestCluster {
 public:
  explicit TestCluster(std::size_t nodes, std::uint64_t seed = 1,
                       std::function<void(Options&)> tune = {}, TestHost* host = nullptr);

  TestNode& node(std::uint32_t id) { return nodes_.at(NodeId(id)); }
  Now now() const { return now_; }
  Now now(const TestNode& node) const { return {now_.mono, now_.wall + node.clock_ms}; }

  void start(std::uint32_t id, bool init = true);
  void admit(std::uint32_t id, const MemberList& list);  // starts a node that KV.MEMBERS has added
  void crash(std::uint32_t id);                          // loses what its disk had not run
  void wipe(std::uint32_t id);                           // crash, and the store is empty
  void cut(std::uint32_t a, std::uint32_t b);
  void isolate(std::uint32_t id);
  void heal();
  PeerHello hello(NodeId id) const;
  void drop_chance(std::uint64_t percent) { drop_percent_ = percent; }

  // A new connection to the node.
  ConnId connect(std::uint32_t id, Door door = Door::kLogin, ByteView address = "test");
  void send(std::uint32_t id, ConnId conn, const std::vector<std::string>& args);
  // Replies so far on that connection.
  const std::vector<std::string>& replies(std::uint32_t id, ConnId conn) {
    return node(id).connections->replies[conn];
  }
  // One request on a connection of its own, answered (or, after 20 s of simulated time, "no
  // reply").
  std::string ask(std::uint32_t id, const std::string& line);

  std::set<std::uint32_t> old_programs;           // these greet as the last release does
  std::set<std::pair<NodeId, PartitionId>> deaf;  // these replicas receive no Raft messages
  // By sender and receiver. A message arrives in the first iteration after its delay.
  std::map<std::pair<NodeId, NodeId>, Duration> delays;

  // A query for which it returns true is not delivered.
  std::function<bool(const Query&)> intercept;

  bool clock_stopped = false;  // then run_until() has no time limit

  std::uint64_t turns() const { return turns_; }
  // Turns until the condition holds; false after `limit` of simulated time.
  bool run_until(const std::function<bool()>& condition, Duration limit = 20s);
  void run_for(Duration duration);
  // Waits until some node leads partition 1 and all running nodes know it; its id.
  std::uint32_t wait_leader();
  std::uint32_t leader();  // 0: none that a majority follows

 private:
  void turn();
  void deliver();
  bool connected(NodeId a, NodeId b) const;
  void link(NodeId a, NodeId b);
  bool run_disk(TestNode& node);
  bool run_jobs(TestNode& node, Disk& disk, std::vector<DiskJob>& jobs, bool held);
  void switch_to(NodeId node);
  std::deque<TestPacket> take_due_packets();

  std::vector<NodeId> founders_;
  std::map<NodeId, TestNode> nodes_;
  std::map<NodeId, std::uint64_t> next_conn_;
  std::set<std::pair<NodeId, NodeId>> cut_;
  std::deque<TestPacket> packets_;
  std::multimap<Instant, TestPacket> delayed_;
  Now now_{Instant(1s), WallMs(1'000'000)};
  Prng prng_;
  std::uint64_t drop_percent_ = 0;
  std::uint64_t turns_ = 0;
  std::function<void(Options&)> tune_;
  TestHost* host_;
};

// "SET k v" to {"SET", "k", "v"}.
std::vector<std::string> words(const std::string& line);
// The value of `name:` in a KV.STATUS text's first line.
std::string status_word(const std::string& status, const std::string& name);

}  // namespace kvorum::node
