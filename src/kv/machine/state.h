// What a Machine holds.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "kv/base/version_counter.h"
#include "kv/commands/scripts.h"
#include "kv/machine/child_digests.h"
#include "kv/machine/clients.h"
#include "kv/machine/machine.h"
#include "kv/machine/scrub.h"
#include "kv/storage/checkpoint_encoder.h"
#include "kv/storage/rewriter.h"
#include "kv/storage/table.h"

namespace kvorum::kv {

struct Machine::State {
  State(PartitionId p, const Options& o)
      : partition(p), options(o), table(o.chunk_bytes, o.max_value_bytes), scripts(p, o) {}

  // At its place in the log: the run's position and what it is answered.
  struct Place {
    Version version;
    ReplyWriter& reply;
  };

  struct Checkpoint {
    Checkpoint(Table& table, std::optional<store::DropGeneration> dropped_before,
               Record state_record)
        : encoder(table, dropped_before && dropped_before->replaced_by),
          dropped(dropped_before),
          record(std::move(state_record)) {}

    CheckpointEncoder encoder;
    std::optional<store::DropGeneration> dropped;
    Record record;
  };

  std::uint64_t next_of(ClientId client) const;
  void apply_runs(ByteView payload, Index index, Observer& observer);
  bool prepare(ByteView body, std::uint32_t count);
  // Sets first_keys, and brings their rows into the processor's cache.
  void prefetch(std::span<const Command> commands);
  void prefetch_elements(std::span<const Command> commands) const;
  bool apply_run(const RunHead& head, LogPosition first, Observer& observer);
  void execute(const Command& command, const KeyRef& first, Place place);
  void flush(const Command& command, Version version);
  void leave_generation(Generation next);
  void append_checkpoint(std::vector<store::RowChanges> pieces, store::Batch& batch) const;
  void open_client(ClientId id, ByteView user, ReplyWriter& reply);
  // Runs the command inside a KV.ONCE, and returns its recorded reply.
  using RunInner = std::function<Bytes(const Command&)>;
  void execute_for_client(const Command& command, Place place, const RunInner& run_inner);
  void once(const Command& command, Place place, const RunInner& run_inner);
  void repeat_reply(const Command& command, ReplyWriter& reply) const;  // Op::kOnceReply
  void apply_effects(const Command& wrapper, Place place);  // kv/machine/evaluation/effects.cc
  void transact(const Command& transaction, Place place);   // transaction.cc
  void move_log_time(WallMs stamp);
  void close_idle_clients();
  void missing(const Command& command, std::vector<ColdRow>& out, bool with_trial = true);
  // trial.cc
  bool looks_into_cold(const Command& command) const;
  bool must_try(const Command& command) const;

  PartitionId partition;
  Options options;
  Table table;
  ClientTable<NodeClient> nodes;
  ClientTable<OnceClient> once_clients;
  Index applied;
  Term term;
  WallMs log_time;
  VersionCounter versions{partition, Version()};
  std::uint32_t cluster_version = 0;  // see Machine::Record
  std::uint64_t changes = 0;          // see Machine::changes()
  Generation generation{1};
  std::optional<store::DropGeneration>
      dropped;  // from the first generation dropped since the last checkpoint
  std::optional<Checkpoint> checkpoint;  // that is being encoded
  std::optional<Rewriter> rewriter;
  std::optional<ChildDigests> child_digests;
  std::vector<Command> prepared;   // reused from run to run
  std::vector<KeyRef> first_keys;  // of the next few of them
  std::vector<Rows> garbage;       // what FLUSHDB left behind, freed in slices
  Scripts scripts;
  std::shared_ptr<const Feed> stored_feed;  // as of the last checkpoint
  Scrubber scrubber;
  bool digest_mismatch = false;
  bool has_stored_digest = false;
};

}  // namespace kvorum::kv
