#include "app/demo/demos.h"

namespace kvorum::app {
namespace {

constexpr auto kEventually = DemoStep::Timing::kEventually;
constexpr auto kBeforeAntiEntropy = DemoStep::Timing::kBeforeAntiEntropy;

DemoStep kill_step(std::string_view narration, std::uint32_t node) {
  return {.narration = narration, .node = node, .action = DemoStep::Action::kKill};
}

DemoStep restart_step(std::string_view narration, std::uint32_t node) {
  return {.narration = narration, .node = node, .action = DemoStep::Action::kRestart};
}

DemoStep log_step(std::string_view narration, std::uint32_t node, std::string_view text) {
  return {narration, node, text, ".", kBeforeAntiEntropy, DemoStep::Action::kLog};
}

Demo sequential_demo() {
  return {
      .name = "sequential",
      .summary = "A history that is sequentially consistent, but not linearizable",
      .introduction =
          "Raft puts all writes in one order. At the level sequential, each node serves reads from "
          "its own replica, which may be behind.",
      .scenario = "sequential-not-linearizable",
      .narration = {"Client 0 writes x. The reply comes when a majority has the write.",
                    "Client 1 reads x at node 3, which has that write.",
                    "All messages to and from node 3 are held back.",
                    "Client 0 writes x again, on nodes 1 and 2. They may need to elect a leader.",
                    "Client 1 reads after that write has ended. Node 3 returns the old value."},
      .runs = {{"", "",
                "One order explains every result and keeps each client's own order: put 1, get, "
                "get, put 2. So the history is sequential. That order puts the last read before a "
                "write that had already ended, which linearizability forbids."}}};
}

Demo quorum_demo() {
  return {
      .name = "quorum",
      .summary = "Writes and reads with W = 2 and R = 2, while servers crash",
      .introduction =
          "A write waits for W replicas, and a read asks R. With W + R > N, every read reaches a "
          "replica that has the last acknowledged write.",
      .quorum = 2,
      .steps = {{"A client writes x through node 1.", 1, "put x 1", "^OK"},
                kill_step("Node 1 crashes.", 1),
                {"The client fails over to node 2. Two replicas are enough for R = 2 and W = 2.", 1,
                 "get x", "now connected to node 2[\\s\\S]*\"1\""},
                {"", 1, "put x 2", "^OK"},
                kill_step("Node 2 crashes too.", 2),
                {"The client fails over to node 3. A read that asks for one replica still works.",
                 1, "get x one", "now connected to node 3[\\s\\S]*\"2\""},
                {"One replica is no quorum, so node 3 refuses requests with R = 2 or W = 2.", 1,
                 "get x", "NOQUORUM.*r=2", kEventually},
                {"", 1, "put x 3", "NOQUORUM.*w=2"},
                restart_step("Both nodes restart.", 1),
                restart_step("", 2),
                {"There is a quorum again, and a read finds the last acknowledged write.", 1,
                 "get x", "\"2\"", kEventually}},
      .conclusion =
          "N = 3 with W = R = 2 survived one crash. After two it refused requests, and the refused "
          "write changed nothing."};
}

Demo vector_clock_demo() {
  return {
      .name = "vector-clocks",
      .summary = "Concurrent writes, their vector clocks, and the resolution of the conflict",
      .introduction =
          "Any node accepts a write. A key's vector clock says which writes a replica has seen: "
          "n2:3 stands for those of node 2 up to its number 3. A node's start takes the number 1, "
          "so its first write has 2. Of concurrent values, this cluster keeps the smaller string.",
      .nodes = 4,
      .conflict = "lexical",
      .steps = {{"Node 1 writes k, and then node 2 does. Both wait for all replicas.", 1,
                 "put k apple all", "^OK"},
                {"", 2, "put k banana all", "^OK"},
                {"The second write has seen the first, so it replaces it without a conflict.", 3,
                 "search k", R"("banana"[\s\S]*(\{n1:\d+,n2:\d+\} +equal[\s\S]*){4})"},
                {"From now on, the messages of nodes 1 and 2 are lost.", 1,
                 "KV.FAULT cut 1 * oneway", "^OK"},
                {"", 2, "KV.FAULT cut 2 * oneway", "^OK"},
                {"Both nodes accept a write, and neither hears of the other's.", 1, "put k pear",
                 "^OK"},
                {"", 2, "put k cherry", "^OK"},
                {"The network heals. Each of the two clocks has a write that the other lacks.", 3,
                 "KV.FAULT heal", "^OK"},
                {"", 3, "search k", "concurrent with 2; ahead of 3, 4\n.*concurrent with 1; ahead",
                 kBeforeAntiEntropy},
                {"A read of all replicas finds both values, and resolves the conflict.", 1,
                 "get k all", "\"cherry\""},
                log_step("", 1, "conflict  k = pear"),
                {"Every replica now has that value, and the entry-wise maximum of the clocks.", 3,
                 "search k", R"(("cherry"[\s\S]*){4}(equal[\s\S]*){4})"}},
      .conclusion =
          "The vector clocks told a later write from a concurrent one, and all replicas resolved "
          "the conflict in the same way."};
}

Demo levels_demo() {
  return {
      .name = "levels",
      .summary = "The same clients at the levels linearizable, sequential and eventual",
      .introduction =
          "Each message between nodes takes 20 ms. The keys a and b start at 0. Compare the "
          "latencies, and what a node can do during a network partition.",
      .scenario = "three-levels",
      .narration = {"Client 0 writes and reads while all links work.", "",
                    "Node 3 is partitioned. Each client writes a key, and reads the other's. If "
                    "node 3 was a leader, the first write waits for an election."},
      .runs = {{"linearizable", "",
                "Reads and writes wait for a majority. Node 3 serves neither, so no client sees a "
                "stale value.",
                3},
               {"sequential", "linearizable",
                "Writes wait for a majority, but reads are local. Node 3 acknowledges no write, "
                "and returns a stale value."},
               {"eventual", "sequential",
                "No request waits for another node. Both clients write, and both read 0, which no "
                "single order of the requests explains. The replicas converge after the "
                "partition."}}};
}

Demo read_repair_demo() {
  return {
      .name = "read-repair",
      .summary = "A stale read at the level ONE, and its repair by a read at ALL",
      .introduction =
          "A read at ONE returns what one replica has. A read at ALL compares all replicas, and "
          "sends the newest version to those that lack it.",
      .steps = {{"A client inserts x on all replicas.", 1, "insert x old all", "^OK"},
                {"From now on, messages to node 3 are lost.", 1, "KV.FAULT cut 1 3 oneway", "^OK"},
                {"", 2, "KV.FAULT cut 2 3 oneway", "^OK"},
                {"An update at QUORUM succeeds without node 3.", 1, "update x new quorum", "^OK"},
                {"A read at ONE through node 3 is stale.", 3, "get x one", "\"old\""},
                {"The network heals, but node 3 is still behind. `search` repairs nothing.", 1,
                 "KV.FAULT heal", "^OK"},
                {"", 1, "search x", "\n3 .*behind 1, 2", kBeforeAntiEntropy},
                {"A read at ALL returns the newest value, and repairs node 3.", 1, "get x all",
                 "\"new\""},
                log_step("", 1, "x = new to node 3 (read repair)"),
                {"The same read at ONE is now current.", 3, "get x one", "\"new\""},
                {"", 1, "search x", "(equal[\\s\\S]*){3}"}},
      .conclusion = "Node 3 missed a write and served a stale value, until a read repaired it."};
}

}  // namespace

std::span<const Demo> demos() {
  static const Demo kDemos[] = {sequential_demo(), quorum_demo(), vector_clock_demo(),
                                levels_demo(), read_repair_demo()};
  return kDemos;
}

}  // namespace kvorum::app
