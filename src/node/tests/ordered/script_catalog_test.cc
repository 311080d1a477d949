// Scripts and functions across databases and nodes.
#include <gmock/gmock.h>

#include "base/sha1.h"
#include "kv/machine/test_log.h"
#include "model/cluster/meta.h"
#include "node/replication/scripts/change.h"
#include "node/tests/test_client.h"

namespace kvorum::node::script_catalog_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::StartsWith;

constexpr const char* kNotFound = "-ERR Function not found";

std::string library(int result, const std::string& name = "lib",
                    const std::string& function = "f") {
  return fmt::format(
      "#!lua name={}\nredis.register_function{{function_name='{}', flags={{'no-writes'}}, "
      "callback=function() return {} end}}",
      name, function, result);
}

class SharedScripts : public testing::Test {
 protected:
  void start() {
    for (const std::uint32_t id : {1, 2, 3}) {
      cluster_.crash(id);
      cluster_.start(id);
    }
    cluster_.wait_leader();
    for (const std::uint32_t id : {1, 2, 3}) {
      ASSERT_TRUE(cluster_.run_until([&] {
        return status_word(cluster_.ask(id, "KV.STATUS"), "cluster-version") ==
               std::to_string(kNewestVersion);
      }));
    }
  }

  void create(const std::string& name) {
    ASSERT_EQ(cluster_.ask(1, "KV.KEYSPACE CREATE " + name + " ordered partitions=2"), "OK");
  }

  std::string ask(std::uint32_t node, const std::string& keyspace, const std::string& line,
                  const std::string& text = {}) {
    const TestClient client(cluster_, node, keyspace);
    auto args = words(line);
    if (!text.empty()) {
      args.push_back(text);
    }
    const auto before = client.count();
    cluster_.send(node, client.conn(), args);
    return cluster_.run_until([&] { return client.count() > before; }) ? client.last() : "no reply";
  }

  // Keeps a partition's messages from a node, and waits until the others have a leader.
  void deafen(std::uint32_t node, PartitionId partition) {
    cluster_.deaf.emplace(NodeId(node), partition);
    cluster_.run_for(3s);
  }

  TestCluster cluster_{3};
  const std::string id_ = sha1_hex("return(8)");
};

class CachedScripts : public SharedScripts {
 protected:
  // Whether a script that is called between 1,200 new ones is still cached, on every node.
  bool stays_cached(const std::string& call) {
    TestClient client(cluster_, 1, "main");
    client.ask("EVAL return(8) 0");
    for (int round = 0; round < 4; ++round) {
      std::vector<std::string> others;
      others.reserve(300);
      for (int i = 0; i < 300; ++i) {
        others.push_back(fmt::format("EVAL return({}) 0", 100 + round * 300 + i));
      }
      client.packet(others);
      client.ask(call);
      cluster_.crash(3);
      cluster_.start(3);
    }
    cluster_.run_for(2s);
    const auto cached = ask(1, "main", "SCRIPT EXISTS " + id_);
    EXPECT_EQ(ask(3, "main", "SCRIPT EXISTS " + id_), cached);
    EXPECT_EQ(ask(1, "main", "SCRIPT EXISTS " + sha1_hex("return(100)")), "[0]");
    return cached == "[1]";
  }
};

TEST_F(CachedScripts, OneThatEvalshaUsesIsNotEvicted) {
  start();
  EXPECT_TRUE(stays_cached("EVALSHA " + id_ + " 0"));
}

TEST_F(SharedScripts, LoadsReachAllKeyspacesAndSurviveRestarts) {
  start();
  create("other");
  EXPECT_EQ(ask(1, "main", "FUNCTION LOAD", library(7)), "\"lib\"");
  EXPECT_EQ(ask(2, "main", "SCRIPT LOAD return(8)"), '"' + id_ + '"');
  create("later");
  for (const std::uint32_t node : {1, 2, 3}) {
    for (const auto* keyspace : {"main", "other", "later"}) {
      EXPECT_THAT(
          TestClient(cluster_, node, keyspace)
              .packet({"FCALL f 1 a", "FCALL_RO f 1 b", "EVALSHA " + id_ + " 1 b",
                       "EVALSHA_RO " + id_ + " 1 a", "SCRIPT EXISTS x " + id_, "FUNCTION LIST"}),
          ElementsAre("7", "7", "8", "8", "[0 1]", HasSubstr("lib")));
    }
    start();
  }
  EXPECT_EQ(ask(2, "later", "FUNCTION LOAD", library(1)), "-ERR Library 'lib' already exists");
  EXPECT_THAT(ask(2, "later", "SCRIPT LOAD ("), StartsWith("-ERR Error compiling"));
  EXPECT_EQ(ask(3, "other", "FUNCTION DELETE lib"), "OK");
  EXPECT_EQ(ask(1, "main", "FCALL f 0"), kNotFound);
  EXPECT_EQ(ask(3, "main", "FUNCTION DELETE lib"), "-ERR Library not found");
}

TEST_F(SharedScripts, PipelinedLoadsShareTheirEntries) {
  constexpr std::size_t kBatches = 3;
  start();
  TestClient client(cluster_, 2, "0");
  std::vector<std::string> lines;
  std::vector<std::string> ids;
  for (std::size_t i = 0; i < kBatches * ScriptChange::kMaxPipelinedLoads; ++i) {
    const auto text = fmt::format("return({})", i);
    lines.push_back("SCRIPT LOAD " + text);
    ids.push_back('"' + sha1_hex(text) + '"');
  }
  const auto entries = [this] {
    const auto& node = *cluster_.node(2).node;
    return node.group(kMetaPartition)->last_index().value() +
           node.group(PartitionId(1))->last_index().value();
  };
  cluster_.run_for(2s);
  const auto before = entries();
  EXPECT_EQ(client.packet(lines), ids);
  EXPECT_GE(entries() - before, 2 * kBatches);
  EXPECT_LE(entries() - before, 4 * kBatches);
  EXPECT_EQ(ask(3, "0", "EVALSHA " + sha1_hex("return(300)") + " 0"), "300");
}

TEST_F(SharedScripts, PipelinedLoadsKeepTheirOrderAndTheirErrors) {
  start();
  TestClient client(cluster_, 2, "0");
  const auto loaded = [](const std::string& text) { return '"' + sha1_hex(text) + '"'; };
  const auto long_text = "return(9)--" + std::string(ScriptChange::kMaxPipelinedScriptBytes, '-');
  EXPECT_THAT(
      client.packet({"SCRIPT LOAD (", "SCRIPT LOAD return(7)", "SCRIPT LOAD (",
                     "SCRIPT LOAD return(8)", "EVALSHA " + id_ + " 0", "SCRIPT LOAD return(7)",
                     "SCRIPT FLUSH", "SCRIPT LOAD return(6)", "SCRIPT LOAD " + long_text,
                     "SCRIPT EXISTS " + sha1_hex("return(7)") + " " + sha1_hex("return(6)")}),
      ElementsAre(StartsWith("-"), loaded("return(7)"), StartsWith("-"), loaded("return(8)"), "8",
                  loaded("return(7)"), "OK", loaded("return(6)"), loaded(long_text), "[0 1]"));
}

TEST_F(SharedScripts, PipelinedLoadsTimeOutTogether) {
  start();
  TestClient client(cluster_, 2, "0");
  cluster_.isolate(2);
  cluster_.run_for(3s);
  EXPECT_THAT(client.packet(std::vector<std::string>(10, "SCRIPT LOAD return(8)")),
              testing::AllOf(testing::SizeIs(10), testing::Each(StartsWith("-NOLEADER"))));
  cluster_.heal();
  cluster_.run_for(5s);
  EXPECT_EQ(client.ask("SCRIPT EXISTS " + id_), "[0]");
}

TEST_F(SharedScripts, EvalCachesForAllKeyspacesUntilAFlush) {
  start();
  create("other");
  for (int round = 0; round < 2; ++round) {
    EXPECT_EQ(TestClient(cluster_, 1, "other")
                  .packet({"MULTI", "EVAL return(8) 0", "SCRIPT EXISTS " + id_, "EXEC"})
                  .back(),
              "[8 [1]]");
    EXPECT_THAT(TestClient(cluster_, 1, "main")
                    .packet({"EVALSHA_RO " + id_ + " 0", "EVALSHA " + id_ + " 0", "SCRIPT FLUSH",
                             "EVALSHA " + id_ + " 0"}),
                ElementsAre("8", "8", "OK", StartsWith("-NOSCRIPT")));
    EXPECT_EQ(ask(2, "other", "SCRIPT EXISTS " + id_), "[0]");
  }
}

TEST_F(SharedScripts, EvalIsKnownAtOtherNodesBeforeTheNextHeartbeat) {
  start();
  create("other");
  for (std::uint32_t i = 0; i < 9; ++i) {
    const auto text = fmt::format("return({})", i);
    ask(1 + i / 3, "other", "EVAL " + text + " 0");
    EXPECT_EQ(ask(1 + i % 3, "main", "EVALSHA_RO " + sha1_hex(text) + " 0"), std::to_string(i));
  }
}

TEST_F(SharedScripts, EvalshaWorksAtALeaderThatHasNotSeenTheEval) {
  start();
  create("other");
  ASSERT_TRUE(cluster_.run_until([&] { return ask(3, "other", "KV.LEAD") == "OK"; }));
  deafen(3, PartitionId(1));
  EXPECT_EQ(ask(1, "main", "EVAL return(8) 0"), "8");
  EXPECT_EQ(ask(1, "other", "EVALSHA " + id_ + " 0"), "8");
  TestClient client(cluster_, 1, "other");
  EXPECT_EQ(ask(1, "main", "EVAL return(7) 0"), "7");
  EXPECT_THAT(
      client.packet({"KV.ONCE OPEN 5", "KV.ONCE 5 1 EVALSHA " + sha1_hex("return(7)") + " 0"}),
      ElementsAre("5", "7"));
}

TEST_F(SharedScripts, AQueuedEvalshaDoesNotUndoAFlush) {
  start();
  create("other");
  TestClient client(cluster_, 1, "other");
  const auto id = sha1_hex("return(9)");
  ASSERT_EQ(ask(1, "main", "EVAL return(9) 0"), "9");
  ASSERT_THAT(client.packet({"MULTI", "EVALSHA " + id + " 0"}), ElementsAre("OK", "QUEUED"));
  ASSERT_EQ(ask(2, "main", "SCRIPT FLUSH"), "OK");
  EXPECT_THAT(client.ask("EXEC"), HasSubstr("NOSCRIPT"));
  EXPECT_EQ(client.ask("SCRIPT EXISTS " + id), "[0]");
}

TEST_F(SharedScripts, ALeaderWithAnOldCatalogWaitsInsteadOfRunningAReplacedFunction) {
  start();
  ask(1, "main", "FUNCTION LOAD", library(1));
  const auto leader = cluster_.wait_leader();
  const auto other = leader % 3 + 1;
  TestClient reader(cluster_, leader, "main");
  TestClient writer(cluster_, other, "main");
  deafen(leader, kMetaPartition);
  ASSERT_EQ(ask(other, "main", "FUNCTION LOAD REPLACE", library(2)), "\"lib\"");
  ASSERT_EQ(cluster_.leader(), leader);
  EXPECT_THAT(reader.packet({"SET k 1", "FCALL_RO f 0", "SET k 2"}),
              ElementsAre("OK", StartsWith("-TIMEOUT"), "OK"));
  reader.send("FCALL_RO f 0");
  writer.send("FCALL f 0");
  cluster_.run_for(200ms);
  cluster_.deaf.clear();
  cluster_.run_until([&] { return reader.last() != "OK" && writer.last() != "OK"; });
  EXPECT_EQ(reader.last(), "2");
  EXPECT_EQ(writer.last(), "2");
}

TEST_F(SharedScripts, AnUnavailableDatabaseRefusesFunctionChangesButNotScriptLoads) {
  start();
  create("other");
  deafen(2, PartitionId(1));
  deafen(3, PartitionId(1));
  EXPECT_EQ(ask(1, "other", "SCRIPT LOAD return(8)"), '"' + id_ + '"');
  EXPECT_THAT(ask(1, "main", "SCRIPT LOAD return(8)"), StartsWith("-UNKNOWN"));
  EXPECT_THAT(ask(1, "other", "FUNCTION LOAD", library(1)), StartsWith("-NO"));
  EXPECT_EQ(ask(1, "other", "FCALL f 0"), kNotFound);
}

TEST_F(SharedScripts, OldLibrariesKeepPriorityUntilReplacedOrDeleted) {
  start();
  create("other");
  // Release 0.2.0 logged a library in each partition of one keyspace.
  auto load = [this, client = 0U](bool in_main, const std::string& text) mutable {
    const auto run = share(kv::run_of(ClientId(++client), 1, {{Op::kLoadLibrary, {text}}}));
    for (PartitionId id(in_main ? 1 : 2); id.value() < (in_main ? 2 : 100); id = id.next()) {
      for (const std::uint32_t at : {1, 2, 3}) {
        auto& node = *cluster_.node(at).node;
        if (node.group(id) != nullptr && node.group(id)->role() == raft::Role::kLeader) {
          node.step(Forward{id, NodeId(), NodeId(at), run}, cluster_.now());
        }
      }
    }
    cluster_.run_for(1s);
  };
  cluster_.run_for(3s);
  load(true, library(1));
  load(false, library(2));
  load(false, library(3, "second", "g"));
  load(false, library(4, "third", "h"));
  EXPECT_EQ(ask(2, "main", "FCALL f 0"), "1");
  EXPECT_EQ(ask(2, "other", "FCALL f 0"), "2");
  EXPECT_EQ(ask(2, "main", "FCALL g 0"), "3");
  EXPECT_EQ(ask(2, "main", "FUNCTION LOAD", library(5)), "-ERR Library 'lib' already exists");
  EXPECT_EQ(ask(2, "main", "FUNCTION LOAD", library(5, "new")), "-ERR Function f already exists");
  EXPECT_EQ(ask(2, "main", "FUNCTION LOAD REPLACE", library(5)), "\"lib\"");
  EXPECT_EQ(ask(3, "other", "FCALL f 0"), "5");
  EXPECT_EQ(ask(2, "main", "FUNCTION DELETE second"), "OK");
  EXPECT_EQ(ask(3, "other", "FCALL g 0"), kNotFound);
  EXPECT_EQ(ask(3, "other", "FCALL h 0"), "4");
  EXPECT_EQ(ask(2, "main", "FUNCTION FLUSH"), "OK");
  EXPECT_EQ(ask(3, "other", "FUNCTION LIST"), "[]");
}

TEST_F(SharedScripts, LargeScriptsAndLibrariesCanBeCalled) {
  const auto padding = "\n--" + std::string(3 << 20, 'x');
  start();
  for (int i = 0; i < 3; ++i) {  // more than the cache of EVAL holds
    const auto text = fmt::format("return {}{}", i, padding);
    ASSERT_EQ(ask(1, "main", "SCRIPT LOAD", text), '"' + sha1_hex(text) + '"');
  }
  EXPECT_EQ(ask(1, "main", "FUNCTION LOAD", library(7) + padding), "\"lib\"");
  const TestClient client(cluster_, 1, "main");
  cluster_.send(1, client.conn(), {"EVAL", "return 9" + padding, "0"});
  ASSERT_TRUE(cluster_.run_until([&] { return client.last() == "9"; }));
  start();
  EXPECT_EQ(ask(2, "main", "EVALSHA " + sha1_hex("return 0" + padding) + " 0"), "0");
  EXPECT_EQ(ask(2, "main", "EVALSHA " + sha1_hex("return 9" + padding) + " 0"), "9");
  EXPECT_EQ(ask(2, "main", "FCALL f 0"), "7");
}

TEST_F(SharedScripts, EvalDoesNotEvictAScriptThatATransactionLoaded) {
  start();
  TestClient client(cluster_, 1, "main");
  client.packet({"EVAL return(7) 0", "EVAL return(8) 0", "MULTI", "SCRIPT LOAD return(8)", "EXEC"});
  cluster_.send(1, client.conn(), {"EVAL", "return 9 --" + std::string(9 << 20, 'x'), "0"});
  ASSERT_TRUE(cluster_.run_until([&] { return client.last() == "9"; }));
  EXPECT_EQ(client.ask("SCRIPT EXISTS " + sha1_hex("return(7)") + " " + id_), "[0 1]");
  EXPECT_EQ(client.ask("SCRIPT FLUSH"), "OK");
  EXPECT_EQ(client.ask("SCRIPT EXISTS " + id_), "[0]");
}

TEST_F(SharedScripts, ALoadThatDoesNotFitIsRefusedUntilTheLimitIsRaised) {
  start();
  const auto text = "return 8 --" + std::string(1 << 20, 'x');
  ASSERT_EQ(cluster_.ask(1, "CONFIG SET script_memory_bytes 1mb"), "OK");
  EXPECT_THAT(ask(2, "main", "SCRIPT LOAD", text), HasSubstr("CONFIG SET script_memory_bytes"));
  EXPECT_EQ(ask(2, "main", "SCRIPT EXISTS " + sha1_hex(text)), "[0]");
  ASSERT_EQ(cluster_.ask(1, "CONFIG SET script_memory_bytes 2mb"), "OK");
  EXPECT_EQ(ask(2, "main", "SCRIPT LOAD", text), '"' + sha1_hex(text) + '"');
}

TEST_F(SharedScripts, AnEndlessLibraryBlocksNobody) {
  start();
  const TestClient loader(cluster_, 1, "main");
  cluster_.send(1, loader.conn(), {"FUNCTION", "LOAD", "#!lua name=l\nwhile true do end"});
  EXPECT_EQ(cluster_.ask(1, "SET k 1"), "OK");
  EXPECT_EQ(loader.last(), "OK");
  cluster_.run_until([&] { return loader.last() != "OK"; });
  EXPECT_EQ(loader.last(), "-ERR Error registering functions: ERR FUNCTION LOAD timeout");
}

}  // namespace
}  // namespace kvorum::node::script_catalog_test
