// The writes to one key with conflict=merge, and what they allow a replica or a reply to show.
//
// Every write can be recognized in a value. A member of a set is added once. The n-th write to a
// string, field or score sets or adds 4^n units, so each digit of the value tells how often one
// write counts. The rules here use receipts, and nothing of the code that merges.
#pragma once

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/time.h"
#include "dynamo/merge/record.h"
#include "model/history.h"

namespace kvorum::sim {

inline constexpr std::size_t kMaxKeyWrites = 64;
using WriteSet = std::bitset<kMaxKeyWrites>;  // of one key, by position

// The string, or one field or member.
using ElementId = std::pair<dynamo::ValueType, std::string>;
// The numeric value of each element. A member of a set has the value 1.
using ElementValues = std::map<ElementId, double>;

struct MergeWrite {
  enum class Action : std::uint8_t {
    kPut,      // HSET, ZADD, SADD
    kAdd,      // an increment
    kRemove,   // of an element
    kSet,      // SET
    kDelete,   // DEL
    kRenewal,  // a change of the TTL alone
  };

  Action action = Action::kPut;
  ElementId element;
  bool expires = false;  // it sets a TTL that may end during the run
  std::string command;
  Instant sent;
  Ended ended = Ended::kUnknown;
  WriteSet must_see;  // because of its level

  // The rest is for acknowledged writes.
  Instant acknowledged;
  Dot dot;
  dynamo::Context seen;          // from its receipt
  dynamo::Context forgotten;     // what its replica may also have seen
  std::size_t replicas = 0;      // its W; 0 with stand-ins
  bool lost = false;             // at some time, no replica had it
  bool changed_nothing = false;  // by its reply

  bool may_have_seen(const MergeWrite& other) const {
    return seen.covers(other.dot) || forgotten.covers(other.dot);
  }
  bool has_value() const {
    return action == Action::kPut || action == Action::kAdd || action == Action::kSet;
  }
  bool is_binding() const { return ended == Ended::kOk && !lost; }
};

// What a replica's record showed of its expiry time.
struct ShownExpiry {
  bool has_elements = false;
  std::optional<WallMs> deadline;
  HybridTime written;  // the timestamp of the record's last write
  Dot last;            // that write, if the record still has its entry
  // Of a key that is always a string, or a set: when each write that a reader may see ends.
  std::map<std::size_t, dynamo::EndTime> ends = {};
};

// What a replica or a reply showed of a key.
struct Observation {
  std::string who;
  Instant at;
  WriteSet shown;
  WriteSet hidden;    // writes that may have lost to a concurrent one
  WriteSet required;  // writes that it must reflect, besides those that `context` covers
  dynamo::Context context;
  WriteSet shown_before;  // by this replica
  std::optional<ShownExpiry> expiry;
  // Set if a guarantee of reads is the reason for `required`.
  const char* guarantee = nullptr;
};

struct Violation {
  const char* invariant;
  std::string why;
};

class MergeHistory {
 public:
  // Whether further writes could not be told apart.
  bool is_full() const;
  // Returns the value that the write must set or add.
  double add(MergeWrite write);

  // Empty unless every value is a sum of distinct writes.
  std::optional<WriteSet> writes_in(const ElementValues& values) const;
  // The writes that a reply with these may omit: other values of its elements, and other types.
  WriteSet hidden_by(const WriteSet& shown) const;
  // The writes that a quorum of `r` of `n` replicas must find from now on.
  WriteSet in_quorum(std::size_t r, std::size_t n) const;

  // Checks and discards the observations. Outcomes and losses must be final.
  std::optional<Violation> check();

  // By write: the state that it left on its replica. Empty if that was not observed.
  std::vector<std::optional<ShownExpiry>> states_left() const;
  std::string describe(const WriteSet& set) const;
  std::string title() const { return name + " in " + keyspace; }
  bool expires() const;

  std::string keyspace;
  std::string name;
  PartitionId partition;
  bool fsync = false;
  dynamo::ValueType type = dynamo::ValueType::kNone;  // kNone: its writes have all types
  double unit = 1;
  std::vector<MergeWrite> writes;
  std::vector<Observation> observations;
  dynamo::Context forgotten;  // what garbage collection has removed from a replica's context
  std::set<Dot> entry_dots;   // of all entries that a replica has had
  std::map<Dot, HybridTime> value_stamps;  // of those entries that are values

 private:
  struct Effects {
    Instant removable_at = Instant::max();  // when the first write was sent that may remove it
    WriteSet removes;                       // for certain
  };

  std::vector<Effects> effects() const;
  std::optional<Violation> check_reads_before_writes() const;
  std::optional<Violation> check_one(const Observation& observation,
                                     const std::vector<Effects>& all) const;

  std::map<ElementId, std::vector<std::size_t>> digits_;  // the write of each digit
};

}  // namespace kvorum::sim
