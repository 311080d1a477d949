// Commands cost what they touch, counted in cold chunks fetched and in dirty bytes. Each reply is
// compared with that of a reference machine, which keeps every value in one buffer.
#include <sstream>

#include "base/fiber.h"
#include "base/prng.h"
#include "kv/machine/test_log.h"
#include "kv/storage/string_value.h"
#include "kv/storage/undo.h"
#include "model/calls.h"
#include "store/mem.h"

namespace kvorum::kv::cost_test {
namespace {

constexpr std::size_t kChunk = 64;
constexpr std::size_t kPage = 4 * kChunk;

Spec call(Call which, const std::string& arguments) {
  const auto number = static_cast<std::uint8_t>(which);
  std::istringstream stream(arguments);
  return {cmd::kByCall[number]->op, std::vector<Bytes>(std::istream_iterator<Bytes>(stream), {}), 0,
          number};
}

// Counts the work that the command reports, in slices of a fiber.
TEST(SetDifference, TakesLinearWorkInTheNumberOfKeys) {
  const auto slices_for = [](int count) {
    Machine machine(kTestPartition, {});
    TestLog log(machine);
    auto add = spec_from("SADD all kept");
    auto difference = spec_from("SDIFF all");
    for (int i = 0; i < count; ++i) {
      add.args.push_back(fmt::format("member{:04}", i));
      difference.args.push_back(add.args.back());
      log.apply(spec_from(fmt::format("SADD {0} {0}", add.args.back())));
    }
    log.apply(add);
    Fiber fiber;
    int slices = 1;
    for (bool done = fiber.start([&] { EXPECT_EQ(log.run(difference), "[\"kept\"]"); }, 10'000);
         !done; done = fiber.resume()) {
      ++slices;
    }
    return slices;
  };
  EXPECT_LT(slices_for(2000), 6 * slices_for(500));
}

TEST(DeletedCollections, AreFreedWithinATransaction) {
  Options options;
  options.chunk_bytes = kChunk;
  options.free_slice = 1;
  Machine machine(kTestPartition, options);
  TestLog log(machine);
  for (int i = 0; i < 200; ++i) {
    log.apply(spec_from(fmt::format("SADD all member{}", i)));
  }
  Bytes commands;
  for (const auto* line : {"SUNIONSTORE copy all", "SUNIONSTORE copy all", "SADD other one"}) {
    commands += spec_from(line).encoded();
  }
  EXPECT_EQ(log.apply(Spec{Op::kExec, {"", commands}, 0, 3}), "[:200, :200, :1]");
  EXPECT_FALSE(machine.free_some());
}

TEST(CheckpointWork, CountsRowsThatWereEncodedBeforeTheirTurn) {
  Machine machine(kTestPartition, {});
  TestLog log(machine);
  const auto set_all = [&log](const char* value) {
    for (int i = 0; i < 2000; ++i) {
      log.apply(Spec{Op::kSet, {fmt::format("key{}", i), value}});
    }
  };
  set_all("old");
  machine.begin_checkpoint({});
  set_all("new");
  store::Batch batch;
  Fiber fiber;
  int slices = 1;
  const auto encode_all = [&] { EXPECT_TRUE(machine.continue_checkpoint(INT64_MAX, batch)); };
  for (bool done = fiber.start(encode_all, 10'000); !done; done = fiber.resume()) {
    ++slices;
  }
  EXPECT_GT(slices, 10);
}

class CostTest : public ::testing::Test {
 protected:
  std::string run(Spec spec, int flags = kMayBeLarge | kVersion6) {
    if (spec.op == Op::kAsk) {
      spec.flags |= flags;  // they select the format of DUMP; a read makes no pages
    }
    const auto expected = reference_log_.run(spec);
    spec.flags |= flags;
    fetched_ = trials_ = 0;
    for (auto cold = missing(spec); !cold.empty(); cold = missing(spec), ++trials_) {
      const auto before = machine_.cold();
      for (const auto& row : cold) {
        const auto stored = store_->find_rows(kTestPartition, machine_.generation(), {row.key});
        CHECK(machine_.restore(row, stored.value().front()));
      }
      fetched_ += before - machine_.cold();
    }
    auto reply = log_.run(spec);
    EXPECT_EQ(reply, expected) << describe(spec);
    return reply;
  }

  void evict_all() {
    checkpoint(machine_, *store_);
    while (machine_.evict(10'000)) {
    }
  }

  std::string run_cheaply(const Spec& spec, std::size_t max_chunks) {
    evict_all();
    auto reply = run(spec);
    EXPECT_LE(fetched_, max_chunks) << describe(spec);
    EXPECT_LE(machine_.dirty_bytes(), 3 * kPage) << describe(spec);
    return reply;
  }

  void restart() {
    checkpoint(machine_, *store_);
    const auto digest = machine_.digest();
    machine_ = reload(*store_, options_);
    EXPECT_EQ(machine_.digest(), digest);
  }

  void fill(Call which, std::string arguments, const char* pattern) {
    for (int i = 0; i < 2000; ++i) {
      arguments += fmt::format(fmt::runtime(pattern), i);
    }
    run(call(which, arguments));
  }

  const Options options_{.chunk_bytes = kChunk};
  Machine machine_{kTestPartition, options_};
  Machine reference_{kTestPartition, options_};
  std::size_t fetched_ = 0;
  std::size_t trials_ = 0;

 private:
  static std::string describe(const Spec& spec) {
    return fmt::format("op {} number {}: {:.40}", static_cast<int>(spec.op), spec.number,
                       fmt::join(spec.args, " "));
  }

  std::vector<ColdRow> missing(const Spec& spec) {
    std::vector<ColdRow> cold;
    machine_.missing(spec.command(), cold);
    if (cold.empty() && is_write(spec.op)) {
      const Entry entry{Term(3), machine_.applied().next(), EntryType::kCommands, log_.now,
                        share(run_of(kTestClient, log_.seq, {spec}))};
      machine_.try_out(entry, [](ClientId, std::uint64_t, bool, const Machine::Visit&) {}, cold);
    }
    return cold;
  }

  std::unique_ptr<store::Store> store_ = store::open_mem();
  TestLog log_{machine_};
  TestLog reference_log_{reference_};
};

TEST_F(CostTest, PartialAccessToAStringTouchesOnlyItsPages) {
  run(call(Call::setbit, "s 800000 1"));
  EXPECT_EQ(run_cheaply(call(Call::setbit, "s 9 1"), 1), ":0");
  EXPECT_EQ(run_cheaply(call(Call::getbit, "s 9"), 1), ":1");
  EXPECT_EQ(run_cheaply(call(Call::bitpos, "s 1"), 1), ":9");
  EXPECT_EQ(run_cheaply({Op::kAppend, {"s", "end"}}, 1), ":100004");
  EXPECT_EQ(run_cheaply({Op::kSetRange, {"s", "abcd"}, 0, 510}, 2), ":100004");
  EXPECT_EQ(run_cheaply({Op::kGetRange, {"s"}, 0, 511, 513}, 2), "\"bcd\"");
  EXPECT_EQ(run_cheaply(call(Call::bitcount, "s 510 513"), 2), ":13");
  EXPECT_EQ(run_cheaply(call(Call::bitfield, "s INCRBY u16 8190 777"), 2), "[:777]");
  EXPECT_EQ(run_cheaply(call(Call::bitfield_ro, "s GET u16 8190"), 2), "[:777]");
  EXPECT_EQ(run_cheaply({Op::kStrLen, {"s"}}, 0), ":100004");
  EXPECT_EQ(run(call(Call::bitpos, "s 1 2000")), ":800000");
  EXPECT_LE(trials_, 6U);
}

TEST_F(CostTest, IntersectionsOfColdSetsEqualThoseOfPackedOnes) {
  fill(Call::sadd, "all", " m{}");
  fill(Call::sadd, "tens", " m{}0");
  fill(Call::zadd, "scored", " {0} m{0}");
  for (const auto& spec :
       {call(Call::sintercard, "2 all tens"), call(Call::zintercard, "3 scored tens all"),
        call(Call::zintercard, "2 tens scored"), call(Call::sinterstore, "out tens all")}) {
    evict_all();
    EXPECT_EQ(run(spec), ":199");
  }
  evict_all();
  EXPECT_EQ(run(call(Call::sdiffstore, "out all tens")), ":1801");
}

TEST_F(CostTest, RepeatedRenamesAndTtlChangesDoNotRewriteALongString) {
  const Spec expire{Op::kExpire, {"a"}, kRelativeTtl, 5000};
  run({Op::kMSet, {"a", Bytes(100 * kPage, 'a'), "b", Bytes(100 * kPage, 'b')}});
  run(expire);
  EXPECT_EQ(machine_.digest(), reference_.digest()) << "both strings are still flat";
  run(expire);
  run_cheaply(expire, 0);
  run_cheaply({Op::kPersist, {"a"}}, 0);
  run(call(Call::rename, "b c"));
  run_cheaply(call(Call::rename, "c d"), 0);
  restart();
  run({Op::kMGet, {"a", "b", "c", "d"}});
}

TEST_F(CostTest, CommandsOfOlderVersionsLeaveStringsFlat) {
  run(call(Call::setbit, "s 800000 1"), kMayBeLarge);
  run(call(Call::bitfield, "s SET u8 0 1"), kMayBeLarge);
  run(call(Call::rename, "s t"), kMayBeLarge);
  run({Op::kAppend, {"t", "x"}}, 0);
  EXPECT_EQ(machine_.dirty_chunk_bytes(), 0U);
  run({Op::kAppend, {"t", "x"}});
  EXPECT_GT(machine_.dirty_chunk_bytes(), 100'000U);
}

Spec random_string_command(Prng& prng) {
  const auto key = fmt::format("k{}", prng.below(3));
  const auto two_keys = fmt::format("{} k{}", key, prng.below(3));
  const auto offset = [&] {  // often next to a page boundary
    return static_cast<std::int64_t>(kPage * prng.below(8) + kPage -
                                     prng.below(prng.chance(1, 2) ? 3 : kPage));
  };
  const auto bit = [&] { return 8 * offset() + static_cast<std::int64_t>(prng.below(8)); };
  const auto length = prng.below(prng.chance(1, 4) ? 3 * kPage : 3);
  const Bytes value(length, static_cast<char>(prng.next()));
  const Spec choices[] = {
      {Op::kSet, {key, value, "7"}, kReturnOld},
      {Op::kAppend, {key, value}},
      {Op::kSetRange, {key, value}, 0, offset()},
      {Op::kGetRange, {key}, 0, offset(), offset()},
      {Op::kGetEx, {key}, kRelativeTtl, offset()},
      {Op::kTtl, {key}},
      {Op::kType, {key}},
      {Op::kSearch, {key}},
      {Op::kIncrBy, {key}, 0, 1},
      call(Call::setbit, fmt::format("{} {} {}", key, bit(), prng.below(2))),
      call(Call::bitcount, fmt::format("{} {} {} BIT", key, bit(), bit())),
      call(Call::bitpos, fmt::format("{} {} {} -2 BIT", key, prng.below(2), bit())),
      call(Call::bitfield,
           fmt::format("{0} INCRBY i64 {1} -3 GET u9 {1} OVERFLOW FAIL SET u2 {2} 9", key, bit(),
                       bit())),
      call(Call::bitop, "XOR k0 " + two_keys),
      call(Call::rename, two_keys),
      call(Call::copy, two_keys + " REPLACE"),
      call(Call::dump, key),
      call(Call::llen, key),
      call(Call::object, "ENCODING " + key),
      call(Call::memory, "USAGE " + key),
  };
  return choices[prng.below(std::size(choices))];
}

TEST_F(CostTest, PagedStringsBehaveLikeFlatOnes) {
  Prng prng(1);
  for (int i = 1; i <= 3000 && !HasFailure(); ++i) {
    run(random_string_command(prng), i % 5 == 0 ? 0 : kVersion6);
    const Spec get{Op::kGet, {fmt::format("k{}", i % 3)}};
    run(get);
    NoReply ignored;
    EXPECT_EQ(machine_.read(get.command(), {}, ignored).tag,
              reference_.read(get.command(), {}, ignored).tag);
    if (i % 100 == 0) {
      restart();
    } else if (i % 7 == 0) {
      evict_all();
    }
  }
}

TEST_F(CostTest, SparseStringsBehaveLikeFlatOnes) {
  constexpr int kCurrent = kVersion6 | kVersion7;
  Prng prng(2);
  int sparse = 0;
  for (int i = 1; i <= 3000 && !HasFailure(); ++i) {
    const auto spec = random_string_command(prng);
    const bool shows_representation =
        spec.op == Op::kAsk && (spec.number == static_cast<std::int64_t>(Call::dump) ||
                                spec.number == static_cast<std::int64_t>(Call::memory));
    // The reference gives the key a new version even if SETBIT leaves it as it was.
    if (!shows_representation && spec.op != Op::kSearch) {
      run(spec, i % 5 == 0 ? kVersion6 : kCurrent);
    }
    const auto key = fmt::format("k{}", i % 3);
    run(call(Call::bitcount, key));
    run({Op::kGet, {key}});
    sparse += SparseString::of(machine_.table(), machine_.table().find(key)) ? 1 : 0;
    if (i % 100 == 0) {
      restart();
    } else if (i % 7 == 0) {
      evict_all();
    }
  }
  EXPECT_GT(sparse, 100);
}

TEST_F(CostTest, ASparseStringFetchesOnlyThePagesThatACommandTouches) {
  constexpr int kCurrent = kVersion6 | kVersion7;
  for (std::size_t page = 400; page > 0; page -= 2) {
    run(call(Call::setbit, fmt::format("s {} 1", 8 * kPage * page)), kCurrent);
  }
  EXPECT_EQ(run_cheaply(call(Call::bitcount, "s"), 0), ":200");
  EXPECT_EQ(run_cheaply(call(Call::setbit, fmt::format("s {} 1", 8 * kPage * 7)), 0), ":0");
  EXPECT_EQ(run_cheaply(call(Call::setbit, fmt::format("s {} 0", 8 * kPage * 8)), 1), ":1");
  EXPECT_EQ(run_cheaply(call(Call::bitpos, "s 1"), 1), fmt::format(":{}", 8 * kPage * 2));
  evict_all();
  run(call(Call::bitop, "XOR t s absent"));
  EXPECT_EQ(trials_, 1U);
  restart();
  run({Op::kMGet, {"s", "t"}});
}

TEST_F(CostTest, CommandsThatInterpretAStringReadItsPages) {
  const auto number = "1." + Bytes(5 * kPage, '0');
  run({Op::kAppend, {"n1", number}});
  run({Op::kSet, {"short", "x.00"}});
  run(call(Call::rpush, "list 1"));
  EXPECT_EQ(run(call(Call::lcs, "n1 short")), "\".00\"");
  EXPECT_EQ(run(call(Call::sort_ro, "list GET n*")), "[\"" + number + "\"]");
  run(call(Call::copy, "n1 n2"));
  EXPECT_EQ(run({Op::kCas, {"n2", number, "new"}}), ":1");
  EXPECT_EQ(run({Op::kIncrByFloat, {"n1", "1"}}), "\"2\"");
  run({Op::kSet, {"sketch", Bytes("HYLL").append(12300, '\0')}});  // dense
  run(call(Call::pfadd, "sketch a b"));
  run({Op::kSetRange, {"sketch", "H"}});
  evict_all();
  run(call(Call::pfadd, "sketch c"));
  EXPECT_EQ(run(call(Call::pfcount, "sketch")), ":3");
}

TEST(PagedStringTest, NestedUndoCopiesOnlyTheWrittenPages) {
  Table table(kChunk);
  Command command;
  command.flags = kVersion6;
  StringWriter writer(table, KeyRef("s"), command, Version{1});
  const auto value = [&] { return StringValue(table, table.find("s")); };
  const auto address_of_untouched_page = [&]() -> const void* {
    return value().parts({kPage, kPage + 1})[0].data();
  };
  const Bytes original(100 * kPage, 'a');
  writer.write(0, original);
  const auto digest = table.digest();
  const auto* const address = address_of_untouched_page();
  Undo outer(table);
  writer.write(0, "b");
  {
    Undo inner(table);
    writer.write(original.size() + kPage, "c");
    inner.roll_back();
  }
  EXPECT_EQ(value().read(), "b" + original.substr(1));
  EXPECT_NE(table.digest(), digest);
  outer.roll_back();
  EXPECT_EQ(value().read(), original);
  EXPECT_EQ(table.digest(), digest);
  EXPECT_EQ(address_of_untouched_page(), address);
}

TEST_F(CostTest, LookupsOfSeveralMembersReadOneChunkEach) {
  fill(Call::hset, "h", " m{0} v{0}");
  fill(Call::sadd, "s", " m{0}");
  fill(Call::zadd, "z", " {0} m{0}");
  EXPECT_EQ(run_cheaply(call(Call::hmget, "h m5 no m5"), 2), "[\"v5\", nil, \"v5\"]");
  EXPECT_EQ(run_cheaply(call(Call::smismember, "s m5 no"), 2), "[:1, :0]");
  EXPECT_EQ(run_cheaply(call(Call::zmscore, "z m5 no"), 2), "[\"5\", nil]");
  run_cheaply(call(Call::geopos, "z m5 no"), 2);
}

TEST_F(CostTest, IntersectionsAndDifferencesCostTheSmallInput) {
  fill(Call::sadd, "s", " m{0}");
  fill(Call::zadd, "z", " {0} m{0}");
  run(call(Call::sadd, "few m5 no"));
  EXPECT_EQ(run_cheaply(call(Call::sinter, "s few"), 3), "[\"m5\"]");
  EXPECT_EQ(run_cheaply(call(Call::zinter, "3 z few s WEIGHTS 2 3 4 WITHSCORES"), 5),
            "[\"m5\", \"17\"]");
  EXPECT_EQ(run_cheaply(call(Call::zdiff, "2 few z WITHSCORES"), 3), "[\"no\", \"1\"]");
  EXPECT_EQ(run_cheaply(call(Call::zinterstore, "out 2 z few"), 3), ":1");
  EXPECT_EQ(run_cheaply(call(Call::sintercard, "2 s s LIMIT 2"), 4), ":2");
  EXPECT_EQ(run_cheaply(call(Call::zintercard, "2 z z LIMIT 2"), 12), ":2");
  EXPECT_EQ(run(call(Call::zintercard, "2 z s LIMIT 5000")), ":2000");
  EXPECT_LE(trials_, 16U);
}

TEST_F(CostTest, ListSearchesStopAtAnEarlyMatchFromEitherEnd) {
  fill(Call::rpush, "l", " m{0} x");
  EXPECT_EQ(run_cheaply(call(Call::lpos, "l m1"), 3), ":2");
  EXPECT_EQ(run_cheaply(call(Call::lpos, "l x RANK -8 COUNT 2"), 8), "[:3985, :3983]");
  EXPECT_EQ(run_cheaply(call(Call::lrem, "l -2 x"), 3), ":2");
  EXPECT_EQ(run(call(Call::lrange, "l -3 -1")), "[\"x\", \"m1998\", \"m1999\"]");
  EXPECT_EQ(run_cheaply(call(Call::lrem, "l 1 m1"), 3), ":1");
  EXPECT_EQ(run_cheaply(call(Call::linsert, "l AFTER m2 new"), 3), ":3998");
  EXPECT_EQ(run(call(Call::lpos, "l m0 RANK -1")), ":0");
  EXPECT_LE(trials_, 6U);
}

TEST_F(CostTest, ShortElementsDoNotRewriteALongNeighbor) {
  const Bytes value(20'000, 'v');
  run(call(Call::hset, "h long " + value));
  run(call(Call::rpush, "l " + value));
  for (int i = 0; i < 20; ++i) {
    run_cheaply(call(Call::hset, fmt::format("h f{} 1", i)), 2);
    run_cheaply(call(i % 2 == 0 ? Call::lpush : Call::rpush, fmt::format("l {}", i)), 1);
  }
  restart();
  run(call(Call::lrange, "l 0 -1"));
  run(call(Call::hmget, "h f0 f1 f2 f19 long"));
}

TEST_F(CostTest, GeoSearchesReadOnlyTheNeighborhood) {
  fill(Call::geoadd, "g", " {0}e-2 45 m{0}");
  EXPECT_EQ(run_cheaply(call(Call::georadius_ro, "g 10 45 1 km"), 8),
            "[\"m999\", \"m1000\", \"m1001\"]");
  EXPECT_EQ(run_cheaply(call(Call::geosearch, "g FROMMEMBER m7 BYBOX 1 1 km"), 8), "[\"m7\"]");
}

TEST_F(CostTest, GeoSearchesFindWhatAFullScanFinds) {
  Prng prng(1);
  // Clustered at every scale around zero and both ends of the axis.
  const auto coordinate = [&](double limit) {
    const auto offset = limit * static_cast<double>(prng.below(1000)) / 1000;
    const auto scaled = offset / (1 << 4 * prng.below(6));
    const auto value = prng.chance(1, 3) ? scaled : limit - scaled;
    return prng.chance(1, 2) ? value : -value;
  };
  const auto point = [&] { return fmt::format("{} {}", coordinate(180), coordinate(85.05112878)); };
  const auto meters = [&] { return prng.below(std::uint64_t{2} << prng.below(26)); };
  std::string members = "g";
  for (int i = 0; i < 600; ++i) {
    members += fmt::format(" {} m{}", point(), i);
  }
  ASSERT_EQ(run(call(Call::geoadd, members)), ":600");
  for (int i = 0; i < 400 && !HasFailure(); ++i) {
    run(call(Call::georadius_ro, fmt::format("g {} {} m", point(), meters())));
    run(call(Call::geosearch,
             fmt::format("g FROMLONLAT {} BYBOX {} {} m", point(), meters(), meters())));
  }
  run(call(Call::georadius_ro, "g 0 0 inf m"));
}

}  // namespace
}  // namespace kvorum::kv::cost_test
