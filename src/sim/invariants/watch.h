// What must hold at every step, whatever goes wrong around it: Raft's safety properties (Ongaro &
// Ousterhout 2014, figure 3), looked at from outside after each turn of each node.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "node/node.h"
#include "raft/raft.h"
#include "sim/engine/server.h"
#include "sim/invariants/generations.h"

namespace kvorum::sim {

// Election safety: at most one leader a term; nobody votes twice in a term, before or after a
// restart. Leader completeness: a new leader has every committed entry. Log matching: one entry
// for an index and term. State machine safety: one entry for a committed index, and one state
// behind it. Commitment (section 5.4.2): a leader counts only for entries of its own term.
// Durability: what is committed stands on the disks of a majority, and what is
// acknowledged on the disk of who acknowledged it. Log time: it passes as time does, whatever wall
// clocks do, as long as somebody is there who knows it.
class Watch {
 public:
  using Fail = std::function<void(const char* invariant, const std::string& why)>;

  struct Decided {
    Term term;
    Instant at = {};
    Term committed_in = {};    // later than `term` if another leader committed the entry
    std::uint64_t digest = 0;  // of the state behind it, once somebody was seen there
    std::uint64_t keys = 0;
    bool has_digest = false;
    WallMs log_time = {};
    bool continues_series = false;
    std::optional<std::uint64_t> sum = {};  // sum_of() the entry, if it was still remembered
    Instant applied_at = Instant::max();    // by the first node
  };

  static std::uint64_t sum_of(const Entry& entry);

  Watch(const std::map<NodeId, std::unique_ptr<Server>>& servers, std::uint32_t partitions,
        Fail fail)
      : servers_(servers), fail_(std::move(fail)) {
    for (std::uint32_t i = 0; i <= partitions; ++i) {
      add(PartitionId(i));
    }
  }

  void add(PartitionId id) { partitions_.insert(id); }  // before any node has entries of it

  // One of its replicas is corrupted on purpose.
  void allow_divergence(PartitionId id) { corrupted_ = id; }
  NodeId first_alarm() const { return first_alarm_; }  // the node that raised it; 0: none
  // A recovery gives up this replica.
  void allow_deletion(NodeId node, PartitionId id) { logs_[{node, id}].is_given_up = true; }

  void started(const Server& server, Instant now);  // reads what its disk holds
  void turn(const Server& server, const node::Output& out, Instant now);

  // watch_split.cc
  // The first node has applied the table that replaces `parent`. It must not have had its turn yet.
  void on_switch(PartitionId parent, PartitionRange children, const std::vector<NodeId>& voters);

  // watch_recovery.cc
  void on_restored(const Server& server);  // before the first start
  // Forgets the committed entries that the nodes in service lack. Returns when the first of them
  // was committed, for each partition that has any.
  std::map<PartitionId, Instant> on_recovery(const KeyspaceTable& table);
  // Of the keys, if a replica was seen in that state.
  std::optional<std::uint64_t> digest_at(PartitionId id, Index index, WallMs log_time) const;
  // Null unless a replica was seen there, and none was corrupted.
  const Decided* state_at(PartitionId id, Index index) const;

  // The nodes that have ever had entries of the partition.
  const std::set<NodeId>& holders(PartitionId id) const { return groups_.at(id).holders; }
  // The newest committed one; empty if the partition still has its first.
  const raft::Config& config(PartitionId id) const { return groups_.at(id).config; }
  // Of the last entry that any node has committed; zeros if there is none.
  std::pair<Index, Term> last_committed(PartitionId id) const;
  // Null unless a node has committed that index.
  const Decided* committed_entry(PartitionId id, Index index) const;
  // Those of the last event-loop iteration.
  const std::vector<store::CompactLog>& compactions() const { return compactions_; }
  bool has_clock_step() const { return has_clock_step_; }  // in any log so far

  std::uint64_t elections() const { return elections_; }
  std::uint64_t committed() const { return committed_; }
  std::uint64_t committed_by_offer() const { return committed_by_offer_; }
  std::uint64_t snapshots() const { return snapshots_; }
  const Generations& generations() const { return generations_; }
  std::uint64_t deletions() const { return deletions_; }  // of replicas
  // Committed series: the complete ones, and those that another entry has interrupted.
  std::uint64_t series() const { return series_; }
  std::uint64_t discarded_series() const { return discarded_series_; }

 private:
  struct Log {  // of one node: terms of what it holds in memory
    Index base;
    Term base_term;
    std::vector<Term> terms;     // of base + 1, ...
    Index commit;                // seen so far
    std::vector<NodeId> voters;  // after its last turn
    Index applied;
    Term led;  // at the end of its last turn; 0: it did not lead
    // Highest term in which it voted or acknowledged; outlives the process, not the disk.
    Term promised;
    Incarnation incarnation;
    Instant started;
    raft::Tombstone deleted;  // of its earlier replicas
    bool awaits_child = false;  // of a child that the node may still store, and has not opened
    // After its last turn, in a run with placement.
    bool is_open = false;
    bool is_given_up = false;
    std::uint64_t placement = 0;
    std::pair<Term, NodeId> vote;
    Term reported;

    Index last() const { return base + terms.size(); }
    Term at(Index index) const { return index == base ? base_term : terms[index - base - 1]; }
    bool holds(Index index) const { return index >= base && index <= last(); }
  };
  struct Seen {  // an entry, when its leader made it
    std::uint64_t sum = 0;
    WallMs stamp;
    Instant at;
    EntryType type = EntryType::kEmpty;
    Index series_first = {};  // of a part
    Index series_last = {};
    raft::Config config = {};
  };
  struct Offer {
    NodeId to;
    Index index;
    std::vector<NodeId> voters;  // of the leader, when it made the offer
  };
  struct Group {
    std::map<Term, NodeId> leaders;
    std::map<std::tuple<Term, NodeId, Incarnation>, NodeId> votes;
    std::map<std::pair<Index, Term>, Seen> entries;  // young ones only
    std::vector<Decided> decided;                    // of index 1, ...
    bool has_open_series = false;                    // at the end of `decided`
    raft::Config config;                             // the newest committed one
    std::vector<NodeId> deciders;  // the voters under which the last entry was committed
    std::map<std::pair<Term, NodeId>, std::pair<Term, Index>> candidates;  // with their log ends
    std::set<NodeId> holders;
    std::vector<Offer> offers;  // of entries that are not decided
    Index inherited;            // of a child: the parent's last applied entry
    std::vector<PartitionId> children;  // of a parent, from the switch on
    std::optional<Index> before_seal;   // the same, unless a recovery has lost its replicas
  };

  static bool on_disk(const store::Store& store, PartitionId id, Index index, Term term);
  void check_alarms(const Server& server, const node::Output& out);
  void follow(const Server& server, const store::Operation& operation);
  void append(const Server& server, const store::AppendLog& append);
  void check_stamp(const Server& server, PartitionId id, const Entry& entry);
  void check_message(const Server& server, const node::Output::PeerMessage& message);
  void check_acknowledgement(const Server& server, PartitionId id, const raft::Message& message);
  void check_leader(const Server& server, PartitionId id, Term term);
  void check_commit(const Server& server, PartitionId id);
  void decide(const Server& server, PartitionId id, Index index, Term term);
  void note_offer(const Server& server, PartitionId id, const raft::Message& append);
  void check_durability(const Server& server, PartitionId id, Index index, Term term);
  void follow_committed(Group& group, Index index, Term term);
  void check_state(const Server& server, PartitionId id);
  void vote(PartitionId id, Term term, const Server& voter, NodeId candidate);
  Instant forget_lost_entries(PartitionId id);

  // watch_split.cc
  bool is_replaced(PartitionId id) { return !groups_[id].children.empty(); }
  void check_seal(PartitionId parent, Index applied);
  void check_stored(const Server& server, PartitionId parent, Index applied);
  void begin_child(PartitionId parent, PartitionId child, const store::LogExtent& first);
  void read_child(const Server& server, PartitionId id);
  void check_split(const Server& server, PartitionId id);
  void undo_switch(PartitionId parent);

  // watch_placement.cc
  void check_new_config(const Server& server, PartitionId id, const raft::Config& config);
  void check_vote_after_deletion(const Server& server, PartitionId id, const raft::Message& grant);
  void check_placement(const Server& server, PartitionId id);
  void on_deleted(const Server& server, PartitionId id);
  void check_deletion(const Server& server, PartitionId id);

  const std::map<NodeId, std::unique_ptr<Server>>& servers_;
  std::set<PartitionId> partitions_;
  std::set<PartitionId> children_;  // of those
  Fail fail_;
  Instant now_;
  Instant recovered_at_ = Instant::max();
  std::map<PartitionId, Group> groups_;
  std::map<std::pair<NodeId, PartitionId>, Log> logs_;
  std::optional<PartitionId> corrupted_;
  Generations generations_;
  NodeId first_alarm_;
  std::vector<store::CompactLog> compactions_;
  bool has_clock_step_ = false;
  std::uint64_t deletions_ = 0;
  std::uint64_t elections_ = 0;
  std::uint64_t committed_ = 0;
  std::uint64_t committed_by_offer_ = 0;
  std::uint64_t snapshots_ = 0;
  std::uint64_t series_ = 0;
  std::uint64_t discarded_series_ = 0;
};

}  // namespace kvorum::sim
