#include "kv/storage/deletions.h"

#include "kv/machine/test_log.h"
#include "kv/storage/table.h"
#include "kv/storage/undo.h"
#include "model/transaction.h"

namespace kvorum::kv::deletions_test {
namespace {

const Spec kStart{Op::kExecWatched, {"", "", ""}};

Deletions started() {
  Deletions deletions;
  deletions.begin_entry(Index(1));
  deletions.start_tracking();
  deletions.begin_entry(Index(2));
  return deletions;
}

Spec exec_watching(Op op, ByteView key, Index watched_at) {
  Spec spec{op, {"", "", ""}};
  put_condition(key, Version(), spec.args[0]);
  put_absent_key(key, watched_at, spec.args[2]);
  spec.args.resize(op == Op::kExec ? 2 : 3);
  return spec;
}

void set_and_delete(TestLog& log, const Bytes& key) {
  log.apply({Op::kSet, {key, "v"}});
  log.apply({Op::kDel, {key}});
}

TEST(Deletions, NothingIsKeptOrPromisedBeforeTrackingStarts) {
  Deletions deletions;
  deletions.begin_entry(Index(1));
  deletions.record(7);
  deletions.record_flush();
  EXPECT_FALSE(deletions.take_dirty());
  EXPECT_TRUE(deletions.may_be_deleted_after(8, Index(1)));
  deletions.start_tracking();
  EXPECT_EQ(deletions.digest(), started().digest());
  EXPECT_TRUE(deletions.may_be_deleted_after(8, Index(0)));
  EXPECT_FALSE(deletions.may_be_deleted_after(8, Index(1)));
}

TEST(Deletions, TrimmingRaisesTheFloor) {
  auto deletions = started();
  for (std::uint64_t key = 1; key <= Deletions::kMaxKeys; ++key) {
    deletions.record(key);
    deletions.begin_entry(Index(3));
  }
  EXPECT_FALSE(deletions.may_be_deleted_after(0, Index(1)));
  deletions.record(Deletions::kMaxKeys + 1);
  EXPECT_TRUE(deletions.may_be_deleted_after(0, Index(1)));
  EXPECT_TRUE(deletions.may_be_deleted_after(1, Index(1)));
  EXPECT_FALSE(deletions.may_be_deleted_after(1, Index(2)));
}

TEST(Deletions, AFullMapReloadsAndIgnoresTheOrderWithinAnEntry) {
  auto ascending = started(), descending = started();
  constexpr auto kLast = Deletions::kMaxKeys + 100;
  for (std::uint64_t key = 0; key <= kLast; ++key) {
    ascending.record(key);
    descending.record(kLast - key);
  }
  const auto stored = ascending.take_dirty().value();
  EXPECT_FALSE(ascending.take_dirty());
  EXPECT_TRUE(descending.take_dirty() == stored);
  Deletions loaded;
  ASSERT_TRUE(loaded.load(stored));
  EXPECT_EQ(loaded.digest(), descending.digest());
  EXPECT_FALSE(Deletions().load(stored.substr(0, stored.size() - 1)));
  EXPECT_FALSE(Deletions().load(stored + Bytes(9, '\1')));
}

TEST(Deletions, UndoRestoresTheMapAndTheFloor) {
  Table table(1024);
  table.deletions() = started();
  table.deletions().record(7);
  table.deletions().begin_entry(Index(3));
  const auto before = table.deletions().digest();
  Undo outer(table);
  table.put(table.look("created"), "v", Version{1}, std::nullopt);
  {
    const Undo inner(table);
    for (std::uint64_t key = 0; key <= Deletions::kMaxKeys; ++key) {
      table.deletions().record(key);
    }
  }
  EXPECT_NE(table.deletions().digest(), before);
  outer.roll_back();
  EXPECT_EQ(table.deletions().digest(), before);
  EXPECT_TRUE(table.deletions().may_be_deleted_after(7, Index(1)));
  EXPECT_FALSE(table.deletions().may_be_deleted_after(KeyRef("created").hash, Index(1)));
}

TEST(Deletions, SurviveCheckpointsAndLeaveTheOldOpcodeAlone) {
  const auto disk = store::open_mem();
  Machine machine(kTestPartition, {});
  TestLog log(machine);
  const auto restart = [&] {
    checkpoint(machine, *disk);
    machine = reload(*disk, {});
  };
  log.apply(kStart);
  set_and_delete(log, "k");
  restart();
  EXPECT_EQ(log.run(exec_watching(Op::kExec, "k", Index(1))), "[]");
  for (const auto op : {Op::kExecWatched, Op::kExecRead}) {
    EXPECT_EQ(log.run(exec_watching(op, "k", Index(1))), "nil");
    EXPECT_EQ(log.run(exec_watching(op, "k", Index(3))), "[]");
    EXPECT_EQ(log.run(exec_watching(op, "other", Index(1))), "[]");
  }
  log.apply(Spec{Op::kFlush});
  restart();
  EXPECT_EQ(log.run(exec_watching(Op::kExecRead, "other", Index(3))), "nil");
  EXPECT_EQ(log.run(exec_watching(Op::kExecRead, "other", machine.applied())), "[]");
  const auto watched_at = machine.applied();
  const Spec flush{Op::kFlush, {}, kVersion7};
  log.apply({Op::kSet, {"k", "v"}});
  log.apply(flush);
  restart();
  EXPECT_EQ(log.run(exec_watching(Op::kExecRead, "k", watched_at)), "nil");
  EXPECT_EQ(log.run(exec_watching(Op::kExecRead, "other", watched_at)), "[]");
  for (std::size_t key = 0; key <= Deletions::kMaxFlushedKeys; ++key) {
    log.apply({Op::kSet, {std::to_string(key), "v"}});
  }
  log.apply(flush);
  EXPECT_EQ(log.run(exec_watching(Op::kExecRead, "other", watched_at)), "nil");
}

}  // namespace
}  // namespace kvorum::kv::deletions_test
