#include <gtest/gtest.h>

#include <map>
#include <set>

#include "base/checksum.h"
#include "model/cluster/meta.h"
#include "model/command.h"
#include "model/entry.h"
#include "model/keyspaces/keyspace.h"
#include "model/levels/level.h"

namespace kvorum {
namespace {

TEST(Command, RoundTripsWithEveryField) {
  Command command;
  command.op = Op::kSet;
  command.flags = kIfAbsent | kAbsoluteTtl;
  command.number = -5;
  command.number2 = INT64_MAX;
  command.args = {"key", ByteView("\0\r\n", 3), ""};
  Bytes out;
  encode(command, out);
  Reader reader(out);
  Command back;
  ASSERT_TRUE(decode(reader, back));
  EXPECT_TRUE(reader.done());
  EXPECT_EQ(back.op, command.op);
  EXPECT_EQ(back.flags, command.flags);
  EXPECT_EQ(back.number, command.number);
  EXPECT_EQ(back.number2, command.number2);
  EXPECT_EQ(back.args, command.args);
}

TEST(Command, KeepsTheEncodingOfReleasedFlags) {
  const Command command{.op = Op::kCall,
                        .flags = kFloatResult | kVersion6,
                        .number = 226,
                        .args = {"k"},
                        .memory_limit_kb = 5,
                        .value_limit = 6};
  Bytes out;
  encode(command, out);
  EXPECT_EQ(out, ByteView("\x14\x80\xc0\x07\x05\x06\xc4\x03\x00\x01\x01k", 12));
}

TEST(Command, HighFlagsAndCallNumbersRoundTripBesideTheLimits) {
  for (unsigned bit = 17; bit < 32; ++bit) {
    const Command command{.op = Op::kCall,
                          .flags = 1U << bit | kVersion6,
                          .number = 1000,
                          .args = {"k"},
                          .memory_limit_kb = bit % 2,
                          .value_limit = bit % 3};
    Bytes out;
    encode(command, out);
    Reader reader(out);
    Command back;
    ASSERT_TRUE(decode(reader, back) && reader.done()) << bit;
    EXPECT_EQ(back.flags, command.flags);
    EXPECT_EQ(back.number, 1000);
    EXPECT_EQ(back.memory_limit_kb, command.memory_limit_kb);
    EXPECT_EQ(back.value_limit, command.value_limit);
  }
}

TEST(Command, FlagsBeyond32BitsAreRefused) {
  Bytes out(1, static_cast<char>(Op::kNoop));
  put_varint(out, std::uint64_t{1} << 32);
  out.append(3, '\0');  // both numbers, and the number of arguments
  Reader reader(out);
  Command command;
  EXPECT_FALSE(decode(reader, command));
  EXPECT_FALSE(reader.ok());
}

TEST(Command, EveryTruncationIsRefused) {
  Command command;
  command.op = Op::kMSet;
  command.args = {"a", "1", "b", "2"};
  Bytes out;
  encode(command, out);
  for (std::size_t size = 0; size < out.size(); ++size) {
    Reader reader(ByteView(out).substr(0, size));
    EXPECT_FALSE(decode(reader, command)) << size;
  }
}

TEST(Command, ARunLongerThanItsBytesIsRefused) {
  Bytes out;
  encode(RunHead{ClientId(9), 1, 1, 100}, out);
  EXPECT_EQ(out.size(), kRunHeadBytes);
  Reader reader(out);
  EXPECT_FALSE(decode_run_head(reader));
}

TEST(Entry, RoundTripsAndADamagedByteIsSeen) {
  Entry entry{Term(3), Index(9), EntryType::kCommands, WallMs(1234), share("payload")};
  Bytes out;
  encode(entry, out);
  EXPECT_EQ(out.size(), entry.byte_size());
  Reader reader(out);
  const auto back = decode_entry(reader);
  ASSERT_TRUE(reader.done());
  EXPECT_EQ(back.term, entry.term);
  EXPECT_EQ(back.index, entry.index);
  EXPECT_EQ(back.stamp, entry.stamp);
  EXPECT_EQ(*back.payload, *entry.payload);
  out.back() ^= 1;
  Reader damaged(out);
  decode_entry(damaged);
  EXPECT_FALSE(damaged.ok());
}

TEST(Entry, ACachedChecksumEncodesTheSameAndGoesWithItsPayload) {
  const auto encoded = [](const Entry& entry) {
    Bytes out;
    encode(entry, out);
    return out;
  };
  Entry plain{Term(3), Index(9), EntryType::kCommands, WallMs(1234), share("payload")};
  auto cached = plain;
  cached.cache_checksum();
  EXPECT_NE(cached.payload_sum, 0U);
  EXPECT_EQ(encoded(cached), encoded(plain));
  plain.payload = share("other");
  EXPECT_EQ(*cached.replace_payload(plain.payload), "payload");
  EXPECT_EQ(encoded(cached), encoded(plain));
}

TEST(Level, WordsRoundTrip) {
  for (const auto* word : {"linearizable", "sequential", "prefix", "causal", "session", "eventual",
                           "one", "quorum", "all", "w=2", "r=2", "w=2,r=1", "w=2,sloppy",
                           "quorum,sloppy", "bounded:200ms", "bounded:5v"}) {
    const auto level = parse_level(word);
    ASSERT_TRUE(level) << word;
    EXPECT_EQ(to_string(*level), word);
  }
  EXPECT_EQ(to_string(*parse_level("1")), "one");
  EXPECT_EQ(to_string(*parse_level("9")), "all");
  EXPECT_EQ(to_string(*parse_level("SEQUENTIAL")), "sequential");
}

TEST(Level, OtherSpellingsAreAccepted) {
  for (const auto& [typed, name] : {std::pair("linearizability", "linearizable"),
                                    {"Linearisable", "linearizable"},
                                    {"sequential-consistency", "sequential"},
                                    {"eventually consistent", "eventual"},
                                    {"consistent_prefix", "prefix"}}) {
    EXPECT_EQ(to_string(parse_level(typed).value()), name);
  }
}

TEST(Level, ABoundIsRoundedDownToWholeMilliseconds) {
  for (const auto& [typed, name] : {std::pair("bounded:2s", "bounded:2000ms"),
                                    {"BOUNDED:5MS", "bounded:5ms"},
                                    {"bounded:1.5m", "bounded:90000ms"},
                                    {"bounded:1d", "bounded:86400000ms"},
                                    {"bounded:1999us", "bounded:1ms"},
                                    {"bounded:500us", "bounded:0ms"}}) {
    EXPECT_EQ(to_string(parse_level(typed).value()), name);
  }
  EXPECT_FALSE(parse_level("bounded:86401s"));
  EXPECT_FALSE(parse_level("bounded:18446744073709552s"));
}

TEST(Durability, AnIntervalIsStoredInMilliseconds) {
  const auto stored = [](ByteView option) {
    const auto keyspace = parse_keyspace("name", {"leaderless", option}, 3);
    return keyspace ? durability_word(*keyspace) : keyspace.error().detail;
  };
  EXPECT_EQ(stored("durability=interval:20ms"), "interval:20ms");
  EXPECT_EQ(stored("durability=interval:1s"), "interval:1000ms");
  EXPECT_EQ(stored("durability=fsync"), "fsync");
  EXPECT_EQ(stored("durability=interval:2m"),
            "'durability=interval:2m' is not a valid option for a leaderless keyspace: '2m' is not "
            "a duration from 1ms to 60s");
}

TEST(Level, NonsenseIsRefused) {
  for (const auto* word :
       {"", "strong", "w=", "w=0", "w=2,w=3", "x=1", "w=2,,r=1", "bounded:", "bounded:-1ms",
        "bounded:5", "w=999", "2", "prefix,sloppy", "sloppy", ",sloppy", "w=2,sloppy,sloppy"}) {
    EXPECT_FALSE(parse_level(word)) << word;
  }
}

TEST(SessionToken, RoundTripsAndRefusesNonsense) {
  const SessionToken token{ClusterId(0xabcdef), PartitionId(3), Index(77)};
  const auto back = parse_token(to_string(token));
  ASSERT_TRUE(back);
  EXPECT_EQ(back->cluster, token.cluster);
  EXPECT_EQ(back->partition, token.partition);
  EXPECT_EQ(back->index, token.index);
  for (const auto* text :
       {"", "kv1-", "kv1-1-2", "kv1-1-2-3-4", "kv1-1-2-x", "kv2-1-2-3", "kv1-1-1ffffffff-3"}) {
    EXPECT_FALSE(parse_token(text)) << text;
  }
  EXPECT_TRUE(parse_token("kv1-0000000000abcdef-3-4d")) << "as 0.8.0 writes it";
}

TEST(SessionToken, NoSlipOfOneDigitGivesAnotherPositionInTheCluster) {
  for (std::uint64_t index = 0; index < 3000; index += 37) {
    const SessionToken token{ClusterId(0xabcdef), PartitionId(0x13), Index(index)};
    const auto whole = to_string(token);
    ASSERT_TRUE(parse_token(whole));
    std::vector<std::string> damaged;
    for (std::size_t at = 0; at <= whole.size(); ++at) {
      damaged.push_back(std::string(whole).erase(at, 1));
      for (const char digit : std::string_view("0123456789abcdef")) {
        damaged.push_back(std::string(whole).insert(at, 1, digit));
        damaged.push_back(std::string(whole).replace(at, 1, 1, digit));
      }
    }
    for (const auto& text : damaged) {
      const auto parsed = parse_token(text);
      ASSERT_TRUE(!parsed || parsed->cluster != token.cluster ||
                  (parsed->partition == token.partition && parsed->index == token.index))
          << whole << " as " << text;
    }
  }
}

TEST(Keyspaces, TheTableRoundTripsAndSlotsSpreadOverThePartitions) {
  KeyspaceTable table;
  table.version = 3;
  table.add(*parse_keyspace("main", {"partitions=4"}, 3));
  table.add(*parse_keyspace(
      "fast", {"leaderless", "w=2", "r=3", "conflict=siblings", "durability=fsync"}, 3));
  table.add(*parse_keyspace("more", {"durability=interval:20ms", "leaderless"}, 2));
  table.add(*parse_keyspace("talk", {"level=causal", "w=2"}, 3));
  EXPECT_TRUE(table.keyspaces.back().causal && table.keyspaces.back().leaderless());
  table.add(*parse_keyspace("late", {}, 3));
  table.keyspaces.back().disks = {{NodeId(2), Incarnation(10)}, {NodeId(3), Incarnation(1)}};
  EXPECT_EQ(decode_keyspaces(encode(table)), table);
  EXPECT_EQ(table.next_id, KeyspaceId(5));
  const auto* main = table.find("main");
  ASSERT_NE(main, nullptr);
  EXPECT_EQ(main->partition_of(Slot(0)), PartitionId(1));
  EXPECT_EQ(main->partition_of(Slot(kSlotCount - 1)), PartitionId(4));
  const auto* fast = table.find("1");
  ASSERT_NE(fast, nullptr);
  EXPECT_EQ(fast->first_partition, PartitionId(5));
  EXPECT_EQ(fast->w, 2);
  EXPECT_EQ(fast->flush_ms, 0u);
  EXPECT_EQ(table.find("more")->n, 2);
  EXPECT_EQ(table.find("none"), nullptr);
  for (const auto* text :
       {"", "1 2", "1 2 3\nx", "1 2 3\n0 main ordered 1 0", "1 2 3\n0 9a ordered 1 1",
        "1 2 3\n0 a ordered 1 1 2", "1 2 3\n0 a ordered 1 1 2:a 2:b",
        "1 2 3\n0 a leaderless 1 1 3 1 1 lww fsync",
        "1 2 3\n0 a leaderless 1 1 3 1 1 lww fsync 1 level=one"}) {
    EXPECT_FALSE(decode_keyspaces(text)) << text;
  }
}

TEST(Keyspaces, ADatabaseHasTheNumberInItsName) {
  KeyspaceTable table;
  const auto add = [&table](const char* name) {
    Keyspace keyspace;
    keyspace.name = name;
    table.add(keyspace);
    return table.find(ByteView(name))->id.value();
  };
  EXPECT_EQ(add("main"), 0u);
  EXPECT_EQ(add("fast"), 1u);
  EXPECT_EQ(add("db3"), 3u);
  EXPECT_EQ(add("db1"), 2u);  // taken, so it is no database
  EXPECT_EQ(add("db16"), 4u);
  EXPECT_EQ(add("db03"), 5u);
  std::vector<std::string> databases;
  KeyspaceId last;
  for (const auto& keyspace : table.keyspaces) {
    EXPECT_GE(keyspace.id, last);
    last = keyspace.id;
    if (keyspace.is_database()) {
      databases.push_back(keyspace.name);
    }
  }
  EXPECT_EQ(databases, (std::vector<std::string>{"main", "db3"}));
  EXPECT_EQ(decode_keyspaces(encode(table)), table);
}

TEST(Keyspaces, PartitionsAreSpreadEvenlyOverTheRing) {
  const std::vector<NodeId> members{NodeId(1), NodeId(2), NodeId(3), NodeId(4)};
  const auto keyspace = *parse_keyspace("k", {"leaderless"}, members.size());
  std::map<NodeId, int> held;
  for (std::uint32_t i = 0; i < keyspace.partitions; ++i) {
    const auto nodes =
        keyspace.replicas(PartitionId(keyspace.first_partition.value() + i), members);
    EXPECT_EQ(std::set<NodeId>(nodes.begin(), nodes.end()).size(), 3u);
    for (const auto node : nodes) {
      ++held[node];
    }
  }
  for (const auto node : members) {
    EXPECT_EQ(held[node], 9);
  }
}

TEST(Keyspaces, BadDescriptionsAreRefused) {
  for (const std::vector<ByteView>& words : {std::vector<ByteView>{"n=2"},
                                             {"leaderless", "n=4"},
                                             {"leaderless", "w=4"},
                                             {"leaderless", "n=2", "r=3"},
                                             {"leaderless", "ordered"},
                                             {"ordered", "level=causal"},
                                             {"level=causal", "conflict=lexical"},
                                             {"leaderless", "level=lease"},
                                             {"leaderless", "n=0"},
                                             {"leaderless", "conflict=none"},
                                             {"leaderless", "durability=interval:0ms"},
                                             {"leaderless", "durability=interval:5"},
                                             {"partitions=0"},
                                             {"partitions=99999"},
                                             {"fast"}}) {
    EXPECT_FALSE(parse_keyspace("name", words, 3)) << words.back();
  }
  for (const auto* name : {"", "1", "a b", "-x", "a/b"}) {
    EXPECT_FALSE(parse_keyspace(name, {}, 3)) << name;
  }
}

TEST(Meta, NodesRoundTrip) {
  const std::vector<NodeId> nodes{NodeId(1), NodeId(3)};
  EXPECT_EQ(decode_nodes(encode(nodes)), nodes);
  EXPECT_FALSE(decode_nodes("1 x"));
}

}  // namespace
}  // namespace kvorum
