// What must hold of leaderless keys, whatever goes wrong around them, looked at from outside: every
// version that was ever made, who has seen it, what it replaced, and what became of it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "dynamo/core.h"
#include "model/keyspaces/keyspace.h"
#include "sim/engine/server.h"
#include "sim/invariants/refusals.h"
#include "sim/invariants/timestamps.h"
#include "sim/loads/leaderless/free_load.h"

namespace kvorum::sim {

// At every step: a dot is one version; its maker's counters and stamps rise over all its lives,
// unless a session has brought a later stamp along; a write leaves nothing beside it that it has
// seen; what a replica held and let go does not come back to it; and it does not let go what has
// yet to live. At every acknowledgement: W replicas have seen the write, on their disks if the
// keyspace is fsynced, and disks keep it; its client was shown the siblings that its context
// replaces. At every answered read: with R + W > N, it tells of what
// was acknowledged, or read, before it began. At rest: the replicas of a partition hold the same
// rows; what was acknowledged is there, or was replaced by a write that had seen it, or lost by the
// keyspace's rule and stands in a ledger; what an acknowledged write replaced is not there. Exempt
// are writes that a power failure or a lost disk took from their last replica; for reads, those
// that one has dropped, too. While partitions move: an acknowledged write has its quorum in the
// sets that reads ask.
class Versions {
 public:
  using Fail = std::function<void(const char* invariant, const std::string& why)>;
  using Servers = std::map<NodeId, std::unique_ptr<Server>>;

  Versions(const Servers& servers, const Options& options, Timestamps& timestamps, Fail fail);

  void started(const Server& server);  // with what its disk has kept
  void turn(const Server& server, Instant now);
  void retired(const Server& server, bool is_destroyed);
  static bool is_fenced(const Server& server, NodeId node);
  // Whether the node receives the partition in a move, but no read asks it yet. A write that only
  // such nodes have is as good as lost.
  static bool is_filling(const Keyspace& keyspace, PartitionId partition, NodeId node);
  // Whether a version that only a removed node had is gone, and sessions need not get -LOST for it.
  bool has_unrecorded_loss(const std::string& keyspace) const;
  std::uint64_t fenced() const { return fenced_; }    // and started over
  std::uint64_t fetches() const { return fetches_; }  // of rows whose values had left memory
  void acknowledged(const FreeWrite& write, const FreeAck& ack, Instant now);
  void answered(const FreeRead& read, Instant now);
  void refused(const FreeRefusal& refusal, Instant now) const;
  // From when on reads were exempt from seeing the write; empty: never.
  std::optional<Instant> lost_at(const HistoryRecord& write, std::optional<Dot> dot) const;
  // Why replicas are not equal yet; empty: they are. All servers run.
  std::string unrest() const;
  // At rest.
  void judge();

  std::uint64_t made() const { return made_.size(); }
  std::uint64_t acked() const { return acked_.size(); }
  std::uint64_t lost() const { return lost_.size(); }
  std::uint64_t losers() const { return losers_.size(); }

 private:
  struct Key {
    KeyspaceId keyspace;
    PartitionId partition;
    std::string name;
    bool fsync = false;
    Conflict conflict = Conflict::kLww;
    std::vector<Dot> dots;                      // of all its versions
    std::vector<Dot> spreading;                 // those that some replica has not seen yet
    std::vector<Dot> told;                      // to clients, those that do not expire
    std::map<NodeId, dynamo::Row> at;           // as each replica had it last
    std::map<NodeId, dynamo::Context> dropped;  // with the last row that each let go, ...
    Instant dropped_at;                         // ... which the last of them did then
  };
  struct Made {
    Key* key = nullptr;
    dynamo::Sibling version;
    Instant at;
    std::set<Dot> replaced;  // what its maker's row lost by it
    std::set<Dot> beside;    // ... and kept
    std::set<Dot> buried;    // what nothing but it can have replaced, and was never seen there
    std::set<NodeId> seen_by;
    std::set<NodeId> on_disk_of;             // when it was acknowledged
    std::set<NodeId> dropped_by;             // with its row, as all had passed it
    bool let_go = false;                     // ... by one of them
    std::map<std::size_t, Instant> held_by;  // so many, as far as clients know, from then on
    std::size_t w = 0;                       // as acknowledged by replicas alone; 0: not so
    Share share = Share::kCount;
    bool dropped_in_crash = false;           // by some replica
    bool dropped_with_disk = false;          // ... that had a power failure, or gave up its data
    Instant superseded_at = Instant::max();  // on the first replica
  };
  struct Moves {                    // of a keyspace
    std::vector<Placement> recent;  // the newest one, and the one before it
    std::size_t fewest = SIZE_MAX;  // replicas that it ever had
  };
  struct Life {  // of a node
    Incarnation disk;
    Incarnation replica;
    std::uint64_t conflicts = 0;
    std::uint64_t fetches = 0;
    std::uint64_t clock_rewinds = 0;
    std::set<Dot> let_go;
    std::set<Dot> swept;  // versions that it holds of the keyspace that is flushed
    std::set<Dot> swept_away;
  };

  void learn_keyspaces(const Server& server);
  // The values of a cold row, as its dots name them.
  dynamo::Row whole(const dynamo::Row& row) const;
  void look(const Server& server, PartitionId partition, const dynamo::Table& table);
  void look_at_swept(const Server& server);
  void compare(const Server& server, Key& key, const dynamo::Row& row);
  void note(const Server& server, Key& key, const dynamo::Sibling& sibling,
            const dynamo::Row& before, const dynamo::Row& row);
  void check_order(const Key& key, const dynamo::Sibling& sibling);
  void note_rewind(const Server& server);
  void check_lifetime(const Server& server, const Made& made);
  void note_seen(NodeId node, Key& key, const dynamo::Row& row);
  void note_losers(const Server& server);
  void begin_life(const Server& server, bool same_disk);
  void came_back(const Server& server, Key& key, const dynamo::Row& row, bool same_disk);
  void check_loss(const Dot& dot) const;
  void check_stands(const FreeWrite& write, const Made& made, const Dot& dot);
  void check_quorum(const FreeWrite& write, Made& made, const Dot& dot);
  std::string difference(const dynamo::Core& a, const dynamo::Core& b, PartitionId partition) const;
  void note_held(Made& made, std::size_t replicas, Instant now);
  void check_absent(const Key& key, const FreeRead& read) const;
  bool stands_somewhere(const Key& key, const Dot& dot) const;
  bool tells_of(const Key& key, const FreeRead& read, const Made& made) const;
  bool explained(const Dot& dot) const;
  std::string told(const Dot& dot) const;
  // versions_context.cc
  void note_superseded(const Key& key, const dynamo::Row& before, const dynamo::Row& row);
  void check_shown(const FreeWrite& write, const Key& key, const Dot& dot) const;
  // versions_move.cc
  void note_placements();
  void check_placed(const Dot& dot);
  std::size_t fewest_acks(const FreeWrite& write, const Key& key) const;
  void hand_over(NodeId node, Key& key);  // the partition has moved away from it

  const Servers& servers_;
  const Options& options_;
  Timestamps& timestamps_;
  Fail fail_;
  Refusals refusals_{servers_, options_, fail_};
  Instant now_;
  bool restarted_ = false;  // some node
  std::vector<NodeId> members_;
  KeyspaceTable table_;
  std::map<NodeId, Index> table_seen_;
  std::map<PartitionId, std::vector<std::unique_ptr<Key>>> keys_;
  std::map<std::pair<std::string, std::string>, Key*> by_name_;  // keyspace, key
  std::map<NodeId, Life> lives_;
  std::map<NodeId, std::uint64_t> power_failures_;  // of each node, before its last start
  std::map<Dot, Made> made_;
  std::map<std::string, Dot> by_value_;
  std::map<ReplicaId, std::pair<std::uint64_t, HybridTime>> newest_;
  std::map<ReplicaId, std::uint64_t> rewound_at_;  // its counter when its clock last went back
  std::set<Dot> replaced_;
  std::set<Dot> losers_;
  std::set<Dot> lost_;
  std::map<Dot, Instant> exempt_since_;  // the start of the first read that need not see it
  std::set<Dot> acked_;
  std::map<KeyspaceId, Moves> moves_;
  std::set<NodeId> given_up_;  // by some move
  std::set<PartitionId> lost_with_node_;
  std::uint64_t fenced_ = 0;
  std::uint64_t fetches_ = 0;
};

}  // namespace kvorum::sim
