// Large collections: chunks beside a plain vector, and random commands beside a machine that keeps
// each collection in one buffer.
#include <gmock/gmock.h>

#include <map>
#include <optional>
#include <set>
#include <tuple>

#include "base/prng.h"
#include "kv/machine/test_log.h"
#include "kv/storage/chunks.h"
#include "model/calls.h"

namespace kvorum::kv::large_test {
namespace {

Bytes packed(const std::vector<Bytes>& elements) {
  Bytes bytes;
  for (const auto& element : elements) {
    put_element(bytes, Type::kList, {element, {}});
  }
  return bytes;
}

TEST(ChunksTest, AreLikeAVector) {
  ChunkRoom room;
  room.most = 64;
  Prng prng(1);
  Chunks chunks(room, Type::kList, 1, 1);
  std::vector<Bytes> model;
  std::vector<std::pair<Chunks, std::vector<Bytes>>> copies;
  const auto all = [](const Chunks& from) {
    std::vector<Bytes> elements;
    while (elements.size() < from.size()) {
      const auto part = from.part(elements.size());
      EXPECT_EQ(part.first, elements.size());
      for (std::size_t at = 0; at < part.bytes.size();) {
        const auto element = read_element(Type::kList, part.bytes, at);
        elements.emplace_back(element.name);
        at = element.end;
      }
    }
    return elements;
  };
  for (int i = 0; i < 20'000; ++i) {
    const auto place = prng.below(model.size() + 1);
    const auto at = model.begin() + static_cast<std::ptrdiff_t>(place);
    const bool grows = (i / 2000) % 2 == 0;
    if (prng.chance(grows ? 3 : 1, 4) || model.empty()) {
      std::vector<Bytes> fresh(prng.chance(1, 50) ? prng.below(100) : 1);
      for (auto& element : fresh) {
        element =
            Bytes(prng.chance(1, 100) ? 200 : prng.below(12), static_cast<char>('a' + i % 26));
      }
      chunks.insert(place, packed(fresh));
      model.insert(at, fresh.begin(), fresh.end());
    } else if (place < model.size() && prng.chance(1, 5)) {
      *at = std::to_string(i);
      chunks.replace(place, packed({*at}));
    } else {
      const auto most = model.size() - place;
      const auto count = std::min(most, prng.chance(1, 20) ? prng.below(300) : 1);
      chunks.erase(place, count);
      model.erase(at, at + static_cast<std::ptrdiff_t>(count));
    }
    if (grows && prng.chance(1, 4)) {
      const Bytes element(prng.below(12), 'p');
      const bool front = prng.chance(1, 2);
      front ? chunks.push_front(packed({element})) : chunks.push_back(packed({element}));
      model.insert(front ? model.begin() : model.end(), element);
    }
    ASSERT_EQ(chunks.size(), model.size());
    if (i % 100 == 0) {
      ASSERT_EQ(all(chunks), model) << i;
      // Digests follow from the elements alone.
      Chunks again(room, Type::kList, 2, 1);
      again.insert(0, packed(model));
      ASSERT_EQ(again.sums().digest, chunks.sums().digest);
      ASSERT_EQ(again.sums().bytes, chunks.sums().bytes);
      ASSERT_LE(chunks.sums().chunks, 2 + chunks.sums().bytes / 8);
      if (copies.size() == 5) {
        copies.erase(copies.begin());
      }
      std::vector<std::uint32_t> numbers;  // a checkpoint checks that a list has no index
      chunks.write([](std::uint32_t, const auto&) {}, [](std::uint32_t) {}, numbers);
      copies.emplace_back(chunks, model);
      for (const auto& [copy, was] : copies) {
        ASSERT_EQ(all(copy), was) << "a copy changes with its original";
      }
    }
  }
}

TEST(ChunksTest, OverwritingAnElementChangesOneChunkAndNoCopy) {
  const ChunkRoom room{.most = 64};
  std::vector<Bytes> model(3000, "old");
  Chunks chunks(room, Type::kList, 1, 1);
  chunks.insert(0, packed(model));
  std::vector<std::uint32_t> numbers;
  chunks.write([](std::uint32_t, const auto&) {}, [](std::uint32_t) {}, numbers);
  const auto copy = chunks;
  EXPECT_FALSE(chunks.overwrite(1234, packed({"longer"})));
  EXPECT_FALSE(chunks.overwrite(1234, packed({"new"}), packed({"odd"})));
  EXPECT_EQ(chunks.sums().dirty, 0U);

  EXPECT_TRUE(chunks.overwrite(1234, packed({"odd"}), packed({"old"})));
  EXPECT_TRUE(chunks.overwrite(1234, packed({"new"})));
  model[1234] = "new";
  Chunks again(room, Type::kList, 2, 1);
  again.insert(0, packed(model));
  EXPECT_EQ(chunks.sums().digest, again.sums().digest);
  EXPECT_EQ(chunks.sums().dirty, chunks.part(1234).bytes.size());
  EXPECT_FALSE(copy.part(1234).bytes.contains("new"));
  int written = 0;
  chunks.write([&](std::uint32_t, const auto&) { ++written; }, [](std::uint32_t) {}, numbers);
  EXPECT_EQ(written, 1);
}

// Its name sorts by `number`.
Bytes stream_element(int number, std::size_t value_bytes) {
  Bytes bytes;
  put_element(bytes, Type::kStream, {fmt::format("{:08}", number), Bytes(value_bytes, 'v')});
  return bytes;
}

std::vector<Bytes> chunk_contents(const Chunks& chunks) {
  std::vector<Bytes> contents;
  for (std::uint64_t place = 0; place < chunks.size(); ++place) {
    if (const auto part = chunks.part(place); part.first == place) {
      contents.emplace_back(part.bytes);
    }
  }
  return contents;
}

std::map<std::uint32_t, Bytes> write_chunks(Chunks& chunks) {
  std::map<std::uint32_t, Bytes> written;
  std::vector<std::uint32_t> numbers;
  chunks.write([&](std::uint32_t number, const auto& node) { written[number] = node->bytes; },
               [&](std::uint32_t number) { written[number] = "gone"; }, numbers);
  return written;
}

TEST(ChunksTest, AppendingToAStreamEqualsInsertingAtItsEnd) {
  ChunkRoom room;
  room.most = 128;
  Prng prng(1);
  Chunks pushed(room, Type::kStream, 1, 1);
  Chunks inserted(room, Type::kStream, 1, 1);
  const auto sums_of = [](const Chunks& chunks) {
    const auto& sums = chunks.sums();
    return std::tuple(sums.elements, sums.bytes, sums.digest, sums.power, sums.hot, sums.dirty,
                      sums.first, sums.chunks, sums.cold);
  };
  std::optional<Chunks> copy;
  std::vector<Bytes> copied;
  for (int i = 0; i < 3000; ++i) {
    const auto element = stream_element(i, prng.below(prng.chance(1, 20) ? 200 : 20));
    pushed.push_back(element);
    inserted.insert(inserted.size(), element);
    ASSERT_EQ(sums_of(pushed), sums_of(inserted)) << i;
    if (prng.chance(1, 50)) {
      const auto count = std::min(prng.below(30), pushed.size());
      pushed.erase(0, count);
      inserted.erase(0, count);
    }
    if (prng.chance(1, 50)) {
      ASSERT_EQ(write_chunks(pushed), write_chunks(inserted)) << i;
    }
    if (prng.chance(1, 50)) {
      ASSERT_TRUE(!copy || chunk_contents(*copy) == copied) << "a copy changes with its original";
      copy.emplace(pushed);
      copied = chunk_contents(inserted);
    }
  }
  EXPECT_GT(pushed.sums().chunks, 64U) << "the tree has two levels of forks";
  EXPECT_EQ(chunk_contents(pushed), chunk_contents(inserted));
}

TEST(ChunksTest, AStreamChunkThatEndsEarlyKeepsNoUnusedRoom) {
  const ChunkRoom room;
  Chunks chunks(room, Type::kStream, 1, 1);
  for (int i = 0; i < 30; ++i) {
    chunks.push_back(stream_element(i, i % 3 == 2 ? room.most : 20));
  }
  std::size_t capacity = 0;
  std::vector<std::uint32_t> numbers;
  chunks.write([&](std::uint32_t, const auto& node) { capacity += node->bytes.capacity(); },
               [](std::uint32_t) {}, numbers);
  EXPECT_LE(4 * capacity, 5 * chunks.sums().bytes);
}

TEST(ChunksTest, NumbersThatWrapAroundAvoidThoseInUse) {
  ChunkRoom room;
  room.most = 64;
  const auto element = packed({Bytes(60, 'x')});
  for (const std::uint32_t odd : {0U, 1U}) {
    std::set<std::uint32_t> on_disk = {2 + odd, 6 + odd, UINT32_MAX - 5 + odd};
    std::vector<Chunks::Branch> loaded;
    loaded.reserve(on_disk.size());
    for (const auto number : on_disk) {
      loaded.push_back(Chunks::load(Type::kList, number, element, false));
    }
    Chunks chunks(room, Type::kList, 1, 2 - odd);
    chunks.load(std::move(loaded));
    for (int round = 0; round < 10; ++round) {
      chunks.push_back(element);
      chunks.push_back(element);
      chunks.erase(2, 1);
      std::vector<std::uint32_t> listed;
      chunks.write([&](std::uint32_t number, const auto&) { on_disk.insert(number); },
                   [&](std::uint32_t number) { on_disk.erase(number); }, listed);
      ASSERT_THAT(listed, ::testing::UnorderedElementsAreArray(on_disk));
      for (const auto number : listed) {
        ASSERT_TRUE(number != 0 && number % 2 == odd) << number;
      }
    }
    EXPECT_GT(on_disk.size(), 6U);
  }
}

Spec call(Call which, std::vector<Bytes> args) {
  const auto number = static_cast<std::uint8_t>(which);
  const auto op = cmd::kByCall[number]->op;
  return {op, std::move(args), kMayBeLarge, number};
}

// A machine whose collections are large from 200 bytes on, over a store. What it lacks is fetched.
class LargeTest : public ::testing::Test {
 protected:
  static constexpr std::size_t kChunkBytes = 50;
  static Options options(std::size_t chunk_bytes) {
    Options options;
    options.chunk_bytes = chunk_bytes;
    return options;
  }
  void fetch(std::vector<ColdRow>& missing) {
    for (const auto& row : missing) {
      ASSERT_TRUE(machine_.restore(
          row,
          store_->find_rows(kTestPartition, machine_.generation(), {row.key}).value().front()));
    }
    fetched_ += missing.size();
    missing.clear();
  }
  std::string run(const Spec& spec) {
    std::vector<ColdRow> missing;
    if (!is_write(spec.op)) {
      for (machine_.missing(spec.command(), missing); !missing.empty() && !HasFailure();
           machine_.missing(spec.command(), missing)) {
        fetch(missing);
      }
      return log_->run(spec);
    }
    Entry entry;
    entry.type = EntryType::kCommands;
    entry.index = machine_.applied().next();
    entry.stamp = log_->now;
    entry.payload = share(run_of(kTestClient, log_->seq, {spec}));
    const auto look = [&] {
      machine_.missing(entry, missing);
      if (missing.empty()) {
        machine_.try_out(
            entry, [](ClientId, std::uint64_t, bool, const Machine::Visit&) {}, missing);
      }
      return !missing.empty();
    };
    while (look() && !HasFailure()) {
      fetch(missing);
    }
    return log_->run(spec);
  }
  void restart() {
    const auto digest = machine_.digest();
    machine_ = reload(*store_, options(kChunkBytes));
    ASSERT_EQ(machine_.digest(), digest);
    auto log = std::make_unique<TestLog>(machine_);
    log->now = log_->now;
    log->seq = log_->seq;
    log_ = std::move(log);
  }

  std::unique_ptr<store::Store> store_ = store::open_mem();
  Machine machine_{kTestPartition, options(kChunkBytes)};
  std::unique_ptr<TestLog> log_ = std::make_unique<TestLog>(machine_);
  std::size_t fetched_ = 0;
};

class Draw {
 public:
  explicit Draw(std::uint64_t seed) : prng(seed) {}

  Bytes element() { return "e" + std::to_string(prng.below(300)); }
  Bytes number(std::int64_t most) {
    return std::to_string(static_cast<std::int64_t>(prng.below(2 * most + 1)) - most);
  }
  std::vector<Bytes> with(const Bytes& key, std::size_t most, bool scored = false) {
    std::vector<Bytes> args{key};
    for (auto left = 1 + prng.below(most); left > 0; --left) {
      if (scored) {
        args.push_back(number(50));
      }
      args.push_back(element());
    }
    return args;
  }
  Bytes one(const std::vector<Bytes>& choices) { return choices[prng.below(choices.size())]; }

  Spec list() {
    const auto key = one({"l1", "l2"}), other = one({"l1", "l2"});
    const auto end = one({"LEFT", "RIGHT"}), end2 = one({"LEFT", "RIGHT"});
    const std::vector<Spec> specs = {
        call(Call::lpush, with(key, 9)),
        call(Call::rpush, with(key, 9)),
        call(Call::rpush, with(key, 2)),
        call(Call::lpop, {key}),
        call(Call::rpop, {key, std::to_string(prng.below(20))}),
        call(Call::lmove, {key, other, end, end2}),
        call(Call::rpoplpush, {key, other}),
        call(Call::lset, {key, number(90), element()}),
        call(Call::lrem, {key, number(3), element()}),
        call(Call::linsert, {key, one({"BEFORE", "AFTER"}), element(), element()}),
        call(Call::lindex, {key, number(90)}),
        call(Call::lrange, {key, number(90), number(90)}),
        call(Call::lpos, {key, element(), "RANK", one({"1", "2", "-1", "-2"}), "COUNT",
                          one({"0", "1", "2"}), "MAXLEN", one({"0", "50"})}),
        call(Call::ltrim, {key, std::to_string(prng.below(10)), "-2"}),
        call(Call::llen, {key}),
    };
    return specs[prng.below(specs.size())];
  }
  Spec zset() {
    const auto key = one({"z1", "z2"}), other = one({"z1", "z2", "s1"});
    const Bytes low = one({"-inf", "(-20", "-5", "0"}), high = one({"+inf", "(20", "5", "0"});
    const std::vector<Spec> specs = {
        call(Call::zadd, with(key, 9, true)),
        call(Call::zadd, with(key, 9, true)),
        call(Call::zadd, {key, one({"NX", "XX", "GT", "LT"}), "CH", number(50), element()}),
        call(Call::zincrby, {key, number(30), element()}),
        call(Call::zrem, with(key, 4)),
        call(Call::zpopmin, {key}),
        call(Call::zpopmax, {key, std::to_string(prng.below(5))}),
        call(Call::zscore, {key, element()}),
        call(Call::zmscore, with(key, 4)),
        call(Call::zrank, {key, element()}),
        call(Call::zrevrank, {key, element()}),
        call(Call::zrange, {key, number(90), number(90), "WITHSCORES"}),
        call(Call::zrevrange, {key, number(90), number(90)}),
        call(Call::zrangebyscore, {key, low, high, "LIMIT", number(3), number(9)}),
        call(Call::zrevrangebyscore, {key, high, low, "LIMIT", number(3), number(9)}),
        call(Call::zcount, {key, low, high}),
        call(Call::zremrangebyrank, {key, number(90), number(5)}),
        call(Call::zremrangebyscore, {key, one({"-3", "(40"}), one({"2", "50"})}),
        call(Call::zunionstore, {key, "2", key, other}),
        call(Call::zinterstore, {key, "2", key, other, "WEIGHTS", "1", "2"}),
        call(Call::zrangestore, {key, other == "s1" ? "z1" : other, "0", "-1"}),
    };
    return specs[prng.below(specs.size())];
  }
  // Whose replies may have another order.
  Spec unordered() {
    const auto hash = one({"h1", "h2"});
    const auto set = one({"s1", "s2"}), other = one({"s1", "s2", "s3"});
    const auto field = element();
    const std::vector<Spec> specs = {
        call(Call::hset, {hash, element(), element(), field, element(), field, element()}),
        call(Call::hset, {hash, element(), element()}),
        call(Call::hsetnx, {hash, element(), Bytes(prng.below(90), 'x')}),
        call(Call::hdel, with(hash, 4)),
        call(Call::hincrby, {hash, "n" + number(9), number(9)}),
        call(Call::hget, {hash, element()}),
        call(Call::hmget, with(hash, 4)),
        call(Call::hgetall, {hash}),
        call(Call::hlen, {hash}),
        call(Call::hstrlen, {hash, element()}),
        call(Call::sadd, with(set, 9)),
        call(Call::sadd, with(set, 9)),
        call(Call::sadd, {set, number(90)}),
        call(Call::srem, with(set, 4)),
        call(Call::smove, {set, other, element()}),
        call(Call::sismember, {set, element()}),
        call(Call::smismember, with(set, 4)),
        call(Call::smembers, {set}),
        call(Call::scard, {set}),
        call(Call::sinter, {set, other}),
        call(Call::sdiff, {set, other}),
        call(Call::sunionstore, {"s3", set, other}),
        call(Call::sinterstore, {"s3", set, other}),
        call(Call::sdiffstore, {set, set, other}),
    };
    return specs[prng.below(specs.size())];
  }
  Spec generic() {
    const auto key = one({"l1", "z1", "h1", "s1"}), to = one({"l2", "z2", "h2", "s2"});
    if (key[0] != to[0]) {
      return call(Call::object, {"ENCODING", key});
    }
    const std::vector<Spec> specs = {
        call(Call::rename, {key, to}),
        call(Call::rename, {to, key}),
        call(Call::copy, {key, to, "REPLACE"}),
        {Op::kDel, {key}},
        {Op::kExpire, {key}, kRelativeTtl, 40},
        {Op::kPersist, {key}},
        {Op::kTtl, {to}, 0, 1},
        call(Call::sort, {key, "ALPHA"}),
        {Op::kSet, {key, "text"}},
        {Op::kType, {key}},
    };
    return specs[prng.below(specs.size())];
  }

  Prng prng;
};

// The letters of a reply in order: equal for replies that differ in their elements' order.
std::string letters(std::string reply) {
  std::sort(reply.begin(), reply.end());
  return reply;
}

// Checkpoints, restarts and cold chunks come at any time.
TEST_F(LargeTest, NobodySeesHowACollectionIsKept) {
  Machine whole(kTestPartition, options(std::size_t{1} << 30));
  TestLog beside(whole);
  Draw draw(3);
  std::size_t large = 0;
  for (int i = 0; i < 60'000; ++i) {
    const auto kind = draw.prng.below(20);
    const auto spec = kind == 0   ? draw.generic()
                      : kind < 6  ? draw.list()
                      : kind < 13 ? draw.zset()
                                  : draw.unordered();
    const auto reply = run(spec);
    const auto expected = beside.run(spec);
    ASSERT_FALSE(HasFailure()) << i << " " << spec.number << " " << spec.args[0];
    ASSERT_EQ(letters(reply), letters(expected)) << i << " " << spec.number << " " << spec.args[0];
    if (kind > 0 && kind < 13) {
      ASSERT_EQ(reply, expected) << i << " " << spec.number << " " << spec.args[0];
    }
    if (draw.prng.chance(1, 50)) {
      log_->pass(9);
      beside.pass(9);
    }
    if (draw.prng.chance(1, 10)) {
      checkpoint(machine_, *store_);
      large += machine_.cold();
      draw.prng.chance(1, 30) ? restart() : void(machine_.evict(draw.prng.below(60)));
    }
    while (machine_.free_some()) {
    }
  }
  EXPECT_GT(large, 1000U);
  EXPECT_GT(fetched_, 1000U);
}

std::vector<Bytes> many(const Bytes& key, int count, bool scored = false) {
  std::vector<Bytes> args{key};
  for (int i = 0; i < count; ++i) {
    if (scored) {
      args.push_back(std::to_string(i % 100));
    }
    args.push_back("member" + std::to_string(i));
  }
  return args;
}

// Bytes of the rows that the next checkpoint writes.
std::size_t written(Machine& machine, store::Store& store) {
  store::Batch batch;
  machine.take_dirty({}, batch);
  EXPECT_TRUE(store.write({&batch}));
  std::size_t bytes = 0;
  for (const auto& operation : batch.operations) {
    if (const auto* changes = std::get_if<store::ChangeRows>(&operation)) {
      changes->changes.each(
          [&](ByteView key, ByteView value) { bytes += key.size() + value.size(); },
          [&](ByteView key) { bytes += key.size(); });
    }
  }
  return bytes;
}

TEST_F(LargeTest, ACheckpointWritesWhatChanged) {
  machine_ = Machine(kTestPartition, options(1024));
  log_ = std::make_unique<TestLog>(machine_);
  log_->run(call(Call::zadd, many("z", 50'000, true)));
  log_->run(call(Call::rpush, many("l", 50'000)));
  const auto all = written(machine_, *store_);
  EXPECT_GT(all, 1'500'000U);
  log_->run(call(Call::zincrby, {"z", "7", "member77"}));
  log_->run(call(Call::linsert, {"l", "AFTER", "member777", "x"}));
  log_->run(call(Call::rpop, {"l"}));
  EXPECT_LT(written(machine_, *store_), all / 30);
  log_->run(call(Call::rename, {"l", "m"}));
  EXPECT_LT(written(machine_, *store_), 3000U);
  EXPECT_EQ(reload(*store_, options(1024)).digest(), machine_.digest());
}

TEST_F(LargeTest, AnElementComesBackNeitherFromTheDiskNorFromATransaction) {
  log_->run(call(Call::rpush, many("l", 200)));
  checkpoint(machine_, *store_);
  log_->run({Op::kDel, {"l"}});
  log_->run(call(Call::rpush, many("l", 100)));
  checkpoint(machine_, *store_);
  restart();
  EXPECT_EQ(log_->run(call(Call::llen, {"l"})), ":100");
  log_->run(call(Call::ltrim, {"l", "50", "-1"}));
  checkpoint(machine_, *store_);
  restart();
  EXPECT_EQ(log_->run(call(Call::lindex, {"l", "0"})), "\"member50\"");
  log_->run({Op::kDel, {"l"}});
  checkpoint(machine_, *store_);
  std::size_t rows = 0;
  for (auto row = store_->rows(kTestPartition, machine_.generation()); row->valid(); row->next()) {
    rows += row->key().starts_with('c') ? 0 : 1;
  }
  EXPECT_EQ(rows, 0U);
}

TEST_F(LargeTest, RowsThatDoNotBelongTogetherAreDamage) {
  log_->run(call(Call::rpush, many("l", 100)));
  checkpoint(machine_, *store_);
  std::vector<std::pair<Bytes, Bytes>> rows;
  for (auto row = store_->rows(kTestPartition, machine_.generation()); row->valid(); row->next()) {
    rows.emplace_back(row->key(), row->value());
  }
  ASSERT_GT(rows.size(), 4U);
  const auto loads = [&rows](std::size_t missing, std::size_t other) {
    Machine machine(kTestPartition, options(kChunkBytes));
    bool whole = true;
    for (std::size_t i = 0; i < rows.size(); ++i) {
      whole = whole && (i == missing ||
                        machine.load_row(rows[i].first, rows[i == other ? i + 1 : i].second));
    }
    return machine.load_record({Generation(1), Index(1), Term(1), WallMs(), {}}) && whole;
  };
  const auto chunk = std::find_if(rows.begin(), rows.end(),
                                  [](const auto& row) { return row.first.starts_with('e'); }) -
                     rows.begin();
  const auto at = static_cast<std::size_t>(chunk);
  EXPECT_TRUE(loads(rows.size(), rows.size()));
  EXPECT_FALSE(loads(at, rows.size()));               // a chunk is missing
  EXPECT_FALSE(loads(rows.size() - 1, rows.size()));  // the row that names them is
  EXPECT_FALSE(loads(rows.size(), at));               // a chunk is another one
}

TEST_F(LargeTest, AnUnchangedFieldDoesNotRewriteItsChunk) {
  log_->run(call(Call::hset, many("h", 200, true)));
  checkpoint(machine_, *store_);
  EXPECT_EQ(log_->run(call(Call::hset, {"h", "7", "member107"})), ":0");
  EXPECT_EQ(machine_.dirty_chunk_bytes(), 0U);
  EXPECT_EQ(log_->run(call(Call::hset, {"h", "7", "other"})), ":0");
  EXPECT_GT(machine_.dirty_chunk_bytes(), 0U);
}

TEST_F(LargeTest, AScanMeetsWhatIsThereThroughout) {
  log_->run(call(Call::hset, [] {
    std::vector<Bytes> args{"h"};
    for (int i = 0; i < 1000; ++i) {
      args.push_back("f" + std::to_string(i));
      args.push_back("v");
    }
    return args;
  }()));
  Bytes cursor = "0";
  std::string seen;
  int round = 0;
  do {
    const auto reply = log_->run(call(Call::hscan, {"h", cursor, "COUNT", "20"}));
    const auto end = reply.find('"', 2);
    cursor = reply.substr(2, end - 2);
    seen += reply.substr(end);
    log_->run(call(Call::hdel, {"h", "f" + std::to_string(2 * round)}));
    log_->run(call(Call::hset, {"h", "new" + std::to_string(round), "v"}));
    ++round;
  } while (cursor != "0" && round < 200);
  EXPECT_GT(round, 20);
  EXPECT_LT(round, 100);
  for (int i = 1; i < 1000; i += 2) {
    ASSERT_NE(seen.find("\"f" + std::to_string(i) + "\""), std::string::npos) << i;
  }
}

}  // namespace
}  // namespace kvorum::kv::large_test
