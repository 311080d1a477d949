// A healthy cluster's facts as node 1 sees them, for tests that change them.
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "health/assessment.h"
#include "health/event_log.h"

namespace kvorum::status::health_test {

inline NodeIds ids(std::initializer_list<std::uint32_t> numbers) {
  return NodeIds(numbers.begin(), numbers.end());
}

inline PartitionFacts group(const NodeIds& voters) {
  return {voters, {QuorumRule::majority_of(voters)}, voters.front()};
}

class Assessment : public testing::Test {
 protected:
  Assessment() { start(ids({1, 2, 3})); }

  void start(const NodeIds& all) {
    facts_ = {};
    facts_.self = all.front();
    for (const auto id : all) {
      auto& one = facts_.nodes.emplace_back();
      one.id = id;
      one.is_connected = one.answers = true;
      one.peers = all;
      one.summary.reads = Condition::kReady;
      one.vitals.version = "1.0";
      for (const auto peer : all) {
        if (peer != id) {
          one.summary.links.push_back({id.value(), peer.value(), true, 100});
        }
      }
    }
    facts_.metadata = group(all);
    add_keyspace("main", {group(all)});
  }
  KeyspaceFacts& add_keyspace(const char* name, std::vector<PartitionFacts> partitions) {
    auto& keyspace = facts_.keyspaces.emplace_back();
    keyspace.name = name;
    keyspace.keys = 0;
    keyspace.partitions = std::move(partitions);
    return keyspace;
  }
  NodeFacts& node(std::uint32_t id) { return facts_.nodes.at(id - 1); }
  void kill(std::uint32_t id) {
    node(id).is_connected = node(id).answers = false;
    for (auto& other : facts_.nodes) {
      std::erase(other.peers, NodeId(id));
    }
  }
  Link& link(std::uint32_t from, std::uint32_t to) {
    return *std::ranges::find(node(from).summary.links, to, &Link::to);
  }
  // Messages in this direction are lost, and the connections stay open.
  void mute(std::uint32_t from, std::uint32_t to) {
    link(to, from).rtt_usec.reset();
    std::erase(node(from).peers, NodeId(to));
    std::erase(node(to).peers, NodeId(from));
    if (const auto self = facts_.self.value(); from == self || to == self) {
      node(from == self ? to : from).answers = false;
    }
  }
  void cut(std::uint32_t a, std::uint32_t b) {
    mute(a, b);
    mute(b, a);
    link(a, b).up = link(b, a).up = false;
  }
  // The observing node receives no more reports from it.
  void lose_reports(std::uint32_t id) {
    node(id).summary = {};
    node(id).vitals = {};
  }
  Health health() const { return assess(facts_); }
  Problem worst() const { return health().problems.at(0); }
  std::string kinds() const {
    std::string text;
    for (const auto& problem : health().problems) {
      EXPECT_THAT(kProblemKinds, testing::Contains(problem.kind));
      EXPECT_NE(problem.remedy, "");
      text.append(text.empty() ? "" : " ").append(problem.kind);
    }
    return text;
  }
  // The new events, oldest first.
  std::vector<std::string> observe() {
    ++facts_.time_ms;
    log_.observe(facts_, health());
    std::vector<std::string> texts;
    for (const auto& event : log_.recent().events) {
      if (event.time_ms == facts_.time_ms) {
        texts.insert(texts.begin(), event.text);
      }
    }
    return texts;
  }

  HealthFacts facts_;
  EventLog log_;
};

}  // namespace kvorum::status::health_test
