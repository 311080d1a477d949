// Children that take over their parent's memory, beside those that load their stored records.
#include "kv/machine/hand_over.h"

#include <array>
#include <tuple>

#include "base/fiber.h"
#include "base/prng.h"
#include "kv/commands/scripts.h"
#include "kv/machine/test_log.h"
#include "kv/storage/rewriter.h"
#include "kv/storage/table.h"

namespace kvorum::kv::hand_over_test {
namespace {

const PartitionRange kChildren(PartitionId(5), 3);
const Division kInThree{kTestPartition, kChildren, kChildren};
const Options kOptions{.chunk_bytes = 50};
constexpr int kTags = 12;

Spec current_spec(const std::string& line) {
  auto spec = spec_from(line);
  auto command = spec.command();
  mark_version6(command);
  mark_version7(command);
  spec.flags = static_cast<int>(command.flags);
  return spec;
}

struct StoredMachine {
  StoredMachine(PartitionId partition, std::unique_ptr<Machine> state,
                std::unique_ptr<store::Store> disk)
      : id(partition), machine(std::move(state)), store(std::move(disk)), log(*machine) {
    log.now = std::max(log.now, machine->log_time());
    log.seq = machine->next_of(kTestClient);
  }

  Machine::Record record() const {
    return Machine::decode(store->partition_record(id).value().value()).value();
  }

  // Fetches the cold data that the command needs first.
  std::string run(const Spec& spec) {
    Entry entry;
    entry.type = EntryType::kCommands;
    entry.index = machine->applied().next();
    entry.stamp = log.now;
    entry.payload = share(run_of(kTestClient, log.seq, {spec}));
    for (std::vector<ColdRow> missing; machine->cold() > 0; missing.clear()) {
      machine->missing(entry, missing);
      if (missing.empty()) {
        machine->try_out(
            entry, [](ClientId, std::uint64_t, bool, const Machine::Visit&) {}, missing);
      }
      if (missing.empty() || testing::Test::HasFailure()) {
        break;
      }
      for (const auto& row : missing) {
        const auto stored = store->find_rows(id, machine->stored_generation(), {row.key});
        EXPECT_TRUE(machine->restore(row, stored.value().front()));
      }
    }
    return log.apply(spec);
  }

  void save() const { checkpoint(*machine, *store); }

  void evict_all() const {
    while (machine->evict(1000)) {
    }
  }

  void rewrite() const {
    const auto copy = machine->generation().next();
    machine->begin_rewrite();
    store::RowChanges rows;
    while (!machine->rewriter()->copy(INT64_MAX, rows)) {
    }
    EXPECT_TRUE(machine->rewriter()->is_intact());
    const store::Batch batch{{store::ChangeRows{id, copy, std::move(rows)}}};
    EXPECT_TRUE(store->write({&batch}));
    machine->finish_rewrite(copy);
    save();
  }

  PartitionId id;
  std::unique_ptr<Machine> machine;
  std::unique_ptr<store::Store> store;
  TestLog log;
};

std::unique_ptr<Machine> load(const store::Store& store, PartitionId id,
                              const Machine::Record& record, bool cold = false) {
  auto machine = std::make_unique<Machine>(id, kOptions);
  for (auto rows = store.rows(id, record.generation); rows->valid(); rows->next()) {
    EXPECT_TRUE(machine->load_row(rows->key(), rows->value(), cold));
  }
  EXPECT_TRUE(machine->load_record(record));
  EXPECT_TRUE(machine->has_digest_of(record));
  return machine;
}

auto statistics_of(const Machine& machine) {
  const auto& table = machine.table();
  return std::tuple(machine.digest(), machine.state_digest(), machine.size(), machine.key_bytes(),
                    table.logical_bytes(), machine.expiring().rows(), machine.expiring().sum(),
                    machine.expiring_hashes(), machine.once_bytes(), table.may_hold_queue(),
                    table.may_have_sparse_string(), machine.scripts().loaded_bytes(),
                    machine.last_version().packed, machine.applied().value(),
                    machine.applied_term().value());
}

void expect_equal(const Machine& walked, const Machine& loaded) {
  EXPECT_EQ(statistics_of(walked), statistics_of(loaded));
  EXPECT_TRUE(walked.next_deadline() == loaded.next_deadline());
  EXPECT_TRUE(walked.clock_offset() == loaded.clock_offset());
}

class HandOver : public testing::Test {
 protected:
  struct Child {
    std::unique_ptr<StoredMachine> walked;
    std::unique_ptr<StoredMachine> loaded;
  };

  // All keys of the command have the hash tag.
  Spec random_command(const Bytes& tag) {
    constexpr std::array kLines{"SET {0}k{1} {2}",
                                "SET {0}k{1} {1}",
                                "APPEND {0}long {2}",
                                "SETBIT {0}bits {1}000 1",
                                "HSET {0}h field{1} {2}",
                                "HSET {0}small field {1}",
                                "HSET {0}t field{1} value",
                                "HPEXPIRE {0}t {1}00 FIELDS 1 field{1}",
                                "RPUSH {0}l {2} b c",
                                "LPOP {0}l",
                                "SADD {0}s {1} member{1}",
                                "SREM {0}s member{1}",
                                "ZADD {0}z {1} member{1}",
                                "ZINCRBY {0}z 1 other{1}",
                                "XADD {0}x * field {2}",
                                "XTRIM {0}x MAXLEN 1{1}",
                                "DEL {0}k{1}",
                                "GETDEL {0}k{1}"};
    constexpr std::array kRareLines{"RENAME {0}h {0}h2", "COPY {0}z {0}z2 REPLACE",
                                    "DEL {0}l {0}s"};
    const auto number = 1 + random_.below(30);
    const auto choice = random_.below(100);
    if (choice < 20) {
      const auto key = choice == 0 ? tag + "z" : fmt::format("{}k{}", tag, number);
      return {Op::kExpire, {key}, kRelativeTtl, static_cast<std::int64_t>(1 + random_.below(5000))};
    }
    const auto* const line = choice < 98 ? kLines[random_.below(kLines.size())]
                                         : kRareLines[random_.below(kRareLines.size())];
    return current_spec(
        fmt::format(fmt::runtime(line), tag, number, Bytes(1 + random_.below(400), 'v')));
  }
  Bytes random_tag() { return fmt::format("{{{}}}", random_.below(kTags)); }

  void fill_parent() {
    parent_.run({Op::kSet, {"flushed", "v"}});
    parent_.run({Op::kFlush});
    parent_.run({Op::kExecWatched, {"", "", ""}});
    for (int i = 1; i <= 4000; ++i) {
      parent_.log.now = parent_.log.now + 1;
      const auto reply = parent_.run(random_command(random_tag()));
      ASSERT_FALSE(reply.contains("malformed")) << i;
      if (i % 500 == 0) {
        parent_.save();
      }
    }
    parent_.run(current_spec("HSET {0}h expiring value"));
    parent_.run(current_spec("HPEXPIRE {0}h 3000 FIELDS 1 expiring"));
    for (int tag = 1; tag < kTags; ++tag) {  // the children then share nodes of these trees
      parent_.run(current_spec(fmt::format("COPY {{0}}h {{{}}}h REPLACE", tag)));
    }
    parent_.save();
  }

  // Returns the number of slices that hand_over() took.
  int split(bool loads_cold = false) {
    auto record = parent_.record();
    std::vector<std::unique_ptr<store::Store>> stores(2 * kChildren.size());
    std::vector<store::Store*> targets;
    for (auto& store : stores) {
      targets.push_back((store = store::open_mem()).get());
    }
    Divider divider(kInThree, record.generation, targets);
    for (auto rows = parent_.store->rows(kTestPartition, record.generation); rows->valid();
         rows->next()) {
      EXPECT_TRUE(divider.add(rows->key(), rows->value()));
    }
    EXPECT_TRUE(divider.finish({}));
    std::vector<std::uint64_t> key_digests;
    for (const auto id : kChildren) {
      record.digest = divider.digest_of(id, record.log_time);
      auto& store = stores[children_.size()];
      auto machine = load(*store, id, record, loads_cold);
      key_digests.push_back(machine->digest());
      children_.emplace_back().loaded =
          std::make_unique<StoredMachine>(id, std::move(machine), std::move(store));
    }
    std::vector<std::unique_ptr<Machine>> walked;
    const auto walk = [&] {
      walked = hand_over(*parent_.machine, kInThree, key_digests, kOptions);
    };
    Fiber fiber;
    int slices = 1;
    for (bool done = fiber.start(walk, 5000); !done; done = fiber.resume()) {
      ++slices;
    }
    for (std::uint32_t i = 0; i < kChildren.size(); ++i) {
      children_[i].walked = std::make_unique<StoredMachine>(
          kChildren[i], std::move(walked[i]), std::move(stores[kChildren.size() + i]));
      EXPECT_EQ(children_[i].walked->machine->generation(), record.generation);
      expect_equal(*children_[i].walked->machine, *children_[i].loaded->machine);
    }
    EXPECT_EQ(parent_.machine->size(), 0U);
    parent_.machine.reset();  // no child may refer to it
    return slices;
  }

  static void run_in_both(const Child& child, const Spec& spec, std::int64_t after_ms = 0) {
    child.walked->log.now = child.loaded->log.now = child.loaded->log.now + after_ms;
    ASSERT_EQ(child.walked->run(spec), child.loaded->run(spec));
    expect_equal(*child.walked->machine, *child.loaded->machine);
  }

  void continue_children(bool evicts) {
    for (int i = 1; i <= 2000 && !HasFailure(); ++i) {
      const auto tag = random_tag();
      const auto& child = children_[kInThree.child_with(slot_of(tag)).value()];
      run_in_both(child, random_command(tag), 8);
      if (i % 100 == 0) {
        child.loaded->save();
        child.walked->save();
        evicts ? child.walked->evict_all() : child.walked->rewrite();
        EXPECT_FALSE(child.walked->machine->scrub(SIZE_MAX).damaged);
        EXPECT_EQ(
            load(*child.walked->store, child.walked->id, child.walked->record())->state_digest(),
            child.loaded->machine->state_digest());
      }
    }
  }

  StoredMachine parent_{kTestPartition, std::make_unique<Machine>(kTestPartition, kOptions),
                        store::open_mem()};
  std::vector<Child> children_;
  Prng random_{1};
};

TEST_F(HandOver, ChildrenEqualLoadedOnesThroughCommandsCheckpointsAndRewrites) {
  fill_parent();
  const auto counts = std::pair(parent_.machine->changes(), parent_.machine->expired());
  split();
  const auto& first = *children_.front().walked->machine;
  EXPECT_EQ(std::pair(first.changes(), first.expired()), counts);
  for (const auto& [walked, loaded] : children_) {
    const auto& table = walked->machine->table();
    EXPECT_TRUE(table.has_large() && table.may_have_sparse_string());
    EXPECT_GT(table.expiring().rows(), 0U);
    EXPECT_GT(table.expiring_hashes().size(), 0U);
    EXPECT_EQ(table.dirty_bytes(), 0U);
    EXPECT_FALSE(walked->machine->scrub(SIZE_MAX).damaged);
  }
  continue_children(false);
}

TEST_F(HandOver, ColdValuesStayOnTheChildsDisk) {
  fill_parent();
  parent_.evict_all();
  const auto cold = parent_.machine->cold();
  split(true);
  std::size_t sum = 0;
  for (const auto& [walked, loaded] : children_) {
    const auto& table = walked->machine->table();
    EXPECT_GT(table.cold_chunks(), 0U);
    EXPECT_GT(table.rows().cold(), 0U);
    EXPECT_EQ(table.rows().cold(), loaded->machine->table().rows().cold());
    sum += table.cold();
  }
  EXPECT_EQ(sum, cold);
  continue_children(true);
}

TEST_F(HandOver, MemoryStatisticsReturnToThoseOfAnEmptyChild) {
  fill_parent();
  split();
  for (const auto& child : children_) {
    Spec erase{Op::kDel};
    std::uint64_t position = 0;
    child.loaded->machine->table().rows().each_key(
        position, SIZE_MAX, [&erase](ByteView key) { erase.args.emplace_back(key); });
    run_in_both(child, erase);
    child.walked->save();
    child.loaded->save();
    EXPECT_EQ(child.walked->machine->size(), 0U);
    EXPECT_EQ(child.walked->machine->memory_bytes(), child.loaded->machine->memory_bytes());
  }
}

TEST_F(HandOver, KeysExpireInOrderAndTheWalkIsSuspended) {
  constexpr int kKeys = 30'000;
  for (int i = 0; i < kKeys; ++i) {
    const auto key = fmt::format("{}{}", i % 2 == 0 ? "{one slot}" : "key", i);
    const auto ttl = static_cast<std::int64_t>(1 + random_.below(1000));
    parent_.run({Op::kSet, {key, "v"}, kRelativeTtl, ttl});
  }
  parent_.save();
  EXPECT_GT(split(), 3);
  for (const auto& child : children_) {
    EXPECT_EQ(child.walked->machine->memory_bytes(), child.loaded->machine->memory_bytes());
    for (int ms = 0; ms < 1000 && !HasFailure(); ++ms) {
      run_in_both(child, {}, 1);
    }
    EXPECT_EQ(child.walked->machine->size(), 0U);
  }
}

TEST_F(HandOver, EveryChildGetsTheClientsScriptsAndDeletions) {
  const Spec once{Op::kOnce, {Spec{Op::kIncrBy, {"n"}, 0, 1}.encoded(), "0"}, 0, 5, 1};
  parent_.run({Op::kExecWatched, {"", "", ""}});
  parent_.run({Op::kLoadScript, {"return 1"}});
  parent_.run(
      {Op::kLoadLibrary, {"#!lua name=l\nredis.register_function('f', function() return 1 end)"}});
  parent_.run({Op::kOpenClient, {}, 0, 5});
  parent_.run(once);
  parent_.run({Op::kDel, {"n"}});
  parent_.save();
  const auto digest = parent_.machine->state_digest();
  split();
  for (const auto& [walked, loaded] : children_) {
    const auto& machine = *walked->machine;
    EXPECT_EQ(machine.state_digest(), digest);
    EXPECT_TRUE(machine.tracks_deletions() && machine.has_stored_digest());
    EXPECT_EQ(machine.scripts().partition, walked->id);
    EXPECT_EQ(machine.scripts().text_count(), 1U);
    EXPECT_NE(machine.scripts().find_function("f"), nullptr);
    EXPECT_EQ(walked->run(once), ":1");
    EXPECT_EQ(machine.size(), 0U);
  }
}

TEST_F(HandOver, NeedsACompleteCheckpointAndNoRewrite) {
  auto& machine = *parent_.machine;
  for (const Spec& write : {Spec{Op::kSet, {"k", "v"}}, Spec{Op::kDel, {"k"}}, Spec{Op::kFlush}}) {
    parent_.run(write);
    EXPECT_FALSE(can_hand_over(machine));
    machine.begin_checkpoint({});
    EXPECT_FALSE(can_hand_over(machine));
    store::Batch batch;
    ASSERT_TRUE(machine.continue_checkpoint(INT64_MAX, batch));
    EXPECT_TRUE(can_hand_over(machine));
  }
  machine.begin_rewrite();
  EXPECT_FALSE(can_hand_over(machine));
}

}  // namespace
}  // namespace kvorum::kv::hand_over_test
