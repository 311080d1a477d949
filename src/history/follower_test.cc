#include "history/follower.h"

#include <gmock/gmock.h>
#include <sys/resource.h>

#include <csignal>
#include <fstream>

#include "store/conformance.h"

namespace kvorum::history::follower_test {

namespace fs = std::filesystem;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using Status = node::LogPiece::Status;

constexpr PartitionId kFirst(1);
constexpr PartitionId kSecond(2);
constexpr std::int64_t kDayMs = 86'400'000;

// Lets writes fail as on a full disk.
class FileSizeLimit {
 public:
  explicit FileSizeLimit(std::uint64_t bytes) : handler_(std::signal(SIGXFSZ, SIG_IGN)) {
    ::getrlimit(RLIMIT_FSIZE, &before_);
    const rlimit limit{bytes, before_.rlim_max};
    ::setrlimit(RLIMIT_FSIZE, &limit);
  }
  ~FileSizeLimit() {
    ::setrlimit(RLIMIT_FSIZE, &before_);
    std::signal(SIGXFSZ, handler_);
  }

 private:
  void (*handler_)(int);
  rlimit before_{};
};

// A follower of a model cluster with two partitions.
class Following : public ::testing::Test {
 protected:
  void SetUp() override {
    auto main = main_keyspace();
    main.partitions = 2;
    cluster_.keyspaces.add(main);
    cluster_.keyspaces.version = 1;
    restart();
  }

  Result<Follower> open() {
    const auto warn = [this](const std::string& text) { warnings_.push_back(text); };
    return Follower::open({.directory = directory_, .warn = warn, .min_log_bytes = 50'000});
  }
  void restart() {
    follower_.reset();
    follower_.emplace(open().value());
  }

  node::LogPiece serve(PartitionId id, const std::optional<node::LogCursor>& after) {
    if (const auto status = statuses_[id]; status != Status::kOk) {
      return {.status = status, .entries = {}, .last = {}, .confirmation = {}};
    }
    const Index last(applied_[id]);
    node::LogPiece piece{Status::kOk, {}, {last, Term(1), WallMs(5)}, {{last, cluster_.time}}};
    for (auto index = after ? after->index : last; index < last;) {
      index = index.next();
      encode(Entry{Term(1), index, EntryType::kEmpty, WallMs(5), share(payload_)}, piece.entries);
    }
    return piece;
  }
  Round fetch() {
    auto round = follower_->begin_round(follower_->silent_since(Instant::max()));
    auto reply = cluster_;
    for (const auto& [id, after] : round.request.after) {
      reply.pieces[id] = serve(id, after);
    }
    EXPECT_TRUE(round.set_reply(encode_message(reply)));
    return round;
  }
  Result<void> step(Duration time = 1s) {
    now_ += time;
    cluster_.time = cluster_.time + time / 1ms;
    return follower_->add(fetch(), now_).and_then([&](const auto&) { return follower_->sync(); });
  }
  // Returns the number of the base that begins after that time, or 0.
  std::uint64_t base_after(Duration time = 1s) {
    EXPECT_TRUE(step(time));
    return follower_->begin_base(now_).value().value_or(BaseJob()).number;
  }
  void write_base(std::uint64_t number) {
    node::BackupHeader header;
    header.time = cluster_.time;
    header.cluster = cluster_.cluster;
    Bytes bytes;
    node::BackupEncoder().add(header, bytes);
    std::ofstream(base_path(directory_, number), std::ios::binary) << bytes;
  }
  void finish_base(std::uint64_t number) {
    write_base(number);
    follower_->end_base(true, now_);
  }
  void start() {
    ASSERT_EQ(base_after(), 0U);  // it has only learned the partitions
    ASSERT_EQ(base_after(), 1U);
    finish_base(1);
  }
  void add_keyspace(const std::string& name) {
    auto keyspace = main_keyspace();
    keyspace.name = name;
    keyspace.id = KeyspaceId(static_cast<std::uint32_t>(++cluster_.keyspaces.version));
    cluster_.keyspaces.add(keyspace);
  }

  // The first partition's indexes in a log. A hole is 0.
  std::vector<std::uint64_t> stored(std::uint64_t log) {
    auto reader = LogReader::open(log_path(directory_, log)).value();
    std::vector<std::uint64_t> indexes;
    while (const auto frame = reader.next().value()) {
      const auto* entries = std::get_if<LogEntries>(&*frame);
      if (entries != nullptr && entries->last.partition == kFirst) {
        const auto list = reader.read_entries(*entries).value();
        for (const auto& entry : list) {
          indexes.push_back(entry.index.value());
        }
      } else if (std::holds_alternative<LogHole>(*frame)) {
        indexes.push_back(0);
      }
    }
    return indexes;
  }
  LogHeader header_of(std::uint64_t log) {
    return LogReader::open(log_path(directory_, log)).value().header();
  }

  store::testing::TemporaryFolder folder_;
  fs::path directory_ = folder_.path() + "/history";
  node::LogReply cluster_{ClusterId(7), Formation(8), kNewestVersion, WallMs(100 * kDayMs), {}, {}};
  std::map<PartitionId, std::uint64_t> applied_{{kFirst, 10}};
  std::map<PartitionId, Status> statuses_;
  Bytes payload_ = "payload";
  Instant now_;
  std::vector<std::string> warnings_;
  std::optional<Follower> follower_;
};

TEST_F(Following, ABaseWaitsUntilEveryPartitionIsFollowed) {
  statuses_[kSecond] = Status::kUnavailable;
  EXPECT_EQ(base_after() + base_after() + base_after(), 0U);
  EXPECT_FALSE(follower_->confirmed());
  statuses_.clear();
  EXPECT_EQ(base_after(), 1U);
  EXPECT_EQ(follower_->confirmed(), cluster_.time);
}

TEST_F(Following, AnUnavailablePartitionHoldsBackOnlyTheConfirmedTime) {
  start();
  const auto confirmed = cluster_.time;
  const auto answered = now_;
  statuses_[kSecond] = Status::kUnavailable;
  applied_[kFirst] = 12;
  ASSERT_TRUE(step());
  EXPECT_THAT(stored(1), ElementsAre(11, 12));
  EXPECT_EQ(follower_->confirmed(), confirmed);
  EXPECT_THAT(follower_->silent_since(answered), ElementsAre(kSecond));
}

TEST_F(Following, TheConfirmedTimeWaitsForTheFirstBase) {
  ASSERT_EQ(base_after() + base_after(), 1U);
  const auto first = cluster_.time;
  follower_->end_base(false, now_);
  ASSERT_EQ(base_after(Follower::kBaseRetryDelay), 2U);
  EXPECT_EQ(follower_->confirmed(), first);
  finish_base(2);
  ASSERT_TRUE(step());
  EXPECT_EQ(follower_->confirmed(), cluster_.time);
}

TEST_F(Following, TheConfirmedTimeWaitsForABaseThatBeganAfterTheHole) {
  start();
  ASSERT_EQ(base_after(std::chrono::days(1)), 2U);
  ASSERT_TRUE(step());
  const auto before_hole = cluster_.time;
  statuses_[kFirst] = Status::kTruncated;
  ASSERT_TRUE(step());
  statuses_.clear();
  finish_base(2);
  ASSERT_EQ(base_after(), 3U);
  ASSERT_TRUE(step());
  EXPECT_EQ(follower_->confirmed(), before_hole);
  finish_base(3);
  ASSERT_TRUE(step());
  EXPECT_EQ(follower_->confirmed(), cluster_.time);
}

TEST_F(Following, ARestartDuringAHoleDoesNotAdvanceTheConfirmedTime) {
  start();
  cluster_.history_time = follower_->confirmed();
  statuses_[kFirst] = Status::kTruncated;
  ASSERT_TRUE(step());
  statuses_.clear();
  ASSERT_EQ(base_after(), 2U);
  restart();
  ASSERT_EQ(base_after(), 3U);
  EXPECT_EQ(follower_->confirmed(), cluster_.history_time);
  finish_base(3);
  ASSERT_TRUE(step());
  EXPECT_EQ(follower_->confirmed(), cluster_.time);
}

TEST_F(Following, ANewKeyspaceIsStoredBeforeTheConfirmationsThatCoverItsCreation) {
  start();
  add_keyspace("new");
  ASSERT_TRUE(step());
  auto reader = LogReader::open(log_path(directory_, 1)).value();
  std::size_t after_table = 0;
  while (const auto frame = reader.next().value()) {
    after_table = std::holds_alternative<LogKeyspaces>(*frame) ? 0 : after_table + 1;
  }
  EXPECT_EQ(after_table, 2U);
}

TEST_F(Following, LargeRepliesKeepTheirOrder) {
  start();
  payload_.assign(300'000, 'x');
  applied_[kFirst] = 15;
  ASSERT_TRUE(step());
  EXPECT_THAT(stored(1), ElementsAre(11, 12, 13, 14, 15));
}

TEST_F(Following, AReplyThatSkipsAnEntryIsRefused) {
  start();
  applied_[kFirst] = 12;
  auto round = follower_->begin_round({kFirst});
  cluster_.pieces[kFirst] = serve(kFirst, node::LogCursor{Index(11), Term(1), WallMs(5)});
  EXPECT_FALSE(round.set_reply(encode_message(cluster_)));
}

TEST_F(Following, ARestartFetchesATornTailAgain) {
  start();
  const auto path = log_path(directory_, 1);
  const auto size = fs::file_size(path);
  applied_[kFirst] = 12;
  ASSERT_TRUE(step());
  fs::resize_file(path, size + 50);
  restart();
  EXPECT_THAT(warnings_, ElementsAre(HasSubstr("unfinished write")));
  EXPECT_EQ(base_after(), 0U);
  EXPECT_THAT(stored(1), ElementsAre(11, 12));
}

TEST_F(Following, OtherDamageIsAHoleAndTheFileStays) {
  start();
  const auto path = log_path(directory_, 1);
  auto bytes = store::testing::read_file(path);
  bytes[bytes.size() / 2] ^= 1;
  std::ofstream(path, std::ios::binary) << bytes;
  restart();
  EXPECT_THAT(warnings_, ElementsAre(HasSubstr("is damaged")));
  EXPECT_EQ(base_after() + base_after(), 2U);
  EXPECT_THAT(header_of(2).hole, HasSubstr("is damaged"));
  EXPECT_EQ(store::testing::read_file(path), bytes);
}

TEST_F(Following, AHoleCausesABaseAlsoAfterARestart) {
  start();
  statuses_[kFirst] = Status::kTruncated;
  applied_[kFirst] = 20;
  EXPECT_EQ(base_after(), 0U);
  statuses_.clear();
  restart();
  EXPECT_EQ(base_after(), 2U);
  applied_[kFirst] = 21;
  restart();  // during that base
  EXPECT_EQ(base_after(), 3U);
  EXPECT_THAT(stored(1), ElementsAre(0));
  EXPECT_THAT(stored(2), ElementsAre(21));
  EXPECT_EQ(header_of(3).previous_bytes, fs::file_size(log_path(directory_, 2)));
}

TEST_F(Following, ANewBootstrapIdBeginsALogWithAHole) {
  start();
  cluster_.bootstrap_id = Formation(9);
  applied_[kFirst] = 11;
  EXPECT_EQ(base_after(), 0U);
  EXPECT_EQ(base_after(), 2U);
  EXPECT_THAT(stored(1), IsEmpty());
  EXPECT_THAT(header_of(2).hole, HasSubstr("recovered"));
}

TEST_F(Following, TheDirectoryOfAnotherClusterIsRefusedEvenIfItsLogIsDamaged) {
  start();
  cluster_.cluster = ClusterId(1);
  restart();
  EXPECT_EQ(step().error().code, ErrorCode::kIdentity);
  fs::resize_file(log_path(directory_, 1), 3);
  restart();
  EXPECT_EQ(step().error().code, ErrorCode::kIdentity);
}

TEST_F(Following, ASecondFollowerIsRefusedAndDeletesNothing) {
  const auto partial = base_path(directory_, 1).string() + ".partial-abcdef";
  std::ofstream(partial) << "base";
  std::ofstream(directory_ / "notes.partial") << "notes";
  EXPECT_EQ(open().error().code, ErrorCode::kLocked);
  EXPECT_TRUE(fs::exists(partial));
  restart();
  EXPECT_FALSE(fs::exists(partial));
  EXPECT_TRUE(fs::exists(directory_ / "notes.partial"));
}

TEST_F(Following, AFullDiskConfirmsNothingAndLosesNothing) {
  start();
  const auto confirmed = cluster_.time;
  bool has_failed = false;
  std::size_t growth = 0;
  {
    const FileSizeLimit limit(fs::file_size(log_path(directory_, 1)) + 20);
    applied_[kFirst] = 11;
    has_failed = !step();
    const auto pending = follower_->pending_bytes();
    applied_[kFirst] = 12;
    has_failed = has_failed && !step();
    growth = follower_->pending_bytes() - pending;
  }
  EXPECT_TRUE(has_failed);
  EXPECT_EQ(growth, 0U);
  EXPECT_EQ(follower_->confirmed(), confirmed);
  EXPECT_EQ(base_after() + base_after(), 0U);
  EXPECT_THAT(stored(1), ElementsAre(11, 12));
}

TEST_F(Following, ABaseBeginsDailyButNotDuringAnother) {
  start();
  restart();
  EXPECT_EQ(base_after(std::chrono::hours(23)), 0U);
  EXPECT_EQ(base_after(std::chrono::hours(1)), 2U);
  EXPECT_EQ(base_after(std::chrono::hours(25)), 0U);
}

TEST_F(Following, ALongLogCausesABaseUnlessTheLastOneIsLarge) {
  start();
  applied_[kFirst] = 100'000;
  EXPECT_EQ(base_after(), 2U);
  write_base(2);
  fs::resize_file(base_path(directory_, 2), 1'000'000);
  follower_->end_base(true, now_);
  applied_[kFirst] = 200'000;
  EXPECT_EQ(base_after(), 0U);
}

TEST_F(Following, FailuresAndNewKeyspacesStartOneBaseEveryTenMinutes) {
  start();
  add_keyspace("a");
  EXPECT_EQ(base_after() + base_after(), 2U);
  follower_->end_base(false, now_);
  EXPECT_EQ(base_after(std::chrono::minutes(9)), 0U);
  EXPECT_EQ(base_after(std::chrono::minutes(1)), 3U);
  finish_base(3);
  add_keyspace("b");
  EXPECT_EQ(base_after() + base_after(std::chrono::minutes(9)), 0U);
  EXPECT_EQ(base_after(std::chrono::minutes(1)), 4U);
}

TEST_F(Following, ASplitIsReportedAndStartsABaseAtOnceAlsoAfterARestart) {
  start();
  auto& table = cluster_.keyspaces;
  auto& main = table.keyspaces[0];
  for (const std::uint32_t partitions : {4U, 8U}) {
    main.split.emplace().partitions = partitions;
    main.split->first_child = table.next_partition;
    table.next_partition = PartitionId(table.next_partition.value() + partitions);
    main = after_split(main);
    const auto children = follower_->add(fetch(), now_).value();
    EXPECT_EQ(children.size(), partitions);
    EXPECT_TRUE(children.contains(main.first_partition));
    ASSERT_TRUE(follower_->sync());
    if (partitions == 8) {
      restart();
    }
    const auto number = base_after(0s);
    ASSERT_NE(number, 0U);
    finish_base(number);
    EXPECT_THAT(std::exchange(warnings_, {}), ElementsAre(HasSubstr("'main' was split")));
  }
}

TEST_F(Following, RetentionKeepsEnoughBasesAndEnoughDays) {
  start();
  const auto first_day = cluster_.time;
  for (const std::uint64_t number : {2U, 3U, 4U}) {
    ASSERT_EQ(base_after(std::chrono::days(1)), number);
    finish_base(number);
  }
  EXPECT_THAT(delete_expired(directory_, 2, first_day + (3 * kDayMs - 1)).value(), IsEmpty());
  EXPECT_THAT(delete_expired(directory_, 2, first_day + 3 * kDayMs).value(), ElementsAre(1));
  fs::resize_file(base_path(directory_, 4), 3);
  EXPECT_THAT(delete_expired(directory_, 2, first_day + 99 * kDayMs).value(), IsEmpty());
  EXPECT_THAT(list_directory(directory_).value().logs, ElementsAre(2, 3, 4));
}

TEST_F(Following, AnIncompleteBaseEndsAHoleButReplacesNoCompleteOne) {
  start();
  statuses_[kFirst] = Status::kTruncated;
  ASSERT_EQ(base_after(), 0U);
  statuses_.clear();
  ASSERT_EQ(base_after(), 2U);
  finish_base(2);
  fs::rename(base_path(directory_, 2), directory_ / "base-000002.backup.incomplete");
  restart();
  EXPECT_EQ(base_after(std::chrono::hours(1)), 0U);
  EXPECT_TRUE(open_base(directory_, 2));

  const auto much_later = cluster_.time + 99 * kDayMs;
  EXPECT_THAT(delete_expired(directory_, 1, much_later).value(), IsEmpty());
  ASSERT_EQ(base_after(std::chrono::days(1)), 3U);
  finish_base(3);
  EXPECT_THAT(delete_expired(directory_, 1, much_later).value(), ElementsAre(1, 2));
  EXPECT_THAT(list_directory(directory_).value().bases, ElementsAre(3));
}

}  // namespace kvorum::history::follower_test
