// This node, as all parts of its core see it.
#pragma once

#include <algorithm>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "base/prng.h"
#include "dynamo/convergence/frontiers.h"
#include "dynamo/core.h"
#include "dynamo/limits.h"
#include "dynamo/merge/records.h"
#include "dynamo/outbox.h"
#include "dynamo/peers.h"
#include "dynamo/records/clock.h"
#include "dynamo/records/conflict_list.h"
#include "dynamo/records/disk.h"
#include "dynamo/records/plain_records.h"
#include "dynamo/requests/held_effects.h"
#include "dynamo/schedule.h"
#include "dynamo/timers.h"

namespace kvorum::dynamo {

struct Self {
  Self(const Options& chosen, const Bounds& bounds, Now start)
      : options(chosen),
        id(chosen.self),
        now(start),
        prng(chosen.seed),
        clock(*this, bounds),
        frontiers(options, clock),
        peers(chosen.self.node),
        timers(*this, kFirstId + (prng.next() >> 2)),
        outbox(*this),
        disk(*this),
        plain_records(*this),
        records(*this) {}

  void say(std::string line) {  // in the node's log
    if (log.size() < kLogLines) {
      log.push_back(std::move(line));
    }
  }

  void note_loss(Loss loss) {
    loss.number = ++stats.conflicts;
    ledger.add(std::move(loss));
  }

  bool is_closed(ReplicaId replica) const {
    return std::find(closed.begin(), closed.end(), replica) != closed.end();
  }

  // A reader sees a record with this context (unconfirmed.h).
  std::uint64_t expose(const Context& context) {
    Unconfirmed& unconfirmed = frontiers.unconfirmed();
    return unconfirmed.may_expose() ? unconfirmed.expose(context.of(id)) : 0;
  }

  // Freeing a large table takes seconds, so Core::tick() does it in steps.
  void discard(Table table) {
    if (table.rows() > kReleasedRows) {
      discarded.push_back(std::move(table));
    }
  }

  const Options options;
  const ReplicaId id;
  Now now;  // of this input
  Prng prng;
  PeerRanking ranking;
  Clock clock;
  Frontiers frontiers;
  Peers peers;
  Timers timers;
  Outbox outbox;
  Disk disk;
  PlainRecords plain_records;
  Records records;
  HeldEffects effects{*this};
  Schedule schedule;
  std::vector<Result> results;   // of this turn
  std::vector<std::string> log;  // of this turn
  ConflictList ledger{options};
  std::deque<Table> discarded;
  Stats stats;
  PartitionId last_written;           // Core::last_written()
  std::vector<NodeId> retired;        // Core::retire()
  std::vector<ReplicaId> registered;  // Core::set_registered()
  std::vector<ReplicaId> closed;      // Partitions::note_closed()
  std::size_t table_bytes = 0;        // the memory of all partitions' tables
  std::size_t parked_bytes = 0;       // the sum of FetchQueue::parked_bytes()
  Row long_row;                       // scratch of all tables, until the end of the iteration
  ClockSource clock_source = ClockSource::kLeader;
  DiskState disk_state = DiskState::kWorking;
  bool stopping = false;  // Core::begin_stop()
  bool flushing = false;  // in this turn
  bool flushed = false;   // nothing is issued any more
};

}  // namespace kvorum::dynamo
