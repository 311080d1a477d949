// For the tests: runs state machines, and stores their history as a follower would.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <optional>
#include <span>

#include "history/directory.h"
#include "history/log_file.h"
#include "kv/machine/test_log.h"
#include "model/cluster/meta.h"
#include "model/keyspaces/partitions.h"
#include "node/replication/ordered/marker_gate.h"
#include "node/replication/ordered/series.h"

namespace kvorum::history {

class TestRecording {
 public:
  struct Replica {
    explicit Replica(PartitionId id) : machine(id, {}) {}

    kv::Machine machine;
    std::unique_ptr<store::Store> store = store::open_mem();
    std::uint64_t seq = 1;
    std::vector<Entry> unfetched;
    std::map<WallMs, std::uint64_t> digests;  // of its whole state, after the entry of that time
  };

  TestRecording() {
    auto path = testing::TempDir() + "kvorum-history-" + std::string(6, 'X');
    EXPECT_NE(::mkdtemp(path.data()), nullptr);
    directory = path;
    create("main", {"partitions=2"});
  }
  TestRecording(const TestRecording&) = delete;
  ~TestRecording() { std::filesystem::remove_all(directory); }

  Keyspace create(ByteView name, const std::vector<ByteView>& options = {}) {
    auto keyspace = table.add(parse_keyspace(name, options, 3).value());
    for (const auto id : partitions_of(keyspace)) {
      if (!keyspace.leaderless()) {
        replicas.try_emplace(id, id);
      }
    }
    record_table();
    return keyspace;
  }

  void drop(const Keyspace& keyspace) {
    std::erase_if(table.keyspaces, [&](const Keyspace& one) { return one.id == keyspace.id; });
    now = now + 10;
    record_table();
  }

  // The children are empty, and the parents' unfetched entries are lost.
  Keyspace split(KeyspaceId id, std::uint32_t partitions) {
    auto& keyspace = *std::ranges::find(table.keyspaces, id, &Keyspace::id);
    keyspace.split.emplace().partitions = partitions;
    keyspace.split->first_child = table.next_partition;
    table.next_partition = PartitionId(table.next_partition.value() + partitions);
    keyspace = after_split(keyspace);
    for (const auto child : partitions_of(keyspace)) {
      replicas.try_emplace(child, child);
    }
    now = now + 10;
    record_table();
    return keyspace;
  }

  // Returns the time of the write. With several parts, it is logged as a series.
  WallMs write(PartitionId id, const std::vector<kv::Spec>& commands, std::size_t parts = 1) {
    auto& replica = replicas.at(id);
    const auto run = kv::run_of(kv::kTestClient, replica.seq, commands);
    replica.seq += commands.size();
    const auto time = append(id, EntryType::kCommands, run);
    if (parts > 1) {
      divide_last_entry(replica, parts);
    }
    return time;
  }

  // Logs two of the three parts of a series, but not yet the entry that interrupts it.
  void abandon_series(PartitionId id) {
    auto& replica = replicas.at(id);
    const auto first = replica.machine.applied().next();
    now = now + 1;
    for (const auto index : {first, first.next()}) {
      replica.unfetched.push_back({Term(1), index, EntryType::kPart,
                                   replica.machine.clock_offset().to_log(now),
                                   share(node::SeriesPart{first, first + 2, "part"}.encode())});
      replica.machine.pass_over(replica.unfetched.back());
    }
  }

  void step_clock(std::int64_t ms) {
    for (const auto id : ordered()) {
      append(id, EntryType::kEmpty,
             ClockStep{replicas.at(id).machine.clock_offset().ms + ms}.encode());
    }
    now = now + ms;
  }

  // Stores all entries. Returns the confirmed time.
  WallMs confirm() {
    now = now + 10;
    for (const auto id : ordered()) {
      auto& replica = replicas.at(id);
      const std::span entries(replica.unfetched);
      const auto half = entries.size() / 2;
      for (const auto frame : {entries.first(half), entries.subspan(half)}) {
        if (!frame.empty()) {
          log->add(pack_entries(id, frame, kNewestVersion));
        }
      }
      replica.unfetched.clear();
      const auto& machine = replica.machine;
      log->add(LogConfirmation{id, machine.applied(), machine.digest(), machine.size(), now});
    }
    return now;
  }

  void lose_entries(PartitionId id) {
    replicas.at(id).unfetched.clear();
    log->add(LogHole{id, "no replica has the next entry"});
  }

  void begin_log() {
    LogHeader header;
    header.number = ++number;
    header.time = now;
    if (log) {
      sync();
      header.previous_bytes = log->synced_bytes();
    }
    log = LogWriter::create(log_path(directory, number), header).value();
    log->add(LogKeyspaces{now, table});
  }

  // Returns its first usable time.
  WallMs take_base() {
    begin_log();
    node::BackupHeader header;
    header.id = 2 * number + 1;
    header.cluster_version = kNewestVersion;
    header.time = now + 1000;
    header.nodes = 1;
    header.max_value_bytes = kv::Options().max_value_bytes;
    header.keyspaces = table;
    node::BackupEncoder encoder;
    Bytes file;
    encoder.add(header, file);
    Replica group0(kMetaPartition);
    add_partition(kMetaPartition, group0, encoder, file);
    for (const auto id : ordered()) {
      add_partition(id, replicas.at(id), encoder, file);
      append(id, EntryType::kEmpty, node::BackupMarker{header.id}.encode());
    }
    for (const auto& keyspace : table.keyspaces) {
      if (keyspace.leaderless()) {
        encoder.add(node::BackupRecords{keyspace.first_partition, 0, ""}, file);
      }
    }
    if (!base_warning.empty()) {
      encoder.add(node::BackupWarning{base_warning}, file);
    }
    encoder.add(node::BackupEnd{}, file);
    std::ofstream(base_path(directory, number)) << file;
    return now = now + 1;
  }

  void set_importing(KeyspaceId id, bool importing) {
    std::ranges::find(table.keyspaces, id, &Keyspace::id)->importing = importing;
    now = now + 10;
    record_table();
  }

  void sync() { EXPECT_TRUE(log->sync()); }

  std::vector<PartitionId> ordered() const {
    std::vector<PartitionId> ids;
    for (const auto& keyspace : table.keyspaces) {
      if (!keyspace.leaderless()) {
        ids.insert(ids.end(), partitions_of(keyspace).begin(), partitions_of(keyspace).end());
      }
    }
    return ids;
  }

  std::filesystem::path directory;
  WallMs now{1'800'000'000'000};
  KeyspaceTable table;
  std::map<PartitionId, Replica> replicas;  // also those of dropped keyspaces
  std::optional<LogWriter> log;
  std::uint64_t number = 0;
  std::string base_warning;

 private:
  void record_table() {
    ++table.version;
    if (log) {
      log->add(LogKeyspaces{now, table});
    }
  }

  WallMs append(PartitionId id, EntryType type, Bytes payload) {
    auto& replica = replicas.at(id);
    auto& machine = replica.machine;
    now = now + 1;
    replica.unfetched.push_back({Term(1), machine.applied().next(), type,
                                 machine.clock_offset().to_log(now), share(std::move(payload))});
    kv::TestLog observer(machine);
    machine.apply(replica.unfetched.back(), observer);
    replica.digests[now] = machine.state_digest();
    return now;
  }

  void divide_last_entry(Replica& replica, std::size_t parts) {
    const auto whole = replica.unfetched.back();
    replica.unfetched.pop_back();
    const auto part_bytes = whole.payload->size() / parts;
    for (std::size_t i = 0; i < parts; ++i) {
      const node::SeriesPart part{
          whole.index, whole.index + (parts - 1),
          ByteView(*whole.payload).substr(i * part_bytes, i + 1 < parts ? part_bytes : SIZE_MAX)};
      replica.unfetched.push_back({whole.term, whole.index + i, EntryType::kPart,
                                   whole.stamp + static_cast<std::int64_t>(i),
                                   share(part.encode())});
      if (i > 0) {
        replica.machine.pass_over(replica.unfetched.back());
        now = now + 1;
      }
    }
  }

  static void add_partition(PartitionId id, Replica& replica, node::BackupEncoder& encoder,
                            Bytes& file) {
    kv::checkpoint(replica.machine, *replica.store);
    const auto record = kv::Machine::decode(replica.store->partition_record(id).value().value());
    encoder.add(node::BackupPartition{id, *record, replica.machine.state_digest()}, file);
    Bytes records;
    for (const auto rows = replica.store->rows(id, record->generation); rows->valid();
         rows->next()) {
      put_bytes(records, rows->key());
      put_bytes(records, rows->value());
    }
    encoder.add(node::BackupRecords{id, replica.machine.size(), records}, file);
  }
};

}  // namespace kvorum::history
