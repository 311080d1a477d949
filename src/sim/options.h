// What a simulated run is made of. Drawn from the seed (swarm testing: Groce et al., ISSTA 2012),
// so different seeds stress different parts; each number can be set by name.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "base/error.h"
#include "model/keyspace.h"
#include "model/level.h"

namespace kvorum::sim {

struct Options {
  std::uint64_t seed = 1;

  // The cluster.
  std::int64_t nodes = 5;
  std::int64_t spares = 0;     // of those machines: no members at first
  std::int64_t member_ms = 0;  // mean time between two membership changes; 0: none
  std::int64_t partitions = 1;
  std::int64_t election_ms = 300;
  std::int64_t heartbeat_ms = 50;
  std::int64_t request_timeout_ms = 5000;
  std::int64_t slice_us = 2000;       // estimated work after which a partition yields
  std::int64_t part_bytes = 1 << 20;  // longer effects and transactions span several log entries
  std::int64_t checkpoint_ms = 5000;
  std::int64_t log_keep_kb = 65536;
  std::int64_t max_value_kb = 16384;
  std::int64_t memory_budget = 0;          // bytes of rows in memory; 0: no bound
  std::int64_t sync_ms = 1000;             // between rounds of leaderless replicas that differed
  std::int64_t hint_life_ms = 10'800'000;  // of what is kept for a leaderless replica that is down
  std::int64_t fence_ms = 86'400'000;      // of silence: then such a replica is not waited for
  std::int64_t vote_again_ms = 10'000;     // that others have met a node without its disk
  std::optional<Keyspace> main;            // empty: ordered, in `partitions`
  Level read_level;                        // of reads that name none

  // The load.
  std::int64_t clients = 16;
  std::int64_t operations = 2000;
  std::int64_t keys = 16;
  std::int64_t value_bytes = 16;
  std::int64_t read_percent = 50;
  std::int64_t change_percent = 30;  // of writes: cas, append, incr, getset, ... instead of put
  std::int64_t other_percent = 10;   // of all: commands that the judge does not know
  std::int64_t exec_percent = 0;     // of all: transactions
  std::int64_t script_percent = 0;   // of the rest: scripts
  std::int64_t list_percent = 0;     // of the rest: commands on collections, large ones too
  std::int64_t once_percent = 20;    // of clients: number their writes and repeat lost ones
  std::int64_t token_percent = 20;   // of clients: carry their session to another node
  std::int64_t move_percent = 10;    // of their requests: those go to another node by choice
  std::int64_t reader_percent = 20;  // of clients: only read
  std::int64_t pipeline = 1;         // requests that a client has open at most
  std::int64_t think_us = 1000;      // mean pause of a client between requests
  std::int64_t weak_percent = 50;    // of reads: sequential, prefix or another weaker level
  std::int64_t lease_percent = 0;    // of the other reads: at `lease`
  std::int64_t give_up_ms = 2000;    // after which a client no longer waits for an answer
  std::int64_t hang_up_ppm = 0;      // chance that a client leaves right after a request

  // Blocking consumers of job queues, which run for as long as the other clients do.
  std::int64_t consumers = 0;
  std::int64_t subscribers = 0;  // pub/sub clients, which also use client-side caching

  // The load on leaderless keyspaces, by clients of their own.
  std::int64_t free_clients = 0;
  std::int64_t free_operations = 1000;
  std::int64_t free_keys = 4;         // of each keyspace
  std::int64_t free_think_us = 1000;  // mean pause of a client between requests
  std::int64_t free_level = 0;        // of all their requests: 1 is `one`, 2 `quorum`; 0: any
  std::int64_t talk_percent = 0;      // of the clients: in a causal keyspace, on what others wrote
  std::int64_t session_deletes = 0;   // 1: clients at `session` and `causal` delete, too
  std::int64_t sloppy_percent = 0;    // of writes: stand-ins may acknowledge
  std::int64_t sweepers = 0;          // further clients, of a keyspace that they flush

  // The load on keyspaces with conflict=merge (sim/merge_load.h).
  std::int64_t merge_clients = 0;
  std::int64_t merge_operations = 1000;
  std::int64_t merge_round_ms = 150;      // between two bursts of requests
  std::int64_t large_record_bytes = 512;  // the writes to larger records travel as deltas

  // Other features (sim/features.h); 0 turns each off.
  std::int64_t backup_ms = 0;         // mean time between two backups
  std::int64_t eviction = 0;          // 1: noeviction; 2 to 5: volatile policies; 6 to 8: allkeys
  std::int64_t catalog_clients = 0;   // that call loaded scripts and functions
  std::int64_t policy_ms = 0;         // mean pause between two changes of policies
  std::int64_t replace_ms = 0;        // mean time until all disks are replaced, one after another
  std::int64_t lose_majority_ms = 0;  // the time at which a majority is destroyed

  // The network. Chances are for each packet, in millionths.
  std::int64_t delay_min_us = 50;
  std::int64_t delay_mean_us = 100;  // on top, exponential
  std::int64_t loss_ppm = 0;
  std::int64_t duplicate_ppm = 0;
  std::int64_t reorder_ppm = 0;
  std::int64_t damage_ppm = 0;  // a flipped byte: the link must notice and begin anew
  std::int64_t split = 0;       // 1: every message is a packet of its own

  // The disks.
  std::int64_t disk_min_us = 50;
  std::int64_t disk_mean_us = 200;

  // Clocks.
  std::int64_t offset_ms = 0;    // up to this, either way
  std::int64_t drift_ppm = 100;  // up to this, either way

  // Faults: mean time between two of a kind, 0 for none.
  std::int64_t crash_ms = 0;
  std::int64_t power_percent = 50;  // of crashes: the machine's, so unsynced writes may be lost
  std::int64_t stop_ms = 0;         // orderly stops
  std::int64_t pause_ms = 0;
  std::int64_t slow_ms = 0;
  std::int64_t cut_ms = 0;  // links: one way, both ways, a node alone, the cluster in two
  std::int64_t clog_ms = 0;
  std::int64_t disk_slow_ms = 0;
  std::int64_t disk_fail_ms = 0;
  std::int64_t disk_lost_ms = 0;  // damage that a checksum finds, or an empty disk
  std::int64_t disk_full_ms = 0;
  std::int64_t clock_ms = 0;           // jumps of the wall clock
  std::int64_t lease_fault_ms = 0;     // aimed at leases (sim/leases.h)
  std::int64_t unmount_ms = 0;         // a majority comes up with empty disks, for a while
  std::int64_t other_list = 0;         // 1: at first one node's configuration names it alone
  std::int64_t fault_for_ms = 1000;    // mean length of a fault
  std::int64_t faults_end_ms = 20000;  // latest end of the time with faults
};

// One number of Options: what --set and --shrink know of it.
struct OptionInfo {
  const char* name;
  std::int64_t Options::*field;
  std::int64_t min;
  std::int64_t max;
};
std::span<const OptionInfo> option_table();

// The nodes that the cluster begins with are the first so many.
std::uint32_t founders_of(const Options& options);
NodeAddress address_of(NodeId node);

// Of `main`; 0 if it is leaderless.
std::uint32_t ordered_partitions(const Options& options);

// Whether the run has backups, disk replacements or a recovery, which a ledger checks.
inline bool copies_data(const Options& options) {
  return options.backup_ms > 0 || options.replace_ms > 0 || options.lose_majority_ms > 0;
}

// The swarm's draw for this seed.
Options draw(std::uint64_t seed);

// "loss_ppm=1000". kConfig: no such name, or out of its range; nothing is changed then.
// "load=merge" replaces all options with a run of that load alone, drawn from the same seed.
// "corner=NAME" replaces them with those of a corner case (sim/corners.h).
Result<void> set(Options& options, std::string_view assignment);

// "nodes=5 partitions=1 ...": all of them, in the table's order; set() reads each word back.
std::string to_string(const Options& options);

}  // namespace kvorum::sim
