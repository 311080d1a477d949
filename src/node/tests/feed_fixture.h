// For tests: a cluster with change feeds, and the entries in a reply.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "node/tests/placement_fixture.h"

namespace kvorum::node {

struct FeedEntry {
  std::string id;
  std::string event;
  std::string key;
  std::string value;
};

// No string in the reply may contain a quote, and no key or value may be `event`.
inline std::vector<FeedEntry> feed_entries(const std::string& reply) {
  std::vector<std::string> strings;
  for (auto at = reply.find('"'); at != std::string::npos;) {
    const auto end = reply.find('"', at + 1);
    strings.push_back(reply.substr(at + 1, end - at - 1));
    at = reply.find('"', end + 1);
  }
  std::vector<FeedEntry> entries;
  for (std::size_t i = 1; i + 5 < strings.size(); ++i) {
    if (strings[i] == "event") {
      const bool has_value = i + 7 < strings.size() && strings[i + 6] == "value";
      entries.push_back(
          {strings[i - 1], strings[i + 1], strings[i + 3], has_value ? strings[i + 7] : ""});
    }
  }
  return entries;
}

// Such as "put a".
inline std::vector<std::string> feed_events(const std::string& reply) {
  std::vector<std::string> events;
  for (const auto& entry : feed_entries(reply)) {
    events.push_back(entry.key.empty() ? entry.event : entry.event + ' ' + entry.key);
  }
  return events;
}

inline void replay_feed(const std::string& reply, std::map<std::string, std::string>& strings) {
  for (const auto& entry : feed_entries(reply)) {
    if (entry.event == "put") {
      strings[entry.key] = entry.value;
    } else {
      strings.erase(entry.key);
    }
  }
}

class FeedFixture : public PlacementFixture {
 protected:
  // With one partition.
  void start_single(std::uint32_t count = 3, const std::function<void(Options&)>& tune = {}) {
    const auto tune_single = [tune](Options& options) {
      options.main.partitions = 1;
      if (tune) {
        tune(options);
      }
    };
    start(count, tune_single);
  }
  std::string run(const std::string& line) { return cluster->ask(any(), line); }
  void expect_ok(const std::string& line) { EXPECT_EQ(run(line), "OK") << line; }
  TestClient plain(std::uint32_t at) { return {*cluster, at, "0"}; }
  std::uint32_t follower() { return leader(1) % 3 + 1; }

  std::vector<std::string> events() { return feed_events(run("XRANGE changes - +")); }
  std::string last_id() { return feed_entries(run("XREVRANGE changes + - COUNT 1")).at(0).id; }
  // Sets the keys prefix0, prefix1 and so on, in one pipeline.
  void fill(const std::string& prefix, int count, const std::string& value_and_options = "v") {
    std::vector<std::string> lines;
    lines.reserve(static_cast<std::size_t>(count));
    for (int i = 0; i < count; ++i) {
      lines.push_back(fmt::format("SET {}{} {}", prefix, i, value_and_options));
    }
    EXPECT_THAT(plain(any()).packet(lines),
                testing::AllOf(testing::SizeIs(lines.size()), testing::Each("OK")));
  }
  // The options of SET for keys that expire together.
  std::string expiring_in(std::int64_t ms) {
    return fmt::format("v PXAT {}", cluster->now().wall.value() + ms);
  }
  TestClient blocked_in(std::uint32_t at, const std::string& line) {
    auto waiting = plain(at);
    waiting.send(line);
    cluster->run_for(200ms);
    EXPECT_EQ(waiting.count(), 1U) << waiting.last();
    return waiting;
  }
  std::string await(const TestClient& waiting) {
    return cluster->run_until([&] { return waiting.count() > 1; }) ? waiting.last() : "no reply";
  }

  const kv::Machine& machine(std::uint32_t at) {
    return *cluster->node(at).node->machine(PartitionId(1));
  }
  void expect_equal_replicas() {
    const auto agree = [this] {
      return std::ranges::all_of(holders(1), [this](std::uint32_t at) {
        const auto& first = machine(holders(1).front());
        return !first.is_locked() && !machine(at).is_locked() &&
               machine(at).applied() == first.applied() &&
               machine(at).state_digest() == first.state_digest();
      });
    };
    EXPECT_TRUE(cluster->run_until(agree));
  }
};

}  // namespace kvorum::node
