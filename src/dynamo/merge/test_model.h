// Test support: three replicas of one MergeRecord, checked against an oracle.
//
// The oracle has no dots, contexts, totals or offsets. Each write states some facts, and retracts
// some of those that it has seen. A replica must show the facts that its writes have not retracted,
// except those that have expired. Each replica has its own clock.
#pragma once

#include <array>
#include <bitset>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "dynamo/merge/record.h"

namespace kvorum::dynamo::test {

// A copy is an independent state. Each step returns false if it is impossible or changes nothing.
class Model {
 public:
  static constexpr std::size_t kReplicas = 3;
  static constexpr std::size_t kMaxWrites = 64;

  // Collections get lifetimes from the write with this number on, as after an upgrade.
  explicit Model(std::size_t upgraded_at = 0);

  // Two commands that are separated by ";" form a block, which is one write.
  bool write(std::size_t at, const std::string& command);
  bool advance(std::size_t at, WallMs now);  // the replica's clock, which starts at 100
  bool merge(std::size_t at, std::size_t from);
  // Delivers a write's delta, or the whole record as it was after the write.
  bool deliver(std::size_t at, std::size_t number, bool whole);
  // The replica becomes a new incarnation, and loses its last change if `loses` and it can.
  bool crash(std::size_t at, bool loses);
  // Raises the stable cut, and collects garbage. Only replica 0 folds.
  bool collect(std::size_t at);
  bool drop(std::size_t at);  // a record without entries

  std::size_t writes() const { return writes_.size(); }
  const MergeRecord& record(std::size_t at) const { return *replicas_[at].now.record; }
  const Context& cut() const { return cut_; }
  // Equal for states that differ only in the order of independent steps.
  std::uint64_t hash() const;
  const std::string& failure() const { return failure_; }  // empty if all is well

 private:
  using WriteSet = std::bitset<kMaxWrites>;  // by number
  using FactSet = std::bitset<2 * kMaxWrites>;

  struct Fact {
    ValueType type = ValueType::kNone;  // kNone: a collection's expiry time, or none
    Edit::Step step;
    Expiry expiry;
    Entry::Rule rule = {};
    Lifetime lifetime = {};
    std::size_t run_start = 0;  // of an increment: the first of those that end with it
  };
  // What SET, EXPIRE or PERSIST has decided for the lifetimes that it saw.
  struct Renewal {
    EndTime end;
    std::int64_t duration_ms = 0;
    std::map<std::uint64_t, std::optional<std::int64_t>> gaps_ms;  // by lifetime
  };
  // The winning value of a string, one that is united with it, or an increment.
  struct Part {
    std::size_t write = 0;
    EndTime end;
    std::optional<std::size_t> renewed_by = {};  // a write
    std::uint64_t renewed_lifetime = 0;
  };
  // The same for the lifetime of a collection.
  struct Deadline {
    std::uint64_t lifetime = 0;
    EndTime end;
    bool is_fallback = false;
    HybridTime stamp;

    friend auto operator<=>(const Deadline&, const Deadline&) = default;
  };
  // All that is stated and not retracted. A WriteSet has the writes that stated it.
  struct Knowledge {
    FactSet facts;
    WriteSet tombstones;
    WriteSet renewals;
    std::set<Deadline> deadlines;
  };
  struct View {
    FactSet visible;  // of elements
    ValueType type = ValueType::kNone;
    std::optional<Expiry> winner;
    bool has_lapsed = false;
    std::optional<WallMs> key_deadline;  // by `winner`, which applies only without a lifetime
    std::optional<WallMs> deadline;
  };
  struct State {
    std::shared_ptr<const MergeRecord> record;
    WriteSet seen;
  };
  struct Write {
    Writer writer;
    std::uint64_t hash = 0;
    std::array<Fact, 2> facts;  // of its step, and of its expiry time
    HybridTime tombstone;       // hides the earlier values of a string
    Renewal renewal;
    Knowledge states;
    Knowledge retracts;
    State after;
    Bytes delta;
    bool is_first_half = false;  // of a block: it travels only with the next write
  };
  struct Replica {
    Dot last;
    State now;
    State disk;
    WallMs clock = WallMs(100);
  };

  const Fact& fact(std::size_t number) const { return writes_[number / 2]->facts[number % 2]; }
  HybridTime stamp_of(std::size_t write) const { return writes_[write]->writer.stamp; }
  // test_oracle.cc
  Knowledge knowledge_of(const WriteSet& seen) const;
  FactSet select(const FactSet& facts, const std::function<bool(const Fact&)>& predicate) const;
  ValueType type_of(const FactSet& facts) const;
  HybridTime written_at(const FactSet& facts, std::size_t write) const;
  std::optional<Expiry> winner_of(const FactSet& facts) const;
  View view_of(const Knowledge& known) const;
  std::string base_of(const std::vector<std::size_t>& puts) const;
  std::string expected(const WriteSet& seen, WallMs now = {}) const;
  // `write` is the last of writes_, and `known` becomes what its replica knows after it.
  void remove_invisible(const View& view, bool starts_anew, WallMs now, Write& write,
                        Knowledge& known) const;
  void interpret(const Edit& edit, const Replica& replica, Write& write) const;
  void interpret_expiry(const Edit& edit, const View& view, bool starts_anew, bool had_collection,
                        WallMs now, Write& write, Knowledge& known) const;
  // test_oracle_strings.cc
  bool is_value(std::size_t write) const;
  bool is_deleted(const Knowledge& known, std::size_t write) const;
  std::size_t last_of_run(const Knowledge& known, std::size_t write) const;
  Part part_of(const Knowledge& known, std::size_t write) const;
  void extend_value(const Knowledge& known, std::vector<Part>& parts) const;
  std::vector<Part> parts_of(const Knowledge& known) const;
  void leave_tombstone(HybridTime stamp, Write& write, Knowledge& known) const;
  void remove_ended(EndTime now, Write& write, Knowledge& known) const;
  FactSet deleted_values(const Knowledge& known) const;
  void hide_overwritten(Write& write, Knowledge& known) const;
  void delete_string(Write& write, Knowledge& known) const;
  void join_lifetime(const Knowledge& known, Write& write) const;
  void renew(EndTime end, WallMs now, Write& write, Knowledge& known) const;
  // test_oracle_elements.cc
  static bool has_no_lifetime(const Fact& one) {
    return is_collection(one.type) && one.lifetime.id == 0;
  }
  static std::optional<Deadline> deadline_of(const Knowledge& known, std::uint64_t lifetime);
  EndTime end_of(const Knowledge& known, const View& view, std::size_t write) const;
  void join_elements(const Knowledge& known, const View& view, bool starts_anew,
                     Write& write) const;
  static void set_deadline(const Deadline& deadline, Knowledge& known);
  void renew_elements(EndTime end, const Write& write, Knowledge& known) const;
  void retire_deadlines(const Write& write, Knowledge& known) const;

  MergeRecord copy(std::size_t at) const;
  Writer next_writer(std::size_t at);
  Write& begin_write(const Writer& writer);
  void commit(std::size_t at, MergeRecord record, Write& write, const std::string& name);
  bool store(std::size_t at, MergeRecord record, const WriteSet& seen);
  void check(bool holds, const std::string& what);
  FactSet collected(std::size_t at, const Context& limit) const;
  bool stabilize(Context& limit);
  Context context_of(const WriteSet& writes) const;
  std::uint64_t hash_of(const WriteSet& writes) const;

  std::size_t upgraded_at_;
  std::array<Replica, kReplicas> replicas_;
  std::vector<std::shared_ptr<const Write>> writes_;
  std::vector<ReplicaId> crashed_;
  WriteSet lost_;  // of closed incarnations, and on no replica
  Context cut_;
  std::string trace_;
  std::string failure_;
};

}  // namespace kvorum::dynamo::test
