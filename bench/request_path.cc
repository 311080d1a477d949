// Runs RESP requests on three nodes in one thread, for callgrind to count (bench/instructions.py).
// Nothing depends on a real clock, socket or disk, so every run executes the same instructions.
//
// Standard input has one step per line. Node 0 is the leader, and 1 and 2 are its followers.
//   send NODE CLIENT REQUESTS BYTES   that many bytes follow the line
//   wait                              until all requests are answered
//   settle                            lets simulated time pass; the clock is stopped otherwise
//   instrument                        ends the setup, which callgrind then runs faster
//   count leader|follower             starts counting that role's instructions
//   dump                              ends the count, and writes a profile
// An error reply is printed, and ends the program with kErrorReply.
#include <valgrind/callgrind.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <iostream>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/check.h"
#include "front/resp_front.h"
#include "node/base/resources/memory_plan.h"
#include "node/tests/test_cluster.h"
#include "raft/raft.h"
#include "wire/peer.h"

// jemalloc would return freed pages to the system by the real clock.
extern "C" const char* malloc_conf;
const char* malloc_conf = "dirty_decay_ms:-1,muzzy_decay_ms:-1";

namespace kvorum::node {
namespace {

constexpr std::uint32_t kNodes = 3;
constexpr std::size_t kMemoryShare = std::size_t{4} << 30;  // a server always has memory limits
constexpr Duration kSettleTime = 2s;
constexpr std::uint64_t kMaxIterations = 1000;  // of one wait
constexpr int kErrorReply = 3;

class RespConnections final : public Connections {
 public:
  struct Client {
    Bytes out;
    front::RespFront front{wire::RequestLimits(), out};
    std::uint64_t requests = 0;
  };

  Client& client(ConnId conn) { return *clients_[conn.value() - 1]; }
  std::size_t size() const { return clients_.size(); }
  void add() {
    clients_.push_back(std::make_unique<Client>());
    clients_.back()->front.writer().count_errors(errors_);
  }
  bool is_answered() const {
    return std::ranges::all_of(
        clients_, [](const auto& one) { return one->front.replies() == one->requests; });
  }
  void discard_replies() {
    for (const auto& one : clients_) {
      if (errors_.total > 0 && one->out.starts_with('-')) {
        std::cout << one->out.substr(1, one->out.find('\r') - 1) << '\n';
        std::exit(kErrorReply);
      }
      one->out.clear();
    }
    CHECK(errors_.total == 0, "a request failed in the middle of a pipeline");
  }

  ReplyWriter& reply(ConnId conn) override { return client(conn).front.writer(); }
  void set_protocol(ConnId conn, int version) override { client(conn).front.set_protocol(version); }
  void close_after_replies(ConnId) override { CHECK(false, "a node closed a connection"); }
  bool has_more_input(ConnId conn) override { return client(conn).front.has_more_input(); }
  bool has_room(ConnId) override { return true; }
  void pause(bool on) override { CHECK(!on, "a node paused its clients"); }

 private:
  ErrorCounts errors_{};
  std::vector<std::unique_ptr<Client>> clients_;  // TestCluster numbers them from 1
};

bool encode(const Output::PeerMessage& body, Bytes& out) {
  return wire::encode_message(body.partition, body.message, out);
}
bool encode(const Forward& body, Bytes& out) { return wire::encode_forward(body, out); }
bool encode(const dynamo::Message& body, Bytes& out) { return wire::encode_dynamo(body, out); }
bool encode(const Query& body, Bytes& out) { return wire::encode_query(body, out); }
bool encode(const Answer& body, Bytes& out) { return wire::encode_answer(body, out); }

template <class Body>
void assign(Body& body, wire::Frame& frame) {
  body = std::move(std::get<Body>(frame));
}
void assign(Output::PeerMessage& body, wire::Frame& frame) {
  auto& decoded = std::get<wire::PeerMessage>(frame);
  body = {decoded.partition, std::move(decoded.message)};
}

// Invariant: callgrind collects exactly while the node that runs is one of `counted_`.
class CountedCluster final : private TestHost {
 public:
  CountedCluster() {
    settle();
    for (std::uint32_t id = 1; id <= kNodes; ++id) {
      by_role_.insert(is_leader(id) ? by_role_.begin() : by_role_.end(), id);
    }
    CHECK(is_leader(by_role_.front()), "no leader was elected");
  }

  void send(std::size_t role, std::uint64_t client, std::uint64_t requests, ByteView bytes) {
    const auto id = by_role_.at(role);
    auto& clients = connections_.at(id - 1);
    while (clients.size() <= client) {
      clients.add();
      CHECK_EQ(cluster_.connect(id).value(), clients.size());
    }
    const ConnId conn(client + 1);
    clients.client(conn).requests += requests;
    front::Front& front = clients.client(conn).front;
    auto& node = *cluster_.node(id).node;
    switch_to(NodeId(id));
    front.feed(bytes);
    while (front.next() == front::Front::Status::kRequest) {
      node.request(conn, front.args(), cluster_.now());
    }
    front.keep();
    switch_to({});
  }

  void wait() {
    const auto limit = cluster_.turns() + kMaxIterations;
    cluster_.run_until([&] {
      CHECK(cluster_.turns() < limit, "a request is incomplete, or waits for a timer");
      return std::ranges::all_of(connections_, &RespConnections::is_answered);
    });
    std::ranges::for_each(connections_, &RespConnections::discard_replies);
  }

  void settle() {
    cluster_.clock_stopped = false;
    cluster_.run_for(kSettleTime);
    cluster_.clock_stopped = true;
  }

  void count(bool leader) {
    CHECK(is_leader(by_role_.front()), "the leader has changed");
    for (const auto id : by_role_) {
      counted_.at(id) = is_leader(id) == leader;
    }
  }

  void dump() {
    CHECK(!is_collecting_);
    counted_ = {};
    CALLGRIND_DUMP_STATS;
  }

 private:
  bool is_leader(std::uint32_t id) {
    const auto* group = cluster_.node(id).node->group(PartitionId(1));
    return group != nullptr && group->role() == raft::Role::kLeader;
  }

  void configure(Options& options) {
    const auto shares = divide_memory(kMemoryShare);
    options.memory_share = kMemoryShare;
    options.memory_budget = shares.budget;
    options.key_memory_limit = shares.keys;
    options.clock = [this] { return cluster_.now().mono; };
    connections(options.self).memory().set_limit(shares.clients);
  }

  Connections& connections(NodeId node) override { return connections_.at(node.value() - 1); }

  void transmit(TestPacket& packet) override {
    std::visit(
        [&](auto& body) {
          frame_.clear();
          switch_to(packet.from);
          const bool fits = encode(std::exchange(body, {}), frame_);
          switch_to(packet.to);
          parser_.feed(frame_);
          auto frame = parser_.next();
          CHECK(fits && frame.has_value() && frame->has_value());
          assign(body, **frame);
          parser_.keep();
        },
        packet.body);
  }

  void switch_to(NodeId node) override {
    if (counted_[node.value()] != is_collecting_) {
      is_collecting_ = !is_collecting_;
      CALLGRIND_TOGGLE_COLLECT;
    }
  }

  std::array<RespConnections, kNodes> connections_;
  std::vector<std::uint32_t> by_role_;      // node IDs, the leader's first
  std::array<bool, kNodes + 1> counted_{};  // by node ID
  bool is_collecting_ = false;
  Bytes frame_;
  wire::FrameParser parser_;
  TestCluster cluster_{kNodes, 1, [this](Options& options) { configure(options); }, this};
};

void run_steps(std::istream& in) {
  CountedCluster cluster;
  Bytes bytes;
  for (std::string step; in >> step;) {
    if (step == "send") {
      std::size_t role = 0;
      std::uint64_t client = 0;
      std::uint64_t requests = 0;
      std::size_t size = 0;
      in >> role >> client >> requests >> size;
      bytes.resize(size);
      in.ignore().read(bytes.data(), static_cast<std::streamsize>(size));
      CHECK(in.good(), "a send step is incomplete");
      cluster.send(role, client, requests, bytes);
    } else if (step == "wait") {
      cluster.wait();
    } else if (step == "settle") {
      cluster.settle();
    } else if (step == "instrument") {
      CALLGRIND_START_INSTRUMENTATION;
    } else if (step == "count") {
      in >> step;
      cluster.count(step == "leader");
    } else {
      CHECK(step == "dump", "unknown step {}", step);
      cluster.dump();
    }
  }
}

}  // namespace
}  // namespace kvorum::node

int main() { kvorum::node::run_steps(std::cin); }
