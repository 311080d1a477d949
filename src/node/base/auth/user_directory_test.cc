#include "node/base/auth/user_directory.h"

#include <gtest/gtest.h>

#include "access/password.h"
#include "commands/rights.h"
#include "kv/machine/test_log.h"
#include "model/cluster/meta.h"

namespace kvorum::node::user_directory_test {
namespace {

constexpr const char* kBefore = "1\ndefault on >old >both\n";
constexpr const char* kAfter = "2\ndefault on >new >both\n";

kv::Spec change() { return {Op::kCas, {Bytes(kUsersRowKey), kBefore, kAfter}}; }

class UserDirectoryTest : public testing::Test {
 protected:
  // Starts with `command` as entry 3 of the log. TestLog applies entries of term 3.
  void restore(const kv::Spec& command, Term term) {
    store::AppendLog append{kMetaPartition, {}};
    for (std::uint64_t i = 1; i <= 3; ++i) {
      append.entries.push_back(
          {term, Index(i), EntryType::kCommands, WallMs(),
           share(i == 3 ? kv::run_of(kv::kTestClient, 2, {command}) : Bytes())});
    }
    store::Batch batch;
    batch.operations.emplace_back(std::move(append));
    const auto store = store::open_mem();
    ASSERT_TRUE(store->write({&batch}));
    ASSERT_TRUE(directory_.restore(*store, meta_, true));
  }
  std::string accepted() const {
    std::string all;
    for (const std::string password : {"old", "both", "new"}) {
      all += directory_.enforced()->log_in("default", password) != nullptr ? password + ";" : "";
    }
    return all;
  }

  kv::Machine meta_{kMetaPartition, {}};
  kv::TestLog log_{meta_};
  UserDirectory directory_{catalog(), {}, false};
};

TEST_F(UserDirectoryTest, AChangeInTheLogRestrictsUntilItCommits) {
  log_.apply(kv::Spec{Op::kSet, {Bytes(kUsersRowKey), kBefore}});
  restore(change(), Term(3));
  log_.pass(1);
  EXPECT_FALSE(directory_.refresh(meta_, true));
  EXPECT_EQ(accepted(), "both;");
  log_.apply(change());
  EXPECT_TRUE(directory_.refresh(meta_, true));
  EXPECT_EQ(accepted(), "both;new;");

  EXPECT_FALSE(directory_.on_checkpoint(Index(2)));
  EXPECT_EQ(directory_.durable_version(), 1U);
  EXPECT_TRUE(directory_.on_checkpoint(Index(3)));
  EXPECT_EQ(directory_.durable_version(), 2U);
}

TEST_F(UserDirectoryTest, AChangeIsDroppedWhenALaterTermOverwritesIt) {
  log_.apply(kv::Spec{Op::kSet, {Bytes(kUsersRowKey), kBefore}});
  restore(change(), Term(2));
  EXPECT_EQ(accepted(), "both;");
  log_.pass(1);
  EXPECT_TRUE(directory_.refresh(meta_, true));
  EXPECT_EQ(accepted(), "old;both;");
}

TEST_F(UserDirectoryTest, ADamagedPasswordRecordAdmitsNobody) {
  directory_.refresh(meta_, true);
  ASSERT_EQ(accepted(), "old;both;new;");
  log_.apply(kv::Spec{Op::kSet, {Bytes(kPasswordKey), "damaged"}});
  EXPECT_TRUE(directory_.refresh(meta_, true));
  EXPECT_EQ(accepted(), "");
}

TEST_F(UserDirectoryTest, APasswordInAnUnappliedBootstrapEntryIsRequired) {
  const auto password = encode_cluster_password(access::hash_password("new"));
  restore({Op::kMSetNx, {"other", "1", Bytes(kPasswordKey), password}}, Term(3));
  EXPECT_EQ(accepted(), "new;");
}

}  // namespace
}  // namespace kvorum::node::user_directory_test
