// The leaderless core: all leaderless partitions of one node (DeCandia et al., Dynamo, SOSP 2007).
//
// Pure, like raft/: no clock, thread, lock, socket, file, global or exception; no iteration over
// unordered containers where order shows. One input per call; drain() once per loop turn, so that
// all work of a turn for one peer and partition is one message. What no request waits for (rows of
// writes that are answered, prints) leaves with the next message to that node that one does wait
// for, or a millisecond later, or when it is much.
//
// Any node coordinates. A write: a replica stamps it with its next dot, merges it into its own row,
// sends the whole row to the other replicas and answers once W of the N have it, itself counted.
// A replica counts once the write is in its log, synced if the keyspace is fsynced. A read: the
// rows of R replicas, merged; a replica that is asked is told the fingerprint of the asker's own
// row, and sends its row only if that is another one. A node that holds no replica hands a write to
// one that does. Acks are counted per request.
//
// Outcomes. Fewer than W (or R) replicas are up: refused at once, definite, nothing done. Time-out
// after a replica may have it: unknown, "1 of 2 acks". A read's time-out is definite.
//
// Repair, three ways, all by sending whole rows that merge:
//  - read repair: a read that saw rows differ sends the merged row to who lacks it; with R > 1
//    before it answers, so that an answered read is not older than the one before it; behind every
//    other read, prints of what was read go to the other replicas (at most kPrintsPerTurn, a key at
//    most once a second).
//  - hints: a row that a replica which is down should have got: its key is kept (bounded in number
//    and in time) and the row sent when the replica is back. What is dropped, anti-entropy finds.
//  - anti-entropy: each pair of replicas of a partition compares sums of ranges (table.h), level by
//    level, at a throttled pace, and exchanges the rows of what differs.
//
// After an unclean start a node writes under a new incarnation. A context's entry covers all lower
// counters of its replica, so a replica that may lack some of its own dots must make no more of
// them: its next one would cover what others still have, and bury it (riak_kv#679, #1094). Hence
// another incarnation not only for a new data directory, but after every start that may have lost
// rows which the last life had made or sent. Rows on disk are loaded all the same. Such a replica
// refills: until it has finished a round with each other replica that is up, its answers to reads
// count only where no better ones are to be had.
//
// For R + W > N that is not enough: a write's other replicas may all be among those that are down.
// Who may have lost rows is sure of them for reads with R once it has finished rounds with R others
// that are: W - 1 others had a write that it lost, and R of the N - 1 meet one of them. After
// rounds with all others it is sure whatever R is: nobody has more. Until then such a read asks
// others, and is refused if too few are left; if all N answer, each of them counts.
//
// Deletes and the stable cut. A tombstone may be dropped only when every replica has passed it and
// no old message can bring the value back. Each replica keeps, per partition, `known`: dots per
// replica that it has seen without a gap: its own counter, raised by a finished anti-entropy round
// to what the other side knew when the round began. It tells of it what is on its disk, so a crash
// takes nothing back. The cut is the entry-wise least `known` of all replicas of the partition.
//  - A row whose siblings are all tombstones (or long expired) is dropped once the cut covers its
//    context, and once every replica has seen whatever any replica had made when the cut first
//    covered the tombstones: a write that the delete had won over is not on its way any more.
//  - Whatever arrives later with a dot that the cut covers, for a key whose row has not seen it, is
//    old news: it is dropped, and its sender gets a row that has seen it, without it.
//  - A replica that still holds what another one has dropped is told so in the same way, and drops
//    it as well: the first one's reasons were about all replicas.
//  - The cut is persisted with the drop.
// While a replica is silent the cut stands still, and nothing is dropped; a fenced one (long
// silent, by decision of group 0) is not waited for, and must come back without rows, as another
// incarnation. A replica that gave way to another incarnation leaves dots that perhaps nobody has.
// Nothing is dropped until all replicas have closed it: each has waited until nobody else keeps any
// of its rows (a stand-in does for `hint_life`), and has then finished a round with each other
// replica.
//
// Sessions. What a session has seen is a context, and the latest stamp in it (Token). A replica
// knows what it has without a gap, its cover (cover.cc), so it knows whether it may lack something
// that the session has seen. A read for a session asks other replicas until those who answered have
// it all. A write gets a stamp above the session's, and so wins over all that it has seen. In
// causal keyspaces its row names all that, too (causal.cc).
//
// Moves. A partition changes its replicas in phases (model/keyspaces/placement.h; owners.h,
// move.cc).
//
// Rows colder than memory. The host may let values leave memory of rows that the disk has as they
// are (on_disk(), evict()). Who needs such a value waits for it: a read or a write of ours, a
// message, a hint, a round of anti-entropy; the host asks for what is missing (take_missing()) and
// brings it (restore()). A message that waits is taken up once more as a whole, which does no harm.
// All else goes on, and what changes a row meanwhile makes the fetched value old, and dropped.
//
// Counters and stamps are issued below bounds that are on disk before they are used, so neither is
// used twice after a crash. Request and message numbers begin anywhere (Options::seed), so that an
// answer to an earlier life fits nothing. Only a forwarded write must not be done twice: its number
// is drawn from the counter, and its receiver remembers them; it is for one incarnation of its
// receiver, and does not outlive the link when that one stops in an orderly way and starts again.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/error.h"
#include "base/time.h"
#include "dynamo/message.h"
#include "dynamo/records/disk_state.h"
#include "dynamo/records/version.h"
#include "dynamo/requests/token.h"
#include "model/cluster/peer_ranking.h"

namespace kvorum::dynamo {

class Interpreter;

struct Options {
  ReplicaId self;
  bool is_new_incarnation = false;  // it has made no writes before this start
  bool starts_empty = false;        // on a new disk, or after it was fenced
  std::uint64_t seed = 1;           // another one at each start
  Duration request_timeout = 2s;
  Duration sync_interval = 1s;        // between anti-entropy rounds of a pair that differed
  Duration sync_idle_interval = 10s;  // ... that did not
  // Of sums, prints and rows, both ways, in the rounds that this node begins.
  std::size_t sync_bytes_per_s = std::size_t{4} << 20;
  std::size_t move_bytes_per_s = std::size_t{16} << 20;  // the same while a partition moves
  std::size_t hints = 100'000;                           // keys kept for all peers together
  Duration hint_life = std::chrono::hours(3);            // then anti-entropy must do
  std::int64_t max_clock_skew_ms = 500;
  std::size_t sibling_cap = 64;
  std::size_t ledger = 10'000;  // losers of concurrent writes kept, oldest dropped first
  std::size_t ledger_bytes = std::size_t{64} << 20;
  std::size_t hint_bytes = std::size_t{96} << 20;
  // For conflict=merge. The interpreter outlives the core. A record with more bytes of elements
  // stays decoded in memory, and its writes travel as deltas.
  Interpreter* interpreter = nullptr;
  std::size_t large_record_bytes = 512;
};

// A request to pull everything that some replicas have now, and to sync it (reconcile.cc).
struct Reconciliation {
  std::uint64_t id = 0;  // 0: none. Another id starts it again
  std::vector<NodeId> nodes = {};
};

struct PartitionConfig {
  PartitionId id;
  Generation generation;
  std::vector<NodeId> replicas;   // in the ring's order; a node may hold none of them
  std::vector<ReplicaId> fenced;  // not waited for by the stable cut; a node whose own it is takes
                                  // no part
  std::uint8_t w = 1;             // that each write waits for, at least
  Conflict conflict = Conflict::kLww;
  bool fsync = false;
  Duration interval = 100ms;  // without fsync: of disk writes that no request waits for
  bool causal = false;        // rows name what their writers had seen
  bool everywhere = false;    // every node holds a replica, so nobody stands in for one
  // As in Placement (model/keyspaces/placement.h).
  std::uint64_t placement = 0;
  MovePhase phase = MovePhase::kStable;
  std::uint64_t complete = 0;
  std::vector<NodeId> others = {};
  std::vector<NodeId> skipped = {};
  std::vector<NodeId> former = {};
  Reconciliation reconciliation = {};
};

// What the disk held.
struct Bounds {
  std::uint64_t counter = 0;  // no counter at or above it was issued
  HybridTime stamp;           // no stamp at or above it was issued
  friend bool operator==(const Bounds&, const Bounds&) = default;
};

struct WriteRequest {
  std::uint64_t ticket = 0;  // the caller's name for it
  PartitionId partition;
  Bytes key;
  Bytes value;  // with conflict=merge: a command for the interpreter, which replaces the next four
  bool deleted = false;
  std::optional<std::int64_t> ttl_ms;  // from when the coordinator takes it
  std::optional<WallMs> deadline;      // absolute
  std::optional<Context> seen;  // what the writer has seen; empty: all that the coordinator has
  std::uint8_t w = 1;
  bool sloppy = false;    // acks of stand-ins count (they keep hints)
  HybridTime after = {};  // its stamp is later
  // What its session has seen: the coordinator's row must have it, too.
  std::optional<Context> since = std::nullopt;
  std::uint32_t tag = 0;        // of the value (model/command.h)
  Share share = Share::kCount;  // others take the place of `w`
  // With conflict=merge, if above 1: the write first reads so many replicas, or its share of them.
  std::uint8_t r = 0;
  // If not 0, the write is applied after the earlier ones with this number. They all read first.
  std::uint64_t pipeline = 0;
};
struct ReadRequest {
  std::uint64_t ticket = 0;
  PartitionId partition;
  Bytes key;
  std::uint8_t r = 1;
  std::optional<Context> since = std::nullopt;  // what its session has seen: no less is answered
  Share share = Share::kCount;                  // others take the place of `r`
  Bytes command = {};                           // with conflict=merge: for the interpreter
  HybridTime after = {};                        // the latest stamp of its session
  NodeId asker = {};                            // set by the core if another node has forwarded it
};

enum class Ended : std::uint8_t {
  kDone,
  kRefused,  // definite: too few replicas are up, too many siblings, ...
  kTimeout,  // a read's; definite
  kUnknown,  // a write that some replica may have
};
struct Result {
  std::uint64_t ticket = 0;
  Ended ended = Ended::kDone;
  ErrorCode code = ErrorCode::kGeneric;  // not kDone
  std::string why;                       // not kDone: "1 of 2 acks", ...
  std::size_t acks = 0;                  // replicas that answered, in time
  bool stand_ins = false;                // acks of a sloppy quorum are among them
  bool synced = false;                   // write: the replicas synced it before their acks
  bool refilling = false;                // read: nobody was left but who may have lost rows
  Row row;               // read: merged and settled. Write: the row at the coordinator
  bool existed = false;  // write: the coordinator's row had a live value before
  Dot dot;               // write
  NodeId coordinator;
  std::vector<NodeId> asked = {};  // a session's request: who else answered
  // With conflict=merge: the interpreter's reply. `row` is then the record's context and a sibling
  // without a value, which has the string's tag, and a write's own dot. `existed` holds for reads.
  Bytes reply = {};
  std::vector<Dot> exposed = {};  // read: counters that the reader's token needs (unconfirmed.h)
  NodeId asker = {};              // within the core: as in ReadRequest
  // Read: the time by which to tell whether `row` has expired (deadlines.h). 0: any will do.
  WallMs decided_at = {};
};

// One loser of concurrent writes, for KV.CONFLICTS.
struct Loss {
  PartitionId partition;
  Bytes key;
  Sibling lost;
  Dot winner;
  WallMs at;
  std::optional<Bytes> element = std::nullopt;  // with conflict=merge: the field or member
  std::uint64_t number = 0;                     // Stats::conflicts, including this one
};

struct RowsWrite {  // an empty row is gone
  PartitionId partition;
  Generation generation;
  RowList rows;
};
struct Missing {  // rows whose values are wanted from the disk
  PartitionId partition;
  Generation generation;
  std::uint64_t id = 0;
  std::vector<Bytes> keys;
};
struct CutWrite {  // persisted with the rows that it let go, and with those that it knows
  PartitionId partition;
  Generation generation;
  Context cut;
  Context known;
  bool refilled = false;     // sure of its rows, whatever R is
  std::uint64_t copied = 0;  // move.cc
  Context cover = {};        // of the rows on disk; empty until frontiers are enabled
};

struct Output {
  std::uint64_t ticket = 0;  // of the disk batch; 0: nothing to write. Rise by one, in order
  bool must_sync = false;
  std::vector<RowsWrite> rows;
  std::vector<CutWrite> cuts;
  std::vector<StoredFrontier> frontiers;
  std::optional<Bounds> bounds;
  std::vector<Message> send_now;
  std::vector<Message> send_after_persist;  // acks of rows
  std::vector<Result> results;
  std::vector<std::string> log;  // worth a line in the node's log
  Instant wake_at = Instant::max();

  void clear();
};

// For KV.STATUS, and for tests.
struct Stats {
  std::uint64_t hints = 0;
  std::uint64_t hints_dropped = 0;
  std::uint64_t read_repairs = 0;
  std::uint64_t sync_rounds = 0;
  std::uint64_t sync_rows_sent = 0;
  std::uint64_t sync_bytes_sent = 0;
  std::uint64_t tombstones = 0;
  std::uint64_t tombstones_dropped = 0;
  std::uint64_t conflicts = 0;  // losers ever
  std::uint64_t old_news = 0;   // siblings that the cut covered
  std::uint64_t rows = 0;
  std::uint64_t refilling = 0;  // partitions of ours whose rows may not all be here yet
  std::uint64_t cold = 0;       // rows whose values are on the disk alone
  std::uint64_t fetches = 0;    // rows asked of the disk
  std::uint64_t peers_up = 0;
  std::uint64_t disconnects = 0;
  std::uint64_t clock_rewinds = 0;       // Clock::rewind()
  std::uint64_t deltas_held = 0;         // that arrived before a write on which they build
  std::uint64_t large_records_sent = 0;  // whole, because no patch would do
  std::uint64_t visits = 0;              // of partitions, in search of work
};

// Where the wall clock that the core receives comes from.
enum class ClockSource : std::uint8_t {
  kOwn,       // this node alone: after a start, writes wait briefly for a better source
  kMajority,  // most nodes' clocks
  kLeader,    // the cluster's log time; only then are expired records dropped
};

class Core {
 public:
  Core(const Options& options, const Bounds& bounds, Now now);
  ~Core();
  Core(const Core&) = delete;
  Core& operator=(const Core&) = delete;

  // Adds a partition, or changes it. A new generation starts with no rows. Before any input for it.
  void configure(const PartitionConfig& config, Now now);
  void remove(PartitionId partition);
  // Takes the tables of a core that this one replaces, and frees them a slice at a time in tick().
  void discard_tables_of(std::unique_ptr<Core> old);
  // From now on this node is there when a partition or a generation begins, so that none of its
  // rows can have been lost here before. `ever`: so it was with those that it has.
  void attend(bool ever);
  // These nodes have left the cluster, and their surviving writes have moved. Tokens gain no entry
  // for them.
  void retire(std::vector<NodeId> nodes);
  // The replica that each member has registered last, unless it was fenced or removed by force.
  void set_registered(std::vector<ReplicaId> replicas);
  // What the disk held, before the first input; an empty value: the row is gone. False: malformed.
  // `on_disk`, `cold`: table.h. A value from the log may be a patch (merge/patch.h), and the row of
  // its key must then not be cold.
  bool load_row(PartitionId partition, ByteView key, ByteView value, bool on_disk, bool cold);
  bool load_cut(const CutWrite& cut);  // refilled: and nothing was lost since
  void load_frontier(const StoredFrontier& stored);

  // A link's handshake: who is there. Or its end.
  void peer(NodeId node, bool up, Incarnation incarnation, Now now);
  // Decides which replicas later requests ask first. It changes no quorum.
  void set_ranking(PeerRanking ranking);
  void set_disk_state(DiskState state);
  // Divides Options::move_bytes_per_s, while this node or a peer is overloaded.
  void set_move_slowdown(int factor);
  // A long message from or to the peer has been making progress since then, so the answers behind
  // it are not lost.
  void moving(NodeId peer, Instant since, Now now);
  void set_clock_source(ClockSource source, Now now);
  // How far delays can put this node's time from another replica's. Purges wait that much longer.
  void set_clock_error(std::int64_t error_ms);
  // It moves from the request only if it has to keep it, so a caller may reuse the buffers.
  void write(WriteRequest&& request, Now now);
  // For a write that needs only this node's log. Returns its row and dot at once, valid until the
  // next call; it is not acknowledged yet. The consecutive calls with one ticket, up to the next
  // drain(), get one result without a row, which is kDone only if all of them are.
  // Null: nothing was done, and write() must be asked.
  const Result* write_in_group(const WriteRequest& request, Now now);
  void read(const ReadRequest& request, Now now);
  // A read with R = 1 on a node that holds the key, without a ticket: settled row, an empty
  // one if there is none; null: read() must be asked. Good until the next call. In a causal
  // partition an empty row's context is what its reader may have missed.
  // Without `values` it may be cold. `since`: what its session has seen, or null.
  const Row* read_here(PartitionId partition, ByteView key, bool values,
                       const Context* since = nullptr);
  // The same with conflict=merge.
  const Result* query_here(const ReadRequest& request, Now now);
  // Asks memory for the rows of writes that follow (table.h): kFetch at a time.
  struct Wanted {
    PartitionId partition;
    ByteView key;
  };
  void fetch(std::span<const Wanted> rows) const;
  // Whether writes wait for bounds on disk or for time to pass: a read would overtake them.
  bool writes_wait() const;
  // Whether a write that began by that time may still be stored for the first time, on any node.
  bool has_unstored_writes(Instant begun_by) const;
  // A session has read such a row; in a causal partition it has seen its causes as well.
  void note_read(const Row& row, bool causal, WallMs now, Token& token);
  void note_own_writes(Token& token) const;  // all that this node has stamped so far
  // Before a causal write that depends on those, although they may not be logged yet. Its record
  // stays on this node until they are (held_effects.h).
  void hold_effect(PartitionId partition, ByteView key);
  bool may_hold_effects() const;  // not while the disk is late: such a write could only time out
  HybridTime clock() const;  // no stamp that it has seen is later, but for those of wrong clocks
  TimeRange time() const;    // as of the last input
  void step(Message message, Now now);
  void persisted(std::uint64_t ticket, Now now);  // every batch up to and including this one
  void tick(Now now);  // call at or after Output::wake_at; harmless at any time
  // An orderly stop begins: from now on, forwarded writes are sent back to go to another replica.
  void begin_stop();
  bool has_requests() const;  // that have not ended, or whose results no drain has returned
  // Ends an orderly stop: the next drain writes and syncs everything. Then no more requests.
  void flush();
  // The next drain writes this partition's changes, without waiting for its interval.
  void write_changes(PartitionId partition);
  void drain(Output& out, Now now);

  // Rows colder than memory (table.h).
  std::size_t memory_bytes() const;
  std::size_t hint_and_conflict_bytes() const;
  std::size_t parked_bytes() const;  // of messages that cannot be processed yet
  std::size_t key_bytes() const;     // visits every partition
  void on_disk(PartitionId partition, const KeyPrint& row);
  // Examines about this many records in each partition that may have values to evict. Returns the
  // partitions that may have more, in ascending order.
  std::vector<PartitionId> evict(std::size_t rows);
  // For who looks at a row from outside. False: its value is fetched.
  bool fetch_values(PartitionId partition, ByteView key);
  // What is missing, one fetch of a partition at a time; after drain(), and after fetch_values().
  // A fetch that `admit` denies is offered again by the next call.
  using AdmitFetch = std::function<bool(PartitionId, std::size_t bytes)>;
  std::vector<Missing> take_missing(const AdmitFetch& admit = {});
  // What the disk has of each of its keys; empty: no such row. False: damage, a row is not what it
  // was.
  bool restore(const Missing& missing, const std::vector<std::optional<Bytes>>& rows, Now now);

  bool holds(PartitionId partition) const;        // whether this node is one of its replicas
  bool has_data(PartitionId partition) const;     // ... and past the first copy of a move
  bool coordinates(PartitionId partition) const;  // ... and makes versions itself
  // The last placement whose anti-entropy rounds this replica has completed and has on disk.
  std::uint64_t copied(PartitionId partition) const;
  // Whether the configured reconciliation is complete and on disk, or this node is no replica.
  bool is_reconciled(PartitionId partition) const;
  bool refilled(PartitionId partition) const;
  // A hash that changes whenever a replica may have lost or given away records, as far as this node
  // knows. Empty during a move, and for an unknown partition.
  std::optional<std::uint64_t> epoch(PartitionId partition) const;
  // With conflict=merge: the writes that every record here has seen, even if its context no longer
  // says so. Otherwise empty.
  Context implied_context(PartitionId partition) const;
  Context stable_cut(PartitionId partition) const;  // every replica has these writes
  Context cover(PartitionId partition) const;
  std::uint64_t cover_of(PartitionId partition, ReplicaId origin) const;  // one entry of it
  // A replica whose cover of this node reaches this counter has every write that this node has
  // coordinated in the partition.
  std::uint64_t last_counter(PartitionId partition) const;
  PartitionId last_written() const;  // the partition of the last such write; 0: none
  // Rows of this replica, tombstones included, cold ones without their values. Deterministic order.
  void each(PartitionId partition,
            const std::function<bool(ByteView key, const Row& row)>& visit) const;
  const Table* table(PartitionId partition) const;  // null: not here
  Table* table(PartitionId partition);              // for take_unput() and the key index
  const std::deque<Loss>& ledger() const;
  std::size_t partitions() const;  // including those of which this node has no replica
  Stats stats() const;
  // For tests: aborts if a partition has work that is not scheduled (schedule.h).
  void check_schedule() const;

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace kvorum::dynamo
