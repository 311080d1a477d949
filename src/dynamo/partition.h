// One partition on this node: its rows, what is known of who has them, and what waits to leave.
#pragma once

#include <boost/container/small_vector.hpp>
#include <boost/smart_ptr/local_shared_ptr.hpp>
#include <boost/unordered/unordered_flat_set.hpp>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "dynamo/core.h"
#include "dynamo/deadlines.h"
#include "dynamo/limits.h"
#include "dynamo/owners.h"
#include "dynamo/self.h"
#include "dynamo/stable_cut.h"

namespace kvorum::dynamo {

using Nodes = boost::container::small_vector<NodeId, 4>;

// What waits for another node. A message is about one partition.
struct RowsBatch {
  NodeId to;
  NodeId hint_for;
  RowList rows;
  std::vector<std::uint64_t> requests;  // that wait for it
  std::uint8_t purposes = 0;
  bool wants_sync = false;
};
struct Asker {              // who asks another node for a key
  std::uint64_t id = 0;     // of the read, 0: nobody any more; of a light one: the caller's ticket
  std::uint64_t print = 0;  // of our row
  bool light = false;
  bool session = false;         // ... and for what the other node has
  Share share = Share::kCount;  // of a light one
};
struct AskBatch {
  NodeId to;
  std::vector<Asker> askers;
  KeyList keys;  // of each of them
};
struct PrintBatch {
  NodeId to;
  std::vector<KeyPrint> prints;
  KeyList keys;
};

// What waits for values that are on the disk alone.
struct Waiting {
  std::vector<std::pair<Bytes, std::uint64_t>> rows;  // keys and prints; some twice
  std::vector<std::uint64_t> reads;
  std::vector<std::uint64_t> writes;  // to be sent again
  std::vector<Message> messages;
  std::size_t measured_rows = 0;
  std::size_t bytes = 0;  // of those rows
  bool again = false;     // one of them has waited before, and some other value left meanwhile
};
struct Cold {
  Waiting next;             // for the next fetch
  Waiting under_way;        // for this one
  std::uint64_t asked = 0;  // 0: none is
  std::size_t parked_bytes = 0;
  boost::unordered_flat_set<std::uint64_t> read;  // hashes of keys that reads wait for
  bool resuming = false;                          // what has waited is taken up
};

struct Pair {  // anti-entropy with another replica
  Instant next_at;
  bool active = false;  // a round of ours is under way
  int failures = 0;
  std::optional<Instant> finished;      // when the last finished round began, in its present
                                        // incarnation
  std::optional<std::uint8_t> sure_of;  // the most that it was, in any, when such a round began
  std::uint64_t placement = 0;          // the newest one under which such a round began
  std::uint64_t reconciled = 0;         // the reconciliation under which our last one began
};
struct MoveState {  // move.cc
  std::uint64_t copied = 0;
  std::uint64_t copied_on_disk = 0;
  Context foreign;  // counters of nodes that are no owners, until they can go into `known`
};
struct Actor {  // who made dots of this partition
  ReplicaId replica;
  Instant noted;
  std::optional<Instant> gone;  // since when we know that it makes no more
};
struct GoneActor {
  ReplicaId replica;
  bool closed = false;  // by the stable cut
  friend bool operator==(const GoneActor&, const GoneActor&) = default;
};

// Whether a replica that says so has, of what R = r is promised to see, all that it ever had.
bool is_sure(std::size_t r, bool refilling, std::uint8_t sure_of);

struct Partition {
  explicit Partition(Self& node);
  void reset();  // its rows are dropped

  // partition.cc
  bool has_replica(NodeId node) const;
  std::size_t count_up(const Owners::Set& nodes) const;
  bool is_refilling() const { return !refilled || lacks_moved(); }
  // Whether the answer to a read of r of so many replicas counts, from one that says so.
  bool counts(std::size_t r, std::size_t replicas, bool refills, std::uint8_t up_to) const;
  bool merges() const { return config.conflict == Conflict::kMerge; }
  RecordKind& kind() const {
    return merges() ? static_cast<RecordKind&>(self->records) : self->plain_records;
  }
  bool is_readable_here() const { return mine && has_node(owners.readable(), self->id.node); }
  // Whether this replica can answer a read with R = 1 by itself. `since` may be null.
  bool reads_alone(const Context* since) const {
    return coordinates && !owners.is_joint() && is_sure(1, is_refilling(), sure_of) &&
           (since == nullptr || has_seen(*since));
  }
  Nodes coordinators_up() const;  // to which a request can be forwarded
  // The index of the one among them that gets the commands of a mergeable key.
  std::size_t home_of(ByteView key, const Nodes& coordinators) const;
  void on_write(const Dot& dot);  // that this node coordinates
  void store(ByteView key, const Row& row);
  void on_stored(bool needs_scan);
  void drop(ByteView key);
  void acknowledge(const Message& rows);
  void note_losers(ByteView key, const Row& row, std::vector<Sibling>& losers);
  Message make(MessageType type, NodeId to) const;
  const boost::local_shared_ptr<const Context>& shared_cut();
  bool answer_keys(const Message& message, Message& answer);
  bool answer_hashes(const Message& message, Message& answer);
  void queue_row(Purpose purpose, NodeId to, ByteView key, ByteView row, std::uint64_t request,
                 NodeId hint_for = NodeId());
  bool has_queued() const { return !batches.empty() || !asks.empty() || !prints.empty(); }
  void store_cut();  // with the next write to disk
  void sync();       // writes and syncs all records in this iteration
  // Has the receivers of the queued records sync them before they acknowledge them.
  void request_sync();

  // agreement.cc: none yet, around the time of a request with that ReadRequest::after
  Deadlines deadlines_around(HybridTime after) const;
  // merge/reads.cc
  void add_merged_deadlines(ByteView key, Deadlines& deadlines) const;

  // cold.cc
  void want(ByteView key, std::uint64_t print);
  bool want_if_cold(ByteView key);
  bool want_cold(const RowList& rows);  // true if any of these keys is cold
  bool may_fetch() const;
  bool may_evict() const;
  void park(const Message& message);

  // cover.cc
  std::uint64_t cover_of(ReplicaId replica) const;
  Context cover() const;
  bool has_seen(const Context& since) const;
  // A checksum of the placement, and of the incarnations of the replicas other than `origin`.
  std::uint64_t witnesses(NodeId origin) const;

  // causal.cc
  bool is_behind(const WriteRequest& request) const;
  void leave_own(Context& context, const Row& row) const;
  void add_dropped(const Context& by, Row& row) const;
  std::vector<GoneActor> gone_actors() const;

  // move.cc
  bool lacks_moved() const { return move.copied < config.complete; }
  bool claims_own() const;
  bool follows_chains() const;
  // Whether a session that has seen writes of `maker` needs a cover of them, from replicas that
  // have copied that placement.
  bool needs_cover(NodeId maker, std::uint64_t copied) const;
  bool is_source(NodeId node) const;
  bool owes_round(NodeId node, const Pair& pair) const;
  void judge_copied(std::uint64_t shown);  // by the other side of a finished round
  void adopt_foreign();
  void forget_former_owners();

  // reconcile.cc
  bool needs_reconciling(NodeId node, const Pair& pair) const;
  void check_reconciled();
  // Whether a move or a reconciliation waits for a round with that node.
  bool is_round_urgent(NodeId node, const Pair& pair) const {
    return owes_round(node, pair) || needs_reconciling(node, pair);
  }

  // cut.cc
  bool is_fenced(ReplicaId replica) const;
  bool waits_for(NodeId node) const;
  void note_actors(const Context& context);
  void judge_actors();
  void replace_actors(ReplicaId present, Instant before);
  void close_actors();
  void judge_refilled();
  void judge_sure();
  void hear(const Message& message);
  void add_known(const Dot& dot);
  void learn(const Context& theirs);
  void mark_known();
  void raise_cut();
  void plan_scan(Duration wait);
  void cancel_scan();
  bool may_drop() const;
  void scan(std::vector<std::pair<PartitionId, Bytes>>& garbage);

  // merge/upkeep.cc
  bool names_former_writer(const Context& context) const;

  Self* self;
  std::unique_ptr<ScheduleEntries> ready;  // a pointer, so that reset() can keep them
  PartitionConfig config;
  Owners owners;
  MoveState move;
  std::uint64_t reconciled = 0;  // the id of the last completed reconciliation
  std::uint64_t reconciled_on_disk = 0;
  Table table;
  bool mine = false;         // this node is one of its replicas
  bool coordinates = false;  // ... and makes versions
  bool refilled = false;     // ... and answers reads like any other
  std::uint8_t sure_of = 0;  // ... where R + W > N is promised: up to this R
  Context known;
  Context told;  // what of `known` is on disk
  StableCut stable;
  Context dropped;  // what the writers of those that went had seen (causal.cc)
  Context seen;     // without a gap, as rounds have shown; others' links may show more
  std::uint64_t last_counter = 0;  // of the last write that this node coordinated here
  std::map<NodeId, Pair> pairs;
  std::vector<Actor> actors;              // ascending
  std::vector<GoneActor> counted_actors;  // as of the last Partitions::note_closed()
  bool write_cut = false;                 // set by store_cut()
  bool write_changes = false;             // set by Core::write_changes()
  std::vector<RowsBatch> batches;         // what is queued: one for each receiver
  std::vector<AskBatch> asks;
  std::vector<PrintBatch> prints;
  // Looking for rows that can be dropped: when next, and where.
  Instant scan_at = Instant::max();
  std::uint64_t scan_next = 0;  // a hash; 0: no scan is in progress
  std::size_t scan_debt = 0;    // droppable records that were stored since the scan's last step
  bool scan_again = false;      // something that is gone had to stay
  int scans_in_vain = 0;
  Cold cold;

 private:
  boost::local_shared_ptr<const Context> shared_cut_;  // as it was at the last read
  RowsBatch& batch_of(NodeId to, NodeId hint_for, std::size_t bytes);
};

void add_all(const Context& cut, Context& context);  // causal.cc
std::size_t size_of(const Message& message);         // about what it takes on the wire
// Of a scratch row, or one long value would keep its memory.
void trim(Row& row);

}  // namespace kvorum::dynamo
