// The state machine of one partition: applies the log's entries, in order, to rows in memory.
// Deterministic: the same entries give the same rows, replies and digest on every node.
// Single-threaded, no clock.
//
// Log time. Every entry carries a stamp (node/base/cluster/log_clock.h). A row whose deadline <=
// the stamp of the last applied entry is gone, for reads and writes alike. Relative deadlines
// become absolute here: stamp + ttl. Absolute ones are converted with the ClockOffset.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>

#include "base/error.h"
#include "kv/base/key_listener.h"
#include "kv/base/options.h"
#include "kv/base/subscribers.h"
#include "kv/commands/lookups.h"
#include "kv/commands/row_read.h"
#include "kv/machine/evaluation/batch.h"
#include "kv/storage/cold_row.h"
#include "model/clock_offset.h"
#include "model/command.h"
#include "model/entry.h"
#include "model/expiring.h"
#include "model/reply.h"
#include "store/store.h"

namespace kvorum::kv {

class ChildDigests;
class Rewriter;
class Scripts;
class Table;
struct DigestParts;
struct Division;
struct Feed;
struct KeyRef;

// Who wants to know what happens while entries are applied. Called in the order of the log.
class Observer {
 public:
  virtual ~Observer() = default;
  // Right before command `seq` of this client takes effect. Reads that the node owes an answer
  // before this write can be served now. Returns where the reply goes.
  virtual ReplyWriter& before(ClientId client, std::uint64_t seq, const Command& command) = 0;
  // Right after it took effect, before the next command. Reads waiting behind it can be served now.
  // `version` is that of the keys that it has written, or 0 if it has changed none.
  virtual void after(ClientId client, std::uint64_t seq, LogPosition at, Version version) = 0;
  // A run of this client began beyond `expected`, or carried malformed commands: nothing of it was
  // applied.
  virtual void refused(ClientId client, std::uint64_t expected) = 0;
};

// What a read may lean on beyond the rows.
struct ReadContext {
  WallMs now;  // log time as it runs on: only to make TTL answers count down between entries
  Lookups* lookups = nullptr;  // where Machine::read() counts its keys
};

struct ScrubStep {
  bool damaged = false;       // some data does not match its digest
  bool finished = false;      // a pass ended; the next step begins another
  std::vector<ColdRow> cold;  // to be read from disk and passed to Machine::matches()
};

struct LongRead {
  Bytes reply;    // recorded (kv/base/kept_reply.h)
  Bytes denials;  // Options::take_denials
  RowRead found;  // by a GET
};

class Supervisor;

class Machine {
 public:
  Machine(PartitionId partition, const Options& options);
  ~Machine();
  Machine(Machine&&) noexcept;
  Machine& operator=(Machine&&) noexcept;

  // Applies the entry at applied() + 1. kConfig and kEmpty entries only move index, term and log
  // time, and may set the clock offset.
  //
  // Runs (model/command.h) are applied go-back-N: the machine keeps, per node client, the next
  // number it expects. A run that lies wholly below it is skipped in silence, the part below of an
  // overlapping one too; one that begins above it is refused. The table is part of the replicated
  // state. A client idle for client_idle_ms of log time is forgotten only while more than 1024 are
  // known: an idle node keeps its place, and boots that were replaced can't pile up for ever. A
  // command with wrong arguments is answered with an error and counts. An unknown opcode or cluster
  // version stops the process: skipping it would lose a write that other replicas apply.
  //
  // KV.ONCE (Op::kOnce): number = client, number2 = seq. Not open: answers error kUnknown, applies
  // nothing. seq below the answered mark: kUnknown. seq answered before and kept: the kept reply,
  // byte for byte. A window full of unanswered replies: kUnknown (kBusy before cluster version 7),
  // applies nothing. Clients are opened by kOpenClient.
  void apply(const Entry& entry, Observer& observer);
  // Moves only index and term to the entry at applied() + 1: a part of a series.
  void pass_over(const Entry& entry);
  void set_listener(KeyListener* listener);
  // Adopts the memory limits and trim_batch_entries, which can change while a node runs.
  void set_memory_limits(const Options& options);

  // Turns the first runs of the batch into entries whose evaluated commands are replaced by their
  // effects (docs/internals/evaluation.md, "Evaluation"). The state is the same afterwards. Returns
  // one result for each run that it began, and none if it was aborted.
  std::vector<EvaluatedRun> evaluate(const EvaluationBatch& batch, Supervisor& supervisor);
  // Whether, since the last call, effects have met or left another digest than at the leader.
  bool take_digest_mismatch();

  // A machine is locked while work on it is suspended. Its keys may then not be read, and the
  // accessors for these fields report the state from before that work.
  struct Summary {
    Index applied;
    Term term;
    WallMs log_time;
    std::size_t size = 0;
    std::uint64_t digest = 0;
    Expiring expiring = {};
    std::size_t expiring_hashes = 0;
    std::optional<WallMs> next_deadline = std::nullopt;
    Version last_version = {};
  };
  Summary summary() const {
    return {applied(),  applied_term(),    log_time(),      size(),        digest(),
            expiring(), expiring_hashes(), next_deadline(), last_version()};
  }
  void lock(const Summary& before) { locked_ = before; }
  void unlock() { locked_.reset(); }
  bool is_locked() const { return locked_.has_value(); }

  // Serves a read command (Op >= 64) from the applied state.
  //
  // kScan: rows are walked in the order (slot, key hash, key). The cursor is a position in that
  // order, not in the table, so it survives rehash, restart and a change of node; a key present
  // throughout is returned. number = cursor (0: start), number2 = count hint; args[0], if any, a
  // glob. Answers array(2): next cursor as a bulk decimal ("0": done), array of keys. A cursor
  // packs slot (14 bits) and the upper 48 bits of the key's hash; rows that share both come in one
  // answer. kDump is the same with whole rows: [key, value, version, deadline ms or -1].
  //
  // With a glob or a type, a step examines up to kScanRows rows until `count` of them match.
  //
  // Tells of the row that kGet found.
  RowRead read(const Command& command, const ReadContext& context, ReplyWriter& reply) const;
  // As read() of a plain GET, whose key has been hashed already.
  RowRead get(const KeyRef& key, ReplyWriter& reply) const;
  // As read(), for a read that may run a script or take long. It fetches the cold data that it
  // needs.
  LongRead read_supervised(const Command& command, const ReadContext& context,
                           Supervisor& supervisor);

  // Brings these keys' rows into the processor's cache. At most Table::kPrefetchKeys.
  void prefetch(std::span<const KeyRef> keys) const;

  // Direct look at one row's value, without reply, for the node's own metadata. Empty optional:
  // absent or expired.
  std::optional<Bytes> get(ByteView key) const;
  // Bytes of the values that the command's reply would tell of now. For a write, it may leave out
  // short ones.
  std::size_t value_bytes(const Command& command) const;
  // Whether its reply or result would now be larger than that.
  bool exceeds(const Command& command, std::size_t bytes) const;
  const Table& table() const;
  // The partition's change feed, or null. While the machine is locked, it may not be committed.
  const Feed* feed() const;
  // For a restore: the next entry will begin a new epoch of the feed, if there is one.
  void mark_restored();
  // Of the live row; packed 0: there is none.
  Version version_of(ByteView key) const;
  // Also while it is locked, so the answer may reflect a change that is then undone.
  bool seems_to_have(ByteView key) const;
  // Whether EXEC can detect that an absent key was created and deleted (kv/storage/deletions.h).
  bool tracks_deletions() const;
  // Calls visit(key, value) for every live row, in no particular order.
  void each(const std::function<void(ByteView, ByteView)>& visit) const;

  // The number that the next run of a node's client begins with: what lies below has been applied.
  std::uint64_t next_of(ClientId client) const;

  // OnceClient::refusal_of(). While the machine is locked, it may not be committed.
  Version refusal_of(ClientId client, std::uint64_t seq) const;

  Index applied() const;
  Term applied_term() const;
  WallMs log_time() const;
  ClockOffset clock_offset() const;
  // No key has a higher version, and all later writes have.
  Version last_version() const;
  // Whether the last entry has stored a script's text.
  bool has_kept_script() const;
  bool has_once_client(ClientId id) const;
  std::size_t size() const;          // live rows
  std::size_t memory_bytes() const;  // estimate of what the rows take
  std::size_t once_bytes() const;    // of that, the stored replies of KV.ONCE
  std::size_t once_bytes(ClientId id) const;
  std::size_t key_bytes() const;  // of that, what cannot be evicted
  std::optional<WallMs> next_deadline()
      const;  // of the key or field that expires first: the leader then proposes an empty entry
  std::size_t count_due(WallMs now, std::size_t limit) const;  // keys that expire by then
  // Whether the read could see a key or field that expires by then.
  bool reads_due(const Command& read, WallMs now) const;
  const Expiring& expiring() const;
  std::size_t expiring_hashes() const;
  std::uint64_t changes() const;  // applied commands that changed keys, since it was made
  std::uint64_t expired() const;  // rows that were deleted at their deadline, since it was made
  std::uint64_t digest() const;   // over every live row: key, value, version, deadline.
                                  // Order-independent, kept up as rows change

  // Covers all replicated state, whereas digest() covers only the keys.
  std::uint64_t state_digest() const;
  DigestParts digest_parts() const;  // of that
  // Checks about `budget` more bytes of the data against the digests (kv/machine/scrub.h).
  ScrubStep scrub(std::size_t budget);
  // Whether the store holds the right value for a cold row. True if the row has changed since.
  bool matches(const ColdRow& asked, const std::optional<Bytes>& stored) const;
  // Fault injection: flips a bit of a string in memory; `silently`: without updating the digest.
  bool corrupt(ByteView key, bool silently);

  // Durability. A checkpoint holds what changed since the previous one: records, dropped
  // generations, clients, and the partition record, in which `config` travels to whoever reads a
  // snapshot. It is the state at begin_checkpoint(), though entries may be applied between the
  // calls of continue_checkpoint(). That returns true once it has appended all of it to the batch.
  std::size_t dirty_bytes() const;
  std::size_t dirty_chunk_bytes() const;  // of them: chunks of large collections
  // `with_digest`: the partition record gets state_digest(), which needs cluster version 18.
  void begin_checkpoint(ByteView config, bool with_digest = false);
  bool continue_checkpoint(std::int64_t budget_ns, store::Batch& batch);
  // Instead of the rest of it, appends only its drop and its partition record. The state must be
  // replaced before another checkpoint begins.
  void abandon_checkpoint(store::Batch& batch) const;
  // A whole checkpoint at once.
  void take_dirty(ByteView config, store::Batch& batch, bool with_digest = false);
  bool has_stored_digest() const;  // in the last checkpoint that it began or loaded

  // A rewrite copies the keys to another generation (kv/storage/rewriter.h). FLUSHDB ends it.
  void begin_rewrite();
  Rewriter* rewriter();  // null: none is in progress
  bool is_rewriting() const;
  // After Rewriter::copy(): the next checkpoint completes that generation, and drops the old one.
  void finish_rewrite(Generation copy);
  void cancel_rewrite();

  // For a split, and not during a rewrite (kv/machine/child_digests.h). FLUSHDB ends it too.
  void begin_child_digests(const Division& division);
  const ChildDigests* child_digests() const;  // null: it has ended
  void end_child_digests();

  // Partition record: what a snapshot or a restart must know besides the rows.
  struct Record {
    Generation generation;
    Index applied;
    Term term;
    WallMs log_time;
    Bytes config;
    // The newest one that an applied entry needed. 0: one before kFirstNamedVersion.
    std::uint32_t cluster_version = 0;
    std::optional<std::uint64_t> digest = std::nullopt;  // state_digest() of the checkpoint
    Version timed_version = {};                          // VersionCounter::timed()
    ClockOffset clock_offset = {};
  };
  // For a checkpoint that begins now.
  Record record(ByteView config, bool with_digest) const;
  static Bytes encode(const Record& record);
  static std::optional<Record> decode(ByteView bytes);

  // Loading, at start or from a snapshot: rows in the order of their keys, then the record. False:
  // malformed bytes, or rows that don't belong together. `cold`: a row's value stays on the disk,
  // if that is worth it.
  bool load_row(ByteView key, ByteView value, bool cold = false);
  bool load_record(const Record& record);
  // After that: false if the record has a digest, and the loaded state has another.
  bool has_digest_of(const Record& record) const;
  // Whether the store's key is that of a client's key, and not of a chunk or other state.
  static bool is_client_key(ByteView stored_key);

  // Rows colder than memory (docs/internals/state-machine.md): their keys, versions, deadlines and
  // digests are here, their values on the disk alone. Whoever applies or reads asks first what is
  // missing.

  std::size_t cold() const;  // such rows
  // Adds the cold rows whose values the command, or a command of the entry, needs; some twice.
  void missing(const Command& command, std::vector<ColdRow>& out) const;
  void missing(const Entry& entry, std::vector<ColdRow>& out) const;
  // Only those that the command names, found without running it.
  void missing_keys(const Command& command, std::vector<ColdRow>& out) const;
  // What scripts need, and which chunks of large collections, shows only when commands run. So
  // where that may be cold an entry is tried first, until it adds nothing, and all is undone.
  // Asks before and after each command for the reads that may be answered there.
  using Visit = std::function<void(const Command&)>;
  using EachRead = std::function<void(ClientId, std::uint64_t seq, bool is_done, const Visit&)>;
  void try_out(const Entry& entry, const EachRead& each_read, std::vector<ColdRow>& missing);
  // Steps that scripts have taken since it was made.
  std::uint64_t script_steps() const;
  // May be read while long work is suspended.
  const Scripts& scripts() const;
  // Gives a row its value back, from what the store has under its key. A row that changed since it
  // was missing, or is no longer cold, stays as it is. False: damage, the store has not the row
  // that this one is.
  bool restore(const ColdRow& row, const std::optional<Bytes>& stored);
  // Looks at `count` rows and makes those cold that are used least; only when the last checkpoint
  // is written. False: none is left that could become cold before the next checkpoint or
  // restore(). It spares those whose ColdRow::version is in `kept`, which is ascending.
  bool evict(std::size_t count, std::span<const std::uint64_t> kept = {});

  bool free_some();  // frees a slice of what FLUSHDB left behind; true while more is left
  void drop_keys();  // before destruction: hands all keys to free_some()
  Generation generation() const;
  Generation stored_generation() const;  // as of the last checkpoint

  struct State;  // kv/machine/state.h

 private:
  friend bool can_hand_over(const Machine& parent);
  friend std::vector<std::unique_ptr<Machine>> hand_over(Machine& parent, const Division& division,
                                                         std::span<const std::uint64_t> key_digests,
                                                         const Options& options);

  std::unique_ptr<State> state_;
  std::optional<Summary> locked_;
};

}  // namespace kvorum::kv
