#include "kv/commands/script_catalog.h"

#include <gmock/gmock.h>

#include "base/sha1.h"
#include "kv/commands/scripts.h"
#include "kv/machine/test_log.h"

namespace kvorum::kv::script_catalog_test {
namespace {

constexpr const char* kOldLibrary = "#!lua name=old\nredis.register_function('f', function() end)";

// Its text does not compile, so it loads only where no Lua runs.
Bytes checked(const Bytes& name, const Bytes& function) {
  return CheckedLibrary{sha1_hex("("), "(", {name, {{function, "about", {"no-writes"}}}}}.encode();
}

Spec removal(Removal what, std::vector<Bytes> args, std::int64_t next_partition = 0) {
  return {Op::kCatalogRemove, std::move(args), 0, static_cast<std::int64_t>(what), next_partition};
}

TEST(ScriptCatalog, AppliesAndOpensWithoutRunningLua) {
  Machine machine(kTestPartition, {});
  TestLog log(machine);
  EXPECT_EQ(log.run({Op::kCatalogScript, {"id", "("}}), "\"id\"");
  EXPECT_EQ(log.run({Op::kCatalogLibrary, {checked("a", "f"), "a"}}), "\"a\"");
  EXPECT_EQ(log.run({Op::kCatalogLibrary, {checked("a", "g")}}), "-ERR Library 'a' already exists");
  EXPECT_EQ(log.run({Op::kCatalogLibrary, {checked("b", "f")}}), "-ERR Function f already exists");
  EXPECT_EQ(log.run({Op::kCatalogLibrary, {checked("b", "g") + "x"}}), "-ERR malformed command");
  EXPECT_EQ(log.run({Op::kCatalogLibrary, {checked("a", "g")}, kIfPresent}), "\"a\"");
  EXPECT_EQ(machine.scripts().find_function("f"), nullptr);
  const auto store = store::open_mem();
  for (int pass = 0; pass < 2; ++pass, log.run({Op::kFlush})) {
    checkpoint(machine, *store);
    auto reopened = reload(*store, {});
    EXPECT_EQ(reopened.state_digest(), machine.state_digest());
    EXPECT_EQ(reopened.scripts().catalog_state().revision, 3);
    EXPECT_THAT(TestLog(reopened).run({Op::kLibraries}),
                testing::HasSubstr(R"("g", "description", "about", "flags", ["no-writes"])"));
  }
}

TEST(ScriptCatalog, OldLibrariesAreStoredWithMetadataOnlyAtVersion6) {
  Machine machine(kTestPartition, {});
  TestLog log(machine);
  const auto store = store::open_mem();
  const auto stored = [&] {
    checkpoint(machine, *store);
    auto rows = store->rows(kTestPartition, machine.generation());
    while (rows->valid() && rows->key() != "fold") {
      rows->next();
    }
    return rows->valid() ? Bytes(rows->value()) : Bytes();
  };
  log.run({Op::kLoadLibrary, {kOldLibrary}});
  EXPECT_EQ(stored(), kOldLibrary);
  log.run({Op::kCatalogFence, {}, 0, 1});
  EXPECT_TRUE(CheckedLibrary::decode(stored()));
  EXPECT_EQ(reload(*store, {}).state_digest(), machine.state_digest());
}

// As a node logs it from cluster version 7 on.
Spec limited(Op op, std::vector<Bytes> args, std::int64_t max_bytes) {
  return {op, std::move(args), kVersion7, 0, max_bytes};
}

TEST(ScriptCatalog, OnlyScriptsOfOldEntriesAreEvicted) {
  Machine machine(kTestPartition, {});
  TestLog log(machine);
  log.run({Op::kCatalogScript, {"old", "("}});
  log.run({Op::kCatalogScript, {"again", "("}});
  log.run(limited(Op::kCatalogScript, {"again", "("}, 1 << 20));
  for (std::size_t i = 0; i < Scripts::kMostTexts; ++i) {
    log.run({Op::kCatalogScript, {std::to_string(i), "("}});
  }
  EXPECT_EQ(machine.scripts().find("old"), nullptr);
  EXPECT_NE(machine.scripts().find("again"), nullptr);
  EXPECT_NE(machine.scripts().find("0"), nullptr);
}

TEST(ScriptCatalog, LoadedCodeIsLimitedOnlyByItsSizeAlsoAfterARestart) {
  Machine machine(kTestPartition, {});
  TestLog log(machine);
  for (int i = 0; i < 1100; ++i) {
    const auto name = std::to_string(i);
    log.run(limited(Op::kCatalogScript, {name, "("}, 1 << 30));
    log.run(limited(Op::kCatalogLibrary, {checked(name, name)}, 1 << 30));
  }
  const auto store = store::open_mem();
  checkpoint(machine, *store);
  auto reopened = reload(*store, {});
  EXPECT_EQ(reopened.state_digest(), machine.state_digest());
  EXPECT_EQ(reopened.scripts().loaded_bytes(), machine.scripts().loaded_bytes());
  EXPECT_TRUE(reopened.scripts().is_pinned("0"));
  EXPECT_EQ(reopened.scripts().libraries().size(), 1100U);

  const auto full = static_cast<std::int64_t>(machine.scripts().loaded_bytes());
  const auto digest = machine.scripts().digest();
  auto restore = limited(Op::kCatalogRestore, {"", checked("new", "new")}, full);
  restore.number = static_cast<std::int64_t>(RestorePolicy::kAppend);
  for (const auto& spec : {limited(Op::kCatalogScript, {"new", "("}, full),
                           limited(Op::kCatalogLibrary, {checked("new", "new")}, full), restore}) {
    EXPECT_THAT(log.run(spec), testing::StartsWith("-OOM loaded scripts and libraries"));
  }
  EXPECT_EQ(machine.scripts().digest(), digest);
  EXPECT_EQ(log.run(limited(Op::kCatalogScript, {"0", "("}, full)), "\"0\"");
  restore.number = static_cast<std::int64_t>(RestorePolicy::kFlush);
  EXPECT_EQ(log.run(restore), "+OK");
  log.run(removal(Removal::kLibraries, {""}));
  log.run(removal(Removal::kScripts, {""}));
  EXPECT_EQ(machine.scripts().loaded_bytes(), 0U);
}

struct TwoDatabases final : ScriptDirectory {
  const Scripts& catalog() const override { return group0.scripts(); }
  bool shares_cache(PartitionId, PartitionId) const override { return true; }
  bool covers(PartitionId) const override { return true; }
  void each_partition(const std::function<bool(const Scripts&)>& visit) const override {
    if (!visit(first.scripts())) {
      visit(second.scripts());
    }
  }

  Options options{.script_directory = this};
  Machine group0{PartitionId(0), options};
  Machine first{PartitionId(1), options};
  Machine second{PartitionId(2), options};
};

TEST(ScriptCatalog, ALaggingPartitionDoesNotBringBackWhatWasRemoved) {
  TwoDatabases node;
  TestLog catalog(node.group0);
  TestLog lagging(node.second);
  const auto& scripts = node.first.scripts();
  lagging.run({Op::kLoadLibrary, {kOldLibrary}});
  lagging.run({Op::kLoadScript, {"return 1"}});
  EXPECT_NE(scripts.resolve_function("f"), nullptr);
  EXPECT_EQ(catalog.run(removal(Removal::kLibrary, {"old", "old"})), "+OK");
  EXPECT_EQ(catalog.run(removal(Removal::kLibrary, {"old", "old"})), "-ERR Library not found");
  EXPECT_EQ(scripts.resolve_function("f"), nullptr);

  catalog.run(removal(Removal::kScripts, {""}, 2));
  EXPECT_NE(scripts.resolve(sha1_hex("return 1")), nullptr) << "created after that flush";
  catalog.run(removal(Removal::kScripts, {""}, 3));
  EXPECT_EQ(scripts.resolve(sha1_hex("return 1")), nullptr);
}

}  // namespace
}  // namespace kvorum::kv::script_catalog_test
