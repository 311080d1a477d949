#include "node/tests/test_cluster.h"

#include <algorithm>
#include <sstream>

#include "base/check.h"
#include "node/base/cluster/membership.h"

namespace kvorum::node {

TestCluster::TestCluster(std::size_t nodes, std::uint64_t seed, std::function<void(Options&)> tune,
                         TestHost* host)
    : prng_(seed), tune_(std::move(tune)), host_(host) {
  for (std::uint32_t i = 1; i <= nodes; ++i) {
    auto& node = nodes_[founders_.emplace_back(i)];
    node.id = NodeId(i);
    node.store = store::open_mem();
    node.incarnation = Incarnation(prng_.next() | 1);
  }
  for (std::uint32_t i = 1; i <= nodes; ++i) {
    start(i);
  }
}

void TestCluster::admit(std::uint32_t id, const MemberList& list) {
  auto& node = nodes_[NodeId(id)];
  node.id = NodeId(id);
  node.store = store::open_mem();
  node.incarnation = Incarnation(prng_.next() | 1);
  store::Batch batch;
  batch.operations.push_back(put_members(list));
  CHECK(node.store->write({&batch}).has_value());
  start(id, false);
}

void TestCluster::start(std::uint32_t id, bool init) {
  auto& node = this->node(id);
  const auto identity = identify(*node.store, ClusterId(7), node.id, node.incarnation);
  CHECK(identity.has_value());
  node.incarnation = identity->incarnation;
  Options options;
  options.cluster = identity->cluster;
  options.self = node.id;
  options.incarnation = identity->incarnation;
  options.boot = identity->boot;
  options.may_vote = identity->may_vote;
  options.init = init;
  options.members = founders_;
  options.seed = prng_.next();
  options.request_timeout = 5s;  // the tests time their faults by it
  if (tune_) {
    tune_(options);
  }
  node.node.reset();  // it refers to the connections
  node.connections = std::make_unique<TextConnections>();
  node.disk = std::make_unique<Disk>(*node.store);
  node.fetcher = std::make_unique<Disk>(*node.store);
  node.jobs.clear();
  node.fetches.clear();
  node.ingests.clear();
  Connections& connections = host_ != nullptr ? host_->connections(node.id) : *node.connections;
  auto opened = Node::open(options, *node.store, connections, now(node));
  CHECK(opened.has_value(), "{}", opened ? "" : to_string(opened.error()));
  node.node = std::move(*opened);
  for (auto& [other, peer] : nodes_) {
    if (other != node.id && peer.node && connected(node.id, other)) {
      link(node.id, other);
      link(other, node.id);
    }
  }
}

PeerHello TestCluster::hello(NodeId id) const {
  const auto& node = nodes_.at(id);
  PeerHello hello;
  hello.cluster = ClusterId(7);
  hello.node = id;
  hello.incarnation = node.incarnation;
  hello.wall_ms = now(node).wall.value();
  node.node->greet(hello);
  if (old_programs.contains(id.value())) {
    hello.program = kOldestVersion;
    hello.version = std::min(hello.version, kOldestVersion);
  }
  return hello;
}

void TestCluster::link(NodeId a, NodeId b) {
  const auto one = hello(a);
  const auto other = hello(b);
  auto& node = nodes_.at(a);
  const auto passwords = node.node->peer_passwords();
  if (std::ranges::find_first_of(passwords, nodes_.at(b).node->peer_passwords()) ==
      passwords.end()) {
    cut_.insert({a, b});  // until heal() tries again
    return;
  }
  node.node->meet(other);
  nodes_.at(b).node->meet(one);
  if (node.node->objection(other).empty() && nodes_.at(b).node->objection(one).empty()) {
    node.node->peer_up(other, now(node));
  }
}

void TestCluster::crash(std::uint32_t id) {
  node(id).node.reset();
  node(id).jobs.clear();
  node(id).fetches.clear();
  node(id).ingests.clear();
  std::erase_if(packets_, [&](const TestPacket& packet) {
    return packet.to == NodeId(id) || packet.from == NodeId(id);
  });
  for (auto& [other, peer] : nodes_) {
    if (peer.node) {
      peer.node->peer_down(NodeId(id), now(peer));
    }
  }
}

void TestCluster::wipe(std::uint32_t id) {
  crash(id);
  node(id).store = store::open_mem();
  node(id).incarnation = Incarnation(prng_.next() | 1);
}

void TestCluster::cut(std::uint32_t a, std::uint32_t b) {
  cut_.insert({NodeId(a), NodeId(b)});
  cut_.insert({NodeId(b), NodeId(a)});
}

void TestCluster::isolate(std::uint32_t id) {
  for (const auto& [other, unused] : nodes_) {
    if (other != NodeId(id)) {
      cut(id, other.value());
    }
  }
}

void TestCluster::heal() {
  const auto was = std::exchange(cut_, {});
  for (const auto& [a, b] : was) {
    if (nodes_.at(a).node && nodes_.at(b).node) {
      link(a, b);
    }
  }
}

bool TestCluster::connected(NodeId a, NodeId b) const { return !cut_.contains({a, b}); }

ConnId TestCluster::connect(std::uint32_t id, Door door, ByteView address) {
  const ConnId conn(++next_conn_[NodeId(id)]);
  node(id).node->connect(conn, address, door, now(node(id)));
  return conn;
}

void TestCluster::send(std::uint32_t id, ConnId conn, const std::vector<std::string>& args) {
  const std::vector<ByteView> views(args.begin(), args.end());
  node(id).node->request(conn, views, now(node(id)));
}

std::string TestCluster::ask(std::uint32_t id, const std::string& line) {
  const auto conn = connect(id);
  send(id, conn, words(line));
  const bool answered = run_until([&] { return !replies(id, conn).empty(); });
  auto text = answered ? replies(id, conn).front() : std::string("no reply");
  if (node(id).node) {
    node(id).node->disconnect(conn);
  }
  return text;
}

void TestCluster::switch_to(NodeId node) {
  if (host_ != nullptr) {
    host_->switch_to(node);
  }
}

bool TestCluster::run_disk(TestNode& node) {
  const bool wrote = run_jobs(node, *node.disk, node.jobs, node.disk_held);
  const bool ingested = run_jobs(node, *node.fetcher, node.ingests, node.ingests_held);
  return run_jobs(node, *node.fetcher, node.fetches, node.fetches_held) || wrote || ingested;
}

bool TestCluster::run_jobs(TestNode& node, Disk& disk, std::vector<DiskJob>& jobs, bool held) {
  if (held || jobs.empty() || !node.node) {
    return false;
  }
  std::vector<DiskDone> done;
  disk.run(std::exchange(jobs, {}), done);
  switch_to(node.id);
  for (auto& one : done) {
    node.node->step(std::move(one), now(node));
  }
  switch_to({});
  return true;
}

std::deque<TestPacket> TestCluster::take_due_packets() {
  std::deque<TestPacket> due;
  while (!delayed_.empty() && delayed_.begin()->first <= now_.mono) {
    due.push_back(std::move(delayed_.extract(delayed_.begin()).mapped()));
  }
  for (auto& packet : std::exchange(packets_, {})) {
    if (const auto delay = delays.find({packet.from, packet.to}); delay != delays.end()) {
      delayed_.emplace(now_.mono + delay->second, std::move(packet));
    } else {
      due.push_back(std::move(packet));
    }
  }
  return due;
}

void TestCluster::deliver() {
  for (auto packets = take_due_packets(); !packets.empty(); packets.pop_front()) {
    auto& packet = packets.front();
    if (!nodes_.contains(packet.to)) {
      continue;  // added, and not started yet
    }
    auto& to = nodes_.at(packet.to);
    if (!to.node || !connected(packet.from, packet.to) || prng_.chance(drop_percent_, 100)) {
      continue;
    }
    if (host_ != nullptr) {
      host_->transmit(packet);
    }
    switch_to(packet.to);
    if (const auto* forward = std::get_if<Forward>(&packet.body)) {
      to.node->step(*forward, now(to));
    } else if (auto* leaderless = std::get_if<dynamo::Message>(&packet.body)) {
      to.node->step(std::move(*leaderless), now(to));
    } else if (const auto* query = std::get_if<Query>(&packet.body)) {
      to.node->step(*query, now(to));
    } else if (auto* answer = std::get_if<Answer>(&packet.body)) {
      to.node->step(std::move(*answer), now(to));
    } else {
      const auto& message = std::get<Output::PeerMessage>(packet.body);
      if (!deaf.contains({packet.to, message.partition})) {
        to.node->step(packet.from, message.partition, message.message, now(to));
      }
    }
    packet.body = {};  // the receiver frees it
    switch_to({});
  }
}

void TestCluster::turn() {
  ++turns_;
  auto wake_at = Instant::max();
  bool busy = false;
  for (auto& [id, node] : nodes_) {
    if (!node.node || node.stalled) {
      continue;
    }
    switch_to(node.out.wake_at <= now_.mono ? id : NodeId());  // a server ticks only when it is due
    node.node->tick(now(node));
    switch_to({});
    busy = run_disk(node) || busy;
    switch_to(id);
    node.out.clear();
    node.node->drain(node.out, now(node));
    switch_to({});
    node.node->check_schedule();
    if (!node.out.fatal.empty()) {
      CHECK(node.may_stop, "{}", node.out.fatal);
      crash(id.value());
      continue;
    }
    for (const auto& line : node.out.log) {
      node.notes += line.text + '\n';
    }
    std::ranges::move(node.out.disk, std::back_inserter(node.jobs));
    std::ranges::move(node.out.fetches, std::back_inserter(node.fetches));
    std::ranges::move(node.out.checkpoints, std::back_inserter(node.ingests));
    for (auto& message : node.out.messages) {
      const auto to = message.message.to;
      packets_.push_back({id, to, std::move(message)});
    }
    for (auto& forward : node.out.forwards) {
      packets_.push_back({id, forward.to, forward});
    }
    for (auto& message : node.out.leaderless) {
      const auto to = message.to;
      packets_.push_back({id, to, std::move(message)});
    }
    for (const auto& query : node.out.queries) {
      if (!intercept || !intercept(query)) {
        packets_.push_back({id, query.to, query});
      }
    }
    for (const auto& answer : node.out.answers) {
      packets_.push_back({id, answer.to, answer});
    }
    for (auto& [other, peer] : nodes_) {
      if (node.out.greet_again && other != id && peer.node && connected(id, other)) {
        link(other, id);
      }
    }
    busy = busy || (!node.jobs.empty() && !node.disk_held) ||
           (!node.fetches.empty() && !node.fetches_held) ||
           (!node.ingests.empty() && !node.ingests_held);
    wake_at = std::min(wake_at, node.out.wake_at);
  }
  // If a delayed packet is due already, its receiver reacts in the next turn.
  wake_at = delayed_.empty() ? wake_at : std::min(wake_at, delayed_.begin()->first);
  busy = busy || !packets_.empty();
  deliver();
  if (clock_stopped) {
    return;
  }
  // Busy turns take 100 us; idle ones jump to the next timer.
  const auto step = busy ? Duration(100'000) : std::max(wake_at - now_.mono, Duration(100'000));
  const auto bounded = std::min(step, Duration(10ms));
  now_.mono += bounded;
  now_.wall = WallMs(1'000'000 + (now_.mono - Instant(1s)) / 1ms);
}

bool TestCluster::run_until(const std::function<bool()>& condition, Duration limit) {
  const auto end = now_.mono + limit;
  while (!condition()) {
    if (now_.mono >= end) {
      return false;
    }
    turn();
  }
  return true;
}

void TestCluster::run_for(Duration duration) {
  run_until([] { return false; }, duration);
}

std::uint32_t TestCluster::leader() {
  std::map<std::string, std::size_t> votes;
  for (auto& [id, node] : nodes_) {
    if (!node.node) {
      continue;
    }
    const auto conn = connect(id.value());
    send(id.value(), conn, {"KV.STATUS"});
    const auto text = replies(id.value(), conn).back();
    node.node->disconnect(conn);
    if (status_word(text, "partitions") != "0") {
      ++votes[status_word(text, "leader")];
    }
  }
  for (const auto& [word, count] : votes) {
    if (word != "0" && 2 * count > nodes_.size()) {
      return static_cast<std::uint32_t>(std::stoul(word));
    }
  }
  return 0;
}

std::uint32_t TestCluster::wait_leader() {
  const bool found = run_until([&] {
    const auto id = leader();
    return id != 0 && node(id).node != nullptr;
  });
  CHECK(found, "no leader within 20 s of simulated time");
  return leader();
}

std::vector<std::string> words(const std::string& line) {
  std::istringstream in(line);
  std::vector<std::string> out;
  for (std::string word; in >> word;) {
    out.push_back(word);
  }
  return out;
}

std::string status_word(const std::string& status, const std::string& name) {
  const auto line = status.substr(0, status.find('\n'));
  const auto at = line.find(name + ":");
  if (at == std::string::npos) {
    return "";
  }
  const auto from = at + name.size() + 1;
  return line.substr(from, line.find_first_of(" \n\"", from) - from);
}

}  // namespace kvorum::node
