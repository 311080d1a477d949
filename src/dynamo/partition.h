// One partition on this node: its configuration, its records, and the components that track them.
#pragma once

#include <boost/container/small_vector.hpp>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>

#include "dynamo/convergence/cover.h"
#include "dynamo/convergence/cut_tracker.h"
#include "dynamo/convergence/garbage_scan.h"
#include "dynamo/convergence/move.h"
#include "dynamo/convergence/reconcile.h"
#include "dynamo/convergence/refill.h"
#include "dynamo/core.h"
#include "dynamo/limits.h"
#include "dynamo/owners.h"
#include "dynamo/records/actors.h"
#include "dynamo/records/fetch_queue.h"
#include "dynamo/requests/deadlines.h"
#include "dynamo/self.h"
#include "dynamo/send_queue.h"

namespace kvorum::dynamo {

using Nodes = boost::container::small_vector<NodeId, 4>;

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

// Whether a replica that says so has, of what R = r is promised to see, all that it ever had.
bool is_sure(std::size_t r, bool refilling, std::uint8_t sure_of);

// Its components point to it, so it can be neither copied nor moved.
struct ActorReport {
  Context open;           // Actors::open()
  bool is_fresh = false;  // no replica has been found gone since
};

struct Partition {
  explicit Partition(Self& node);
  void reset();  // its rows are dropped

  bool has_replica(NodeId node) const;
  // Whether the partition has moved away from that node.
  bool has_left(NodeId node) const { return has_node(config.former, node) && !has_replica(node); }
  std::size_t count_up(const Owners::Set& nodes) const;
  bool is_fenced(ReplicaId replica) const;
  bool waits_for(NodeId node) const;
  // A checksum of the placement, and of the incarnations of the replicas other than `origin`.
  std::uint64_t witnesses(NodeId origin) const;
  bool lacks_moved() const { return move.copied() < config.complete; }
  bool is_refilling() const { return !refill.is_done() || lacks_moved(); }
  // Whether a move or a reconciliation waits for a round with that node.
  bool is_round_urgent(NodeId node, const Pair& pair) const {
    return move.owes_round(node, pair) || reconciliation.owes_round(node, pair);
  }
  // Whether the answer to a read of r of so many replicas counts, from one that says so.
  bool counts(std::size_t r, std::size_t replicas, bool refills, std::uint8_t up_to) const;
  bool merges() const { return config.conflict == Conflict::kMerge; }
  RecordKind& kind() const {
    return merges() ? static_cast<RecordKind&>(self->records) : self->plain_records;
  }
  bool is_readable_here() const { return mine && has_node(owners.readable(), self->id.node); }
  // Whether this replica can answer a read with R = 1 by itself. `since` may be null.
  bool reads_alone(const Context* since) const {
    return coordinates && !owners.is_joint() && is_sure(1, is_refilling(), refill.sure_of()) &&
           (since == nullptr || cover.includes(*since));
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
  void add_dropped(const Context& by, Row& row) const;
  bool answer_keys(const Message& message, Message& answer);
  bool answer_hashes(const Message& message, Message& answer);
  void store_cut();  // with the next write to disk
  void write_now();  // writes its changed records to the log in this iteration
  void sync();       // writes and syncs all records in this iteration

  // agreement.cc: none yet, around the time of a request with that ReadRequest::after
  Deadlines deadlines_around(HybridTime after) const;
  // merge/reads.cc
  void add_merged_deadlines(ByteView key, Deadlines& deadlines) const;

  Self* const self;
  ScheduleEntries ready;
  PartitionConfig config;
  Owners owners;
  bool mine = false;         // this node is one of its replicas
  bool coordinates = false;  // ... and makes versions
  Table table;
  std::uint64_t last_counter = 0;         // of the last write that this node coordinated here
  std::map<NodeId, Pair> pairs;           // changed by Rounds and Core::peer()
  bool write_cut = false;                 // set by store_cut()
  bool write_changes = false;             // set by write_now()
  std::map<NodeId, ActorReport> reports;  // of its replicas, if this node is none (closing.cc)

  Cover cover{*this};
  CutTracker stable{*this};
  Actors actors{*this};
  GarbageScan scan{*this};
  Refill refill{*this};
  MoveProgress move{*this};
  ReconcileProgress reconciliation{*this};
  SendQueue sends{*this};
  FetchQueue fetches{*this};
};

void add_all(const Context& cut, Context& context);  // causal.cc
std::size_t size_of(const Message& message);         // about what it takes on the wire
// Of a scratch row, or one long value would keep its memory.
void trim(Row& row);

}  // namespace kvorum::dynamo
