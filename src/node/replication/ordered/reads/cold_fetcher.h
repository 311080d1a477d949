// Fetches the values that reads and log entries need and that are only on disk.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <vector>

#include "kv/machine/machine.h"
#include "model/command.h"
#include "model/entry.h"
#include "node/base/disk.h"
#include "node/base/options.h"
#include "node/base/outbox.h"
#include "node/base/output.h"
#include "node/base/resources/work_memory.h"
#include "node/base/runtime.h"
#include "node/replication/ordered/applied_state.h"
#include "node/replication/ordered/write_listener.h"

namespace kvorum::node {

class ColdFetcher {
 public:
  // `wake` asks for another drain().
  ColdFetcher(Runtime& runtime, AppliedState& state, const Outbox& outbox, WriteListener& listener,
              WorkMemory& memory, std::function<void()> wake)
      : runtime_(runtime),
        state_(state),
        outbox_(outbox),
        listener_(listener),
        memory_(memory, WorkMemory::Kind::kFetch, std::move(wake)) {}

  // Whether the command's values are in memory. If not, `conn` is woken after the next fetch. That
  // fetch takes only so many clients' values, and the others get their turn in order. If the
  // command then lacks more, it keeps what it has fetched.
  bool fetch_values(const Command& command, ConnId conn);
  // Starts to fetch the keys that the command names, so that they come while it waits.
  void prefetch(const Command& command);
  void request(const std::vector<kv::ColdRow>& rows, ConnId conn);
  // Whether the first entry can be applied, with the reads pipelined around its writes. If not,
  // the values for the later entries are fetched too.
  bool prepare(const std::deque<Entry>& entries);
  bool blocks_apply() const { return apply_waits_; }
  // Whether values were fetched for the first entry, and prepare() has not seen them yet.
  bool has_fetched_for_entry() const { return entry_missed_; }

  // One fetch is in flight at a time. A long one is read and restored in parts. Unless an entry or
  // a task waits for it, it waits for WorkMemory.
  void drain(bool has_task, Output& out);
  // While drain() is not called, it must not keep others waiting.
  void pause() { part_.empty() ? memory_.release() : void(); }
  static bool is_one_part(const std::vector<kv::ColdRow>& rows);
  // `installing`: a snapshot is replacing the state, so the values are of no use.
  void on_fetched(FetchDone done, bool installing);
  bool is_fetching() const { return !part_.empty(); }
  bool has_arrived() const { return arrived_.has_value(); }
  // Only between commands. If the disk lacks a value, it stops the node and returns false.
  bool restore_arrived();
  // If so, nothing may be evicted: whoever waits needs all parts at once.
  bool is_partly_restored() const { return partly_restored_; }
  // What must not be evicted, because waiting reads have fetched it: ColdRow::version, ascending.
  std::span<const std::uint64_t> kept();
  void on_state_replaced();
  // Keys requested from the disk since the start.
  std::uint64_t fetches() const { return fetches_; }

 private:
  struct ByKey {
    bool operator()(const kv::ColdRow& a, const kv::ColdRow& b) const { return a.key < b.key; }
  };
  using RowSet = std::set<kv::ColdRow, ByKey>;
  // What a connection's read has asked for, as in kept().
  struct Requested {
    std::vector<std::uint64_t> versions;
    bool has_missed_again = false;
  };

  // Runs the entry and undoes it, to find values that depend on its earlier commands.
  void try_out(const Entry& entry, std::vector<kv::ColdRow>& missing);
  // Visits the connections that wait for the entry, some more than once.
  void each_owner(const Entry& entry, const std::function<void(ConnId)>& visit) const;
  // Returns an empty record if the connection has none.
  Requested take_requested(ConnId conn);
  void wake_value_waiters();
  bool is_next_fetch_full() const;

  Runtime& runtime_;
  AppliedState& state_;
  const Outbox& outbox_;
  WriteListener& listener_;
  WorkMemory::Item memory_;
  bool apply_waits_ = false;
  bool entry_missed_ = false;
  bool partly_restored_ = false;
  RowSet wanted_;                  // for the next fetch
  RowSet remaining_;               // of the current fetch
  std::vector<kv::ColdRow> part_;  // in flight, or arrived
  std::size_t wanted_bytes_ = 0;   // at least those of `wanted_`
  std::vector<ConnId> value_waiters_;
  std::vector<ConnId> postponed_;  // their values did not fit into the next fetch
  std::map<ConnId, Requested> requested_;
  std::map<ConnId, Requested> delivered_;  // dropped unless the woken read asks again at once
  std::optional<std::vector<std::uint64_t>> kept_;  // derived from those two
  std::optional<FetchDone> arrived_;
  std::uint64_t fetches_ = 0;
};

}  // namespace kvorum::node
