// All data of a source: one snapshot, one for each shard of a Redis Cluster, or the files of an
// append-only directory. It reports keys with the database numbers of the target.
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <unordered_set>
#include <vector>

#include "importer/source/slots.h"
#include "importer/target/target_info.h"
#include "psync/snapshot.h"

namespace kvorum::app::importer {

struct Part {
  Snapshot file;
  std::string name;  // for messages
  bool has_snapshot = true;
  bool is_download = false;  // a server has just sent it, so its keys are distinct
  // A shard may hold keys of other slots, which its clients do not see.
  Slots slots = all_slots();
  Slots importing = {};  // of other shards, whose keys are being moved here

  // These are set by Dataset::check().
  std::optional<std::size_t> commands_offset = {};  // where the commands of an AOF begin
  std::uint64_t stream_database = 0;                // the one that the replication stream starts in
  std::size_t incomplete_bytes = 0;                 // after the last complete command
};

class Dataset {
 public:
  struct Summary {
    Scope scope;
    std::set<std::uint64_t> skipped_databases;  // of the source, because of --only-db
    std::uint64_t keys = 0;                     // in the snapshots
    std::uint64_t commands = 0;                 // the writes that follow them
    bool has_relative_ttls = false;             // in the replication stream
    bool is_aof_base = false;
    bool has_functions = false;            // even if they are left out
    std::set<std::string> omitted_feeds;   // that an export or a converted backup names
    std::set<std::string> unknown_fields;  // the names of auxiliary fields
  };

  // Gets what the parts have and read() leaves out.
  using OnOmission = std::function<void(const std::string& what, const std::string& reason)>;

  // Reads all parts once, and fails if one is damaged.
  static Result<Dataset> check(std::vector<Part> parts, const DatabaseMap& mapping,
                               Console& console);

  const std::vector<Part>& parts() const { return parts_; }
  const Summary& summary() const { return summary_; }

  rdb::ReadOptions read_options(Console& console, ByteView phase) const;
  // Reports each key and library of the snapshots once, from the first part that has it.
  // The only property that it reports is the tag of the next key.
  Result<void> read(
      const rdb::ReadOptions& options, const rdb::FileVisitor& visitor,
      const OnOmission& on_omission = [](const std::string&, const std::string&) {}) const;

 private:
  class Pass;

  Dataset(std::vector<Part> parts, DatabaseMap mapping)
      : parts_(std::move(parts)), mapping_(std::move(mapping)) {}

  Result<void> check_snapshot(Part& part, const rdb::ReadOptions& options,
                              std::vector<std::uint64_t>& key_hashes);
  Result<void> add_to_scope(std::uint64_t source_database);
  Result<void> check_commands(Part& part, const rdb::ReadOptions& options);
  bool is_current(const Part& part, const rdb::Key& key) const;

  std::vector<Part> parts_;
  DatabaseMap mapping_;
  Summary summary_;
  std::unordered_set<std::uint64_t> repeated_keys_;  // hashes that occur several times
  std::unordered_set<std::uint64_t> moved_keys_;     // that an importing shard has
};

}  // namespace kvorum::app::importer
