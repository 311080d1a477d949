// The corner cases of corners.h. This is a header because the help of `kvorum sim` lists them, also
// in the partial program, which does not link the simulator.
#pragma once

#include <iterator>
#include <string_view>
#include <vector>

namespace kvorum::sim {

struct Corner {
  std::string_view name;
  std::string_view settings;  // as for --set, on top of the defaults, which have no faults
};

inline constexpr std::string_view kAllCorners = "nodes=3 clients=0 weak_percent=0 other_percent=0";

// Situations that random options rarely produce. They take turns in the seeds of a sweep.
inline constexpr Corner kRareCorners[] = {
    // A leader that was frozen and cut off is asked to read before it hears of the next one.
    {"frozen-leader",
     "clients=16 operations=15000 keys=1 think_us=75000 give_up_ms=300 reader_percent=60 "
     "change_percent=0 token_percent=0 once_percent=0 "
     "pause_ms=900 cut_ms=900 fault_for_ms=600 faults_end_ms=100000"},
    // A replica that lost a row and one that never had it are asked for it together.
    {"lost-record",
     "free_clients=16 free_operations=4000 free_keys=16 free_think_us=30000 free_level=2 "
     "read_percent=85 give_up_ms=100 disk_mean_us=20000 crash_ms=300 power_percent=100 "
     "fault_for_ms=600"},
    // A read follows a write of its connection that others have long overwritten.
    {"overwritten-write",
     "clients=6 operations=3000 keys=1 think_us=5000 pipeline=2 once_percent=0 reader_percent=0 "
     "change_percent=0 delay_mean_us=2000 clog_ms=200 fault_for_ms=300"},
    // A keyspace is flushed under reads that wait for other replicas.
    {"flush-under-reads",
     "sweepers=8 free_clients=1 free_operations=4000 free_keys=1 "
     "delay_mean_us=2000 clog_ms=200 fault_for_ms=300"},
    // A replica is silent for long enough to be fenced, and comes back.
    {"fenced-replica",
     "free_clients=4 free_operations=2000 free_think_us=40000 give_up_ms=300 "
     "sync_ms=20 hint_life_ms=200 fence_ms=1000 cut_ms=2000 fault_for_ms=4000"},
    // A read overtakes the version that the read before it told.
    {"overtaking-read",
     "free_clients=48 free_operations=4000 free_keys=1 free_think_us=500 read_percent=85 "
     "give_up_ms=50 delay_mean_us=2000 reorder_ppm=300000 split=1"},
    // Clients go on with weak reads at a node that is cut off from the writers.
    {"isolated-reads",
     "clients=16 operations=10000 keys=1 think_us=20000 give_up_ms=100 weak_percent=30 "
     "reader_percent=60 change_percent=0 pause_ms=1000 cut_ms=1000 fault_for_ms=700"},
    // Large collections change between checkpoints, and are loaded from them.
    {"large-collections",
     "clients=4 keys=1 think_us=10000 list_percent=100 reader_percent=0 once_percent=0 "
     "checkpoint_ms=50 crash_ms=500 fault_for_ms=100"},
    // Clocks jump past deadlines while nobody starts anew: time must pass all the same.
    {"clock-jumps",
     "clients=1 think_us=50000 free_clients=4 free_keys=8 free_think_us=50000 "
     "sync_ms=20 hint_life_ms=200 clock_ms=200"},
    // Causal clients find keys whose tombstones were dropped.
    {"dropped-tombstones",
     "free_clients=4 free_keys=8 free_think_us=100000 talk_percent=100 session_deletes=1 "
     "sync_ms=20 hint_life_ms=200"},
    // A causal client has seen a crashed node's counter in one partition, and reads another.
    {"crashed-counter",
     "nodes=5 free_clients=6 free_keys=8 free_think_us=600000 talk_percent=100 "
     "crash_ms=1000 power_percent=50 fault_for_ms=300 faults_end_ms=15000"},
    // Partitions move while some nodes are late to hear of it, and rows are late to arrive.
    {"late-placement",
     "nodes=8 spares=5 member_ms=200 free_clients=16 free_operations=8000 free_keys=8 "
     "free_think_us=20000 read_percent=20 give_up_ms=300 sync_ms=100 loss_ppm=20000 "
     "clog_ms=100 cut_ms=1500 fault_for_ms=500"},
    // A backup's markers reach some leaders late, while writes go on through other nodes.
    {"late-markers", "nodes=5 partitions=4 backup_ms=50 clog_ms=100 fault_for_ms=200"},
    // A leader with a lease does not hear that it was replaced. Writes are rare, so that a node
    // that has missed heartbeats can still win an election.
    {"replaced-lease",
     "clients=8 operations=12000 keys=1 think_us=40000 give_up_ms=300 read_percent=99 "
     "change_percent=0 lease_percent=100 lease_fault_ms=1000 faults_end_ms=60000"},
    // W and R change while replicas lack writes that only anti-entropy would bring.
    {"stale-quorums",
     "clients=1 think_us=20000 policy_ms=300 sync_ms=10000 cut_ms=600 fault_for_ms=300 "
     "faults_end_ms=30000"},
    // W and R change during long network partitions, so some nodes keep using the old values.
    // Only two seeds in three keep R + W > N (policy_admin.cc), which the check requires.
    {"late-quorums",
     "clients=1 operations=50 think_us=3000000 policy_ms=100 sync_ms=10000 delay_min_us=30000 "
     "election_ms=600 heartbeat_ms=200 cut_ms=3000 fault_for_ms=3000 faults_end_ms=100000"},
};

// Short runs of situations that a sweep meets anyway, but only in some of its seeds.
inline constexpr Corner kCommonCorners[] = {
    // A node starts from an older copy of its disk, beside a node that cannot know that.
    {"older-copy", "clients=2 operations=100 older_copy=1 vote_again_ms=2000"},
    // A node is fenced with a write that only it has.
    {"fenced-writes", "clients=2 operations=100 fenced_writes=1 fence_ms=5000"},
    // Leaders change often, and power failures lose what was not synced.
    {"crashes",
     "clients=8 operations=2000 keys=4 think_us=20000 give_up_ms=300 pipeline=4 once_percent=40 "
     "other_percent=10 disk_mean_us=5000 delay_mean_us=2000 loss_ppm=10000 checkpoint_ms=50 "
     "log_keep_kb=1 crash_ms=300 power_percent=100 cut_ms=500 fault_for_ms=300 "
     "faults_end_ms=6000"},
    // Distant followers commit their own writes, while disks are slow and lose power.
    {"offers",
     "distance_ms=12 clients=8 operations=3000 keys=4 think_us=20000 give_up_ms=300 "
     "disk_mean_us=5000 loss_ppm=10000 clog_ms=1000 crash_ms=2000 power_percent=100 cut_ms=2000 "
     "fault_for_ms=300 faults_end_ms=10000"},
    // Followers read from their leases, while they are cut off, leaders change and clocks drift.
    {"leaseholders",
     "leaseholders_ms=300 distance_ms=12 drift_ppm=200000 clients=8 operations=4000 "
     "keys=1 think_us=20000 give_up_ms=300 read_percent=95 change_percent=0 lease_percent=100 "
     "lease_fault_ms=3000 clog_ms=500 cut_ms=2000 pause_ms=3000 crash_ms=4000 fault_for_ms=600 "
     "faults_end_ms=12000"},
    // ... or replicas move, and their nodes join and leave.
    {"moving-leaseholders",
     "leaseholders_ms=300 forwarding=1 nodes=6 member_ms=500 clients=12 keys=2 "
     "operations=3000 think_us=40000 read_percent=90 lease_percent=100 cut_ms=1500 clog_ms=300 "
     "fault_for_ms=500 faults_end_ms=10000"},
    // Every write needs permits, while messages are lost and nodes fail.
    {"write-permits",
     "clients=8 operations=1500 keys=4 think_us=20000 pipeline=4 once_percent=40 write_window_kb=4 "
     "request_timeout_ms=500 loss_ppm=10000 crash_ms=1500 pause_ms=1500 faults_end_ms=6000"},
    // Writes time out while their entries are in the log.
    {"timeouts",
     "clients=8 operations=1500 keys=2 think_us=20000 once_percent=0 request_timeout_ms=300 "
     "give_up_ms=2000 disk_slow_ms=500 pause_ms=800 cut_ms=500 fault_for_ms=600 "
     "faults_end_ms=6000"},
    // Checkpoints are encoded in short slices under writes, and followers load them.
    {"snapshots",
     "clients=16 operations=3000 keys=16 value_bytes=1000 think_us=10000 pipeline=4 "
     "once_percent=0 give_up_ms=8000 checkpoint_ms=50 log_keep_kb=1 slice_us=3 disk_mean_us=5000 "
     "delay_mean_us=2000 cut_ms=300 crash_ms=500 power_percent=100 fault_for_ms=400 "
     "faults_end_ms=5000"},
    // The same with collections, cold values, backups and full disks.
    {"crowded-snapshots",
     "nodes=5 clients=8 operations=800 keys=32 value_bytes=30000 think_us=10000 list_percent=10 "
     "reader_percent=0 once_percent=0 give_up_ms=100 memory_budget=1 checkpoint_ms=30 "
     "log_keep_kb=1 slice_us=3 delay_mean_us=8000 disk_mean_us=8000 backup_ms=500 "
     "disk_full_ms=2000 cut_ms=300 crash_ms=100 power_percent=50 fault_for_ms=80 "
     "faults_end_ms=4000"},
    // Partitions are rewritten in short slices under writes and deletions, and the power fails.
    {"rewrites",
     "clients=8 operations=2000 keys=16 value_bytes=1000 think_us=10000 exec_percent=20 "
     "read_percent=10 checkpoint_ms=30 slice_us=3 disk_mean_us=2000 crash_ms=200 power_percent=50 "
     "fault_for_ms=50 faults_end_ms=4000"},
    {"rewritten-collections",
     "clients=8 operations=2000 keys=4 value_bytes=1000 think_us=10000 list_percent=40 "
     "reader_percent=0 once_percent=0 checkpoint_ms=30 slice_us=3 crash_ms=300 fault_for_ms=50"},
    // One slot takes several slices.
    {"rewritten-long-values",
     "clients=8 operations=1000 keys=4 value_bytes=20000 think_us=10000 exec_percent=50 "
     "read_percent=10 checkpoint_ms=30 slice_us=3 crash_ms=200 power_percent=50 fault_for_ms=50 "
     "faults_end_ms=3000"},
    // Snapshots, backups and full disks interrupt them.
    {"abandoned-rewrites",
     "clients=16 operations=3000 keys=32 value_bytes=1000 think_us=10000 read_percent=10 "
     "give_up_ms=300 checkpoint_ms=20 log_keep_kb=1 slice_us=3 backup_ms=300 disk_full_ms=500 "
     "cut_ms=200 crash_ms=400 fault_for_ms=100 faults_end_ms=4000"},
    {"overtaken-rewrites",
     "clients=16 operations=2000 keys=200 value_bytes=1000 think_us=10000 read_percent=10 "
     "give_up_ms=300 checkpoint_ms=20 log_keep_kb=1 slice_us=3 cut_ms=100 fault_for_ms=60 "
     "faults_end_ms=4000"},
    // The data outgrows half of the memory budget meanwhile, and then all of it.
    {"crowded-rewrites",
     "clients=8 operations=1200 keys=600 value_bytes=20000 think_us=10000 read_percent=10 "
     "memory_budget=8mb checkpoint_ms=50 slice_us=3 crash_ms=500 fault_for_ms=50 "
     "faults_end_ms=3000"},
    // Quarantines and repairs interrupt them.
    {"repaired-rewrites",
     "placed=2 nodes=4 member_ms=60000 partitions=1 corrupt_ms=300 checkpoint_ms=20 crash_ms=300 "
     "fault_for_ms=50 faults_end_ms=8000"},
    // A node's own writes reach it inside a snapshot.
    {"missed-commits",
     "nodes=5 clients=16 operations=3000 keys=4 value_bytes=1000 read_percent=10 "
     "reader_percent=0 once_percent=0 think_us=10000 give_up_ms=8000 checkpoint_ms=50 "
     "log_keep_kb=1 delay_mean_us=5000 cut_ms=500 fault_for_ms=2000 faults_end_ms=6000"},
    // Scans omit records at starts and in snapshots.
    {"short-scans",
     "nodes=5 clients=8 operations=1200 keys=16 value_bytes=1000 think_us=30000 other_percent=20 "
     "read_percent=10 reader_percent=0 once_percent=0 give_up_ms=300 checkpoint_ms=50 "
     "log_keep_kb=1 short_scan_percent=35 cut_ms=300 crash_ms=1500 fault_for_ms=500 "
     "faults_end_ms=5000"},
    // Scans omit records when leaderless replicas start, some of which evict values.
    {"short-leaderless-scans",
     "free_clients=4 free_operations=600 free_keys=16 free_think_us=30000 memory_budget=1 "
     "log_keep_kb=1 short_scan_percent=50 crash_ms=300 fault_for_ms=100 faults_end_ms=4000"},
    // Scans omit records in backups and exports.
    {"short-backups",
     "clients=8 operations=2000 keys=2 think_us=10000 list_percent=100 reader_percent=0 "
     "once_percent=0 give_up_ms=300 backup_ms=100 short_scan_percent=20 fault_for_ms=100 "
     "faults_end_ms=4000"},
    // Scans omit records in repairs.
    {"short-repairs",
     "placed=2 nodes=4 member_ms=60000 partitions=1 corrupt_ms=300 short_scan_percent=50 "
     "fault_for_ms=100 faults_end_ms=8000"},
    // A voter returns with an empty disk while another one is unreachable.
    {"lost-disks",
     "clients=8 operations=3000 keys=4 think_us=20000 give_up_ms=300 vote_again_ms=200 "
     "disk_lost_ms=500 crash_ms=1500 cut_ms=1500 fault_for_ms=3000 faults_end_ms=10000"},
    // Disks fill up, and get room again.
    {"full-disks",
     "clients=4 operations=500 think_us=20000 disk_full_ms=500 fault_for_ms=300 "
     "faults_end_ms=3000"},
    // One node has a wrong node list, and a majority starts without its disks.
    {"bootstrap",
     "clients=4 operations=500 think_us=50000 give_up_ms=300 other_list=1 unmount_ms=2000 "
     "fault_for_ms=2000 faults_end_ms=8000"},
    // Values are overwritten while they are fetched or evicted.
    {"cold-values",
     "clients=8 operations=2000 keys=4 think_us=20000 memory_budget=1 checkpoint_ms=50 "
     "disk_mean_us=5000 disk_slow_ms=500 fault_for_ms=200 faults_end_ms=5000"},
    // Scripts and transactions yield, and leaders change meanwhile.
    {"scripts",
     "clients=8 operations=1000 keys=2 think_us=20000 give_up_ms=300 exec_percent=30 "
     "script_percent=40 slice_us=3 part_bytes=32 disk_mean_us=2000 checkpoint_ms=50 crash_ms=300 "
     "cut_ms=500 fault_for_ms=300 faults_end_ms=4000"},
    // Scripts, transactions and fetches take turns for work memory.
    {"scarce-work-memory",
     "clients=6 operations=300 keys=3 think_us=20000 exec_percent=30 script_percent=30 slice_us=3 "
     "value_bytes=40 memory_budget=1 work_memory_divisor=131072 checkpoint_ms=50 crash_ms=1000 "
     "cut_ms=1000 fault_for_ms=300 faults_end_ms=4000"},
    // Leaders fail in the middle of a series of log entries.
    {"series",
     "part_bytes=32 exec_percent=40 script_percent=50 clients=8 think_us=10000 value_bytes=1000 "
     "operations=600 disk_mean_us=2000 crash_ms=300 cut_ms=500 checkpoint_ms=50 log_keep_kb=1"},
    // Scripts and functions are called while their changes reach the partitions.
    {"catalog",
     "partitions=4 clients=1 operations=200 think_us=30000 catalog_clients=3 delay_mean_us=2000 "
     "clog_ms=200 fault_for_ms=200 faults_end_ms=6000"},
    // Blocked consumers and subscribers live through changes of the leader.
    {"queues",
     "clients=1 operations=60 think_us=100000 consumers=6 subscribers=3 duplicate_ppm=50000 "
     "loss_ppm=10000 crash_ms=1000 cut_ms=500 fault_for_ms=500 faults_end_ms=6000"},
    // Outages outlast the request timeout of blocked consumers.
    {"stranded-consumers",
     "clients=1 operations=10 think_us=100000 consumers=6 request_timeout_ms=500 crash_ms=1000 "
     "cut_ms=500 fault_for_ms=3000 faults_end_ms=6000"},
    // Owners change, and writes time out, under the pipelines of cluster clients.
    {"cluster-clients",
     "partitions=6 clients=1 operations=50 think_us=50000 cluster_clients=3 request_timeout_ms=300 "
     "delay_mean_us=1000 disk_mean_us=1000 disk_slow_ms=500 pause_ms=1500 crash_ms=2000 "
     "cut_ms=700 fault_for_ms=500 faults_end_ms=5000 scan_clients=1"},
    // Replicas move, are deleted and return, while nodes join, leave and fail.
    {"placement",
     "placed=1 nodes=9 spares=2 member_ms=200 partitions=4 cluster_clients=2 "
     "request_timeout_ms=500 vote_again_ms=500 checkpoint_ms=500 log_keep_kb=4 "
     "delay_mean_us=1000 disk_mean_us=1000 duplicate_ppm=10000 reorder_ppm=20000 crash_ms=1500 "
     "stop_ms=8000 pause_ms=3000 cut_ms=1500 clog_ms=300 disk_slow_ms=3000 disk_fail_ms=10000 "
     "disk_full_ms=5000 disk_lost_ms=3000 corrupt_ms=20000 late_table_ms=1000 fault_for_ms=400 "
     "faults_end_ms=15000"},
    // Removals are cancelled, or another node dies meanwhile and is replaced.
    {"interrupted-removals",
     "nodes=9 spares=4 member_ms=50 partitions=2 clients=2 operations=300 think_us=100000 "
     "free_clients=2 free_operations=300 free_think_us=100000 request_timeout_ms=500 "
     "clog_ms=1000 fault_for_ms=300 faults_end_ms=20000"},
    // Removals are cancelled and repeated while their replicas are being copied.
    {"repeated-moves",
     "placed=2 nodes=8 member_ms=50 partitions=3 clients=1 operations=50 think_us=100000 "
     "request_timeout_ms=2000 delay_mean_us=5000 disk_mean_us=100000 faults_end_ms=20000"},
    // Replicas move back and forth while some nodes go by an old keyspace table.
    {"late-tables",
     "placed=1 nodes=7 member_ms=50 partitions=6 cluster_clients=1 request_timeout_ms=500 "
     "late_table_ms=1500 clog_ms=100 fault_for_ms=1000 faults_end_ms=12000"},
    // Leaders of placed partitions change while their messages are on the way.
    {"placed-messages",
     "placed=2 nodes=6 partitions=1 subscribers=8 request_timeout_ms=500 clog_ms=50 cut_ms=400 "
     "crash_ms=500 fault_for_ms=500 faults_end_ms=30000"},
    // Reads and writes are faster than the announcements of the subscriptions before them.
    {"awaited-results",
     "forwarding=1 placed=2 nodes=5 member_ms=10000 clients=1 operations=30 think_us=100000 "
     "subscribers=8 clog_ms=10 fault_for_ms=200 faults_end_ms=3000"},
    // Replicas leave their leaders over congested links, and no node fails.
    {"moving-messages",
     "forwarding=1 placed=2 nodes=5 member_ms=100 partitions=4 subscribers=8 steady_subscribers=1 "
     "clients=1 operations=100 think_us=100000 clog_ms=10 fault_for_ms=200 faults_end_ms=10000"},
    // Functions change through nodes that lack the partitions in which they are called.
    {"placed-catalog",
     "placed=2 nodes=6 partitions=4 catalog_clients=3 late_table_ms=500 clog_ms=200 "
     "fault_for_ms=200 faults_end_ms=6000"},
    // No node has all the data that counts toward the limit.
    {"placed-eviction",
     "placed=2 nodes=7 member_ms=10000 partitions=4 eviction=2 faults_end_ms=4000"},
    // A backup's markers and partitions are on different nodes.
    {"placed-backups",
     "placed=2 nodes=7 member_ms=5000 partitions=4 backup_ms=50 clog_ms=50 fault_for_ms=200 "
     "faults_end_ms=6000"},
    // Some partitions lose all their replicas.
    {"placed-recovery",
     "placed=2 nodes=5 member_ms=5000 partitions=10 lose_majority_ms=3000 faults_end_ms=4000"},
    // A majority is destroyed while a replica is quarantined and others move.
    {"damaged-recovery",
     "placed=2 nodes=5 member_ms=500 partitions=2 corrupt_ms=300 lose_majority_ms=7000 "
     "log_keep_kb=4 checkpoint_ms=500 delay_mean_us=2000 disk_mean_us=5000 faults_end_ms=8000"},
    // Links break, and leaders and replicas move, under forwarded pipelines.
    {"forwarding",
     "forwarding=1 nodes=6 member_ms=500 partitions=2 pipeline_clients=6 clients=8 keys=4 "
     "operations=1500 think_us=50000 pipeline=4 exec_percent=20 script_percent=20 other_percent=10 "
     "request_timeout_ms=1000 delay_mean_us=1000 disk_mean_us=1000 loss_ppm=1000 crash_ms=3000 "
     "stop_ms=1500 cut_ms=1500 clog_ms=100 fault_for_ms=400 faults_end_ms=8000"},
    // Sessions with weak reads move between nodes with and without a replica.
    {"forwarded-levels",
     "forwarding=1 nodes=6 member_ms=300 clients=12 keys=2 operations=3000 think_us=20000 "
     "weak_percent=70 lease_percent=50 token_percent=60 policy_ms=200 request_timeout_ms=500 "
     "pause_ms=1500 cut_ms=300 clog_ms=200 fault_for_ms=500 faults_end_ms=8000"},
    // Consumers block, and subscribers track keys, at nodes without a replica.
    {"forwarded-queues",
     "forwarding=1 nodes=6 member_ms=500 clients=1 operations=60 think_us=100000 consumers=8 "
     "subscribers=4 request_timeout_ms=500 duplicate_ppm=10000 crash_ms=2000 stop_ms=1500 "
     "cut_ms=1000 fault_for_ms=500 faults_end_ms=6000"},
    // The nodes of blocked consumers freeze, and their links outlast that.
    {"forwarded-pops",
     "forwarding=1 nodes=6 member_ms=3000 clients=1 operations=40 think_us=100000 consumers=8 "
     "delay_mean_us=1000 pause_ms=1500 crash_ms=2000 clog_ms=200 fault_for_ms=1000 "
     "faults_end_ms=4000"},
    // Divided commands reach only some of their partitions.
    {"partition-scope",
     "forwarding=1 nodes=6 member_ms=3000 clients=1 operations=60 think_us=100000 scope_clients=6 "
     "request_timeout_ms=300 delay_mean_us=1000 crash_ms=700 cut_ms=500 disk_full_ms=2000 "
     "fault_for_ms=1000 faults_end_ms=6000"},
    // Zones of different sizes fail while nodes join and leave.
    {"zones",
     "placed=2 nodes=8 spares=2 zones=3 partitions=4 free_clients=1 free_operations=100 "
     "zone_ms=2000 fault_for_ms=500 faults_end_ms=6000"},
    {"two-zones", "placed=2 nodes=5 zones=2 partitions=2 operations=50 faults_end_ms=3000"},
    // The preferred zone changes, and may have no voter.
    {"leader-homes",
     "nodes=8 zones=8 member_ms=60000 clients=2 operations=100 think_us=150000 home_ms=500 "
     "zone_ms=3000 cut_ms=3000 fault_for_ms=500 faults_end_ms=7000"},
    // ... or no replica.
    {"placed-homes",
     "forwarding=1 nodes=5 zones=5 partitions=3 member_ms=60000 clients=2 operations=100 "
     "think_us=150000 home_ms=500 zone_ms=3000 fault_for_ms=500 faults_end_ms=7000"},
    // A link stays broken, often between a learner and a leader.
    {"learner-link", "nodes=8 partitions=3 clients=1 operations=10 liveness=1 broken_link=1"},
    // Its repair takes longer than the request timeout.
    {"learner-consumers",
     "nodes=8 clients=1 operations=10 request_timeout_ms=2000 liveness=1 broken_link=1"},
    // A leader crashes twice, loses a link, and then is far away.
    {"leader-probes",
     "zones=3 partitions=3 clients=1 operations=10 heartbeat_ms=100 leader_probes=1"},
    // Scripted failures with healing (sim/loads/healing/healing_histories.h).
    {"healing-rules", "heal_history=1 faults_end_ms=0 heartbeat_ms=100"},
    {"healing-returns", "heal_history=2 faults_end_ms=0 checkpoint_ms=500 log_keep_kb=1"},
    {"healing-moves", "heal_history=3 faults_end_ms=0 checkpoint_ms=500 log_keep_kb=1"},
    {"healing-random", "heal_history=4 faults_end_ms=0 heartbeat_ms=100"},
    // A volatile policy has to make room.
    {"eviction", "clients=2 operations=300 think_us=30000 eviction=2 faults_end_ms=5000"},
    // Keyspaces with their own limits have different leaders.
    {"tenants", "tenants=1 nodes=5 forwarding=1 member_ms=60000 faults_end_ms=3000"},
    // One node has little memory for keys, and holds only some of the partitions.
    {"key-limit",
     "tenants=1 key_limit_kb=64 limited_nodes=1 nodes=6 forwarding=1 member_ms=60000 "
     "faults_end_ms=3000"},
    // All disks are replaced, one after another.
    {"new-disks",
     "clients=2 operations=400 think_us=40000 replace_ms=500 vote_again_ms=200 "
     "faults_end_ms=8000"},
    // A majority is destroyed while the survivors lag behind.
    {"recovery",
     "nodes=5 clients=2 operations=300 think_us=40000 catalog_clients=3 lose_majority_ms=1500 "
     "clog_ms=200 cut_ms=500 fault_for_ms=500 faults_end_ms=5000"},
    // Processes die while only their coordinator has the latest leaderless writes.
    {"killed-coordinator",
     "free_clients=8 free_operations=1500 free_keys=16 free_think_us=20000 give_up_ms=300 "
     "disk_mean_us=20000 cut_ms=300 crash_ms=300 power_percent=0 fault_for_ms=300"},
    // Nodes stop while their leaderless requests wait for distant replicas.
    {"stopping-coordinator",
     "free_clients=8 free_operations=1000 free_think_us=5000 delay_mean_us=10000 stop_ms=500 "
     "fault_for_ms=100"},
    // A leaderless keyspace is flushed while a replica is unreachable or crashes.
    {"flush-in-partition",
     "sweepers=4 free_clients=1 free_operations=1000 free_think_us=20000 give_up_ms=300 "
     "cut_ms=1000 crash_ms=2000 fault_for_ms=1000"},
    // Leaderless writes conflict on an unreliable network, and nodes restart.
    {"replicas",
     "free_clients=8 free_operations=1500 free_keys=4 free_think_us=10000 give_up_ms=300 "
     "sync_ms=100 delay_mean_us=2000 disk_mean_us=2000 loss_ppm=10000 duplicate_ppm=50000 "
     "reorder_ppm=50000 stop_ms=1000 crash_ms=1000 cut_ms=500 fault_for_ms=300 "
     "faults_end_ms=4000"},
    // A write that is forwarded to a replica arrives twice.
    {"forwarded-writes",
     "nodes=5 free_clients=8 free_operations=600 free_think_us=5000 duplicate_ppm=200000 split=1 "
     "faults_end_ms=3000"},
    // Only anti-entropy can bring a replica the writes that it missed.
    {"lost-updates",
     "free_clients=8 free_operations=400 free_keys=16 free_level=1 read_percent=5 "
     "free_think_us=20000 sync_ms=100 hint_life_ms=200 loss_ppm=100000 crash_ms=500 cut_ms=300 "
     "fault_for_ms=1000 faults_end_ms=3000"},
    // Old versions arrive after their tombstones were dropped.
    {"tombstones",
     "free_clients=8 free_operations=1500 free_keys=4 free_think_us=30000 give_up_ms=300 "
     "sync_ms=20 hint_life_ms=200 delay_mean_us=2000 duplicate_ppm=50000 reorder_ppm=50000 "
     "cut_ms=1000 fault_for_ms=500 faults_end_ms=6000"},
    // Leaderless records are overwritten while they are fetched or evicted.
    {"cold-records",
     "free_clients=16 free_operations=2000 free_keys=20 free_think_us=5000 memory_budget=1 "
     "checkpoint_ms=50 sync_ms=500 delay_mean_us=20000 disk_min_us=500 reorder_ppm=50000 split=1 "
     "crash_ms=200 fault_for_ms=2 faults_end_ms=3000 log_keep_kb=1"},
    // Causal clients share a few keys, and messages between the replicas are lost.
    {"sessions",
     "nodes=5 free_clients=16 free_operations=2000 free_keys=3 free_think_us=5000 "
     "talk_percent=100 give_up_ms=300 delay_mean_us=2000 loss_ppm=50000 reorder_ppm=50000 "
     "cut_ms=500 fault_for_ms=300 faults_end_ms=3000"},
    // An effect reaches a replica long before its cause.
    {"slow-causes",
     "nodes=5 free_clients=16 free_operations=2000 free_keys=8 free_think_us=20000 "
     "talk_percent=100 give_up_ms=300 sync_ms=20 delay_mean_us=2000 loss_ppm=100000 clog_ms=200 "
     "cut_ms=300 fault_for_ms=500 split=1 faults_end_ms=4000"},
    // A causal client has seen a write that only unreachable replicas have.
    {"long-cuts",
     "nodes=5 clients=1 operations=10 free_clients=16 free_operations=2000 free_keys=3 "
     "free_think_us=5000 talk_percent=100 give_up_ms=300 sync_ms=20 delay_mean_us=2000 "
     "cut_ms=500 fault_for_ms=8000 faults_end_ms=8000"},
    // A session moves to a node whose clock is behind.
    {"unsynced-clocks",
     "nodes=7 free_clients=16 free_operations=1500 free_keys=1 free_think_us=2000 offset_ms=2000 "
     "drift_ppm=200000 delay_mean_us=2000 clog_ms=500 fault_for_ms=2000 faults_end_ms=5000"},
    // Nodes without a replica have one in their zone, or only distant ones.
    {"near-replicas",
     "liveness=1 operations=0 faults_end_ms=0 forwarding=1 nodes=6 zones=3 distance_ms=100"},
    {"far-replicas",
     "liveness=1 operations=0 faults_end_ms=0 forwarding=1 nodes=6 distance_ms=150"},
    // A replica keeps its connections, but cannot serve.
    {"frozen-replica",
     "liveness=1 operations=0 faults_end_ms=0 forwarding=1 nodes=5 frozen_nodes=1"},
    {"stalled-replica",
     "liveness=1 operations=0 faults_end_ms=0 forwarding=1 nodes=5 stalled_disks=1"},
    // Readiness and status are compared with one-way and partial cuts.
    {"reports", "liveness=1 operations=0 faults_end_ms=0 nodes=4 report_drill=1"},
    {"disk-drill",
     "liveness=1 operations=0 faults_end_ms=0 nodes=4 disk_drill=1 unwritten_kb=256 "
     "write_window_kb=256"},
    // Wall clocks are right, and links are long and sometimes congested.
    {"distant-writes",
     "free_clients=6 free_level=1 free_think_us=20000 merge_clients=3 drift_ppm=0 distance_ms=150 "
     "clog_ms=2000 pause_ms=3000 crash_ms=3000"},
    // Keys expire on some nodes before they do on the others, whose wall clocks are a little
    // behind.
    {"distant-expiry", "expiry_keys=12 expiry_delay_ms=100 offset_ms=50 faults_end_ms=20000"},
    // All wall clocks step together, and all nodes restart.
    {"clock-steps", "operations=0 clock_steps=4 faults_end_ms=0"},
    // Some wall clocks are wrong, also while a node is down, and are corrected during an outage.
    {"wrong-clocks", "nodes=3 operations=0 wrong_clocks=2 faults_end_ms=0"},
    // A restore and a recovery go back to log indexes that clients have seen.
    {"carried-versions",
     "nodes=5 clients=1 operations=100 think_us=40000 version_ms=20 backup_ms=700 "
     "lose_majority_ms=1500 clog_ms=200 fault_for_ms=500 faults_end_ms=5000"},
    // The entry that expires an ordered key takes long to commit.
    {"slow-expiry", "nodes=3 operations=0 strong_expiries=12 disk_min_us=60000 faults_end_ms=0"},
    // The cluster's time goes back behind a deadline that a quorum has confirmed.
    {"restarted-expiry", "expiry_keys=3 expiry_restarts=1 faults_end_ms=20000"},
    // Strings are set, renewed and expire on both sides of long network partitions.
    {"merged-lifetimes",
     "operations=0 keys=1 merge_clients=4 merge_ttls=1 merge_operations=3000 merge_round_ms=200 "
     "request_timeout_ms=200 sync_ms=500 cut_ms=400 fault_for_ms=800 faults_end_ms=30000"},
    {"merged-listings",
     "operations=0 keys=1 merge_clients=4 merge_listings=1 merge_operations=3000 "
     "merge_round_ms=200 request_timeout_ms=200 sync_ms=500 cut_ms=400 fault_for_ms=800 "
     "faults_end_ms=30000"},
    // Slow links make TTL changes of a collection concurrent. There are no faults, because a write
    // with an unknown outcome exempts its key from the comparison of expiry times.
    {"concurrent-ttls",
     "operations=0 keys=1 merge_clients=10 merge_operations=4000 merge_round_ms=50 sync_ms=5000 "
     "delay_min_us=100000 election_ms=1000 heartbeat_ms=200 offset_ms=50 faults_end_ms=100000"},
    {"merged-sets",
     "operations=0 keys=1 merge_clients=10 merge_ttls=2 merge_operations=1500 merge_round_ms=50 "
     "sync_ms=5000 delay_min_us=100000 election_ms=1000 heartbeat_ms=200 offset_ms=50 "
     "faults_end_ms=100000"},
    // Bulk data crosses long links.
    {"distant-snapshot",
     "liveness=1 operations=0 faults_end_ms=0 nodes=4 distance_ms=200 "
     "transfer=1 transfer_kb=4096 log_keep_kb=256 bandwidth_kb=4096"},
    {"slow-catch-up",
     "liveness=1 operations=0 faults_end_ms=0 nodes=3 distance_ms=150 "
     "transfer=6 transfer_kb=8192 memory_budget=16mb bandwidth_kb=600"},
    {"slow-write",
     "liveness=1 operations=0 faults_end_ms=0 nodes=3 distance_ms=150 "
     "transfer=8 transfer_kb=10240 max_value_kb=5120 bandwidth_kb=1220"},
    {"lossy-write",
     "liveness=1 operations=0 faults_end_ms=0 nodes=3 distance_ms=150 "
     "transfer=8 transfer_kb=10240 max_value_kb=5120 bandwidth_kb=2440 retransmit_ppm=20000"},
    {"overloaded-snapshot",
     "liveness=1 operations=0 faults_end_ms=0 nodes=3 "
     "transfer=9 transfer_kb=8192 log_keep_kb=256"},
    {"distant-leaderless-move",
     "liveness=1 operations=0 faults_end_ms=0 nodes=4 distance_ms=200 "
     "transfer=7 transfer_kb=32768"},
    {"distant-backup",
     "liveness=1 operations=0 faults_end_ms=0 nodes=4 distance_ms=200 "
     "transfer=3"},
    {"distant-values",
     "liveness=1 operations=0 faults_end_ms=0 nodes=4 distance_ms=200 "
     "transfer=4 transfer_kb=8192"},
    {"distant-pages",
     "liveness=1 operations=0 faults_end_ms=0 nodes=4 distance_ms=200 "
     "transfer=5 transfer_kb=4096"},
    // Replicas restart from checkpoints in which several keys share a deadline, and the feed is
    // trimmed past slow readers.
    {"feeds",
     "feeds=1 feed_kb=16 checkpoint_ms=50 log_keep_kb=1 crash_ms=400 fault_for_ms=100 "
     "request_timeout_ms=1000 faults_end_ms=6000"},
    // Indexes are dropped at once, and rebuilt slowly, while keys come and go.
    {"ranges",
     "range_clients=12 index_idle_ms=1 index_slice_keys=1 checkpoint_ms=50 log_keep_kb=1 "
     "crash_ms=1000 fault_for_ms=100 request_timeout_ms=1000 faults_end_ms=6000"},
    // A follower reads the log from replicas that lag, while checkpoints would truncate it.
    {"history",
     "history_ms=30 clients=3 operations=500 think_us=30000 read_percent=10 checkpoint_ms=50 "
     "log_keep_kb=1 clog_ms=300 cut_ms=1000 crash_ms=2000 disk_mean_us=2000 fault_for_ms=300 "
     "request_timeout_ms=1000 faults_end_ms=5000"},
    // Contexts go to other keys, and a prefix policy trades W for R. Slow disks prolong that.
    {"leaderless-drill",
     "leaderless_drill=1 nodes=3 clients=1 operations=20 disk_mean_us=10000 faults_end_ms=0"},
    // Splits without faults, under clients of all kinds.
    {"split-calm",
     "split_ms=200 split_calm=1 split_cancel_percent=50 split_clients=2 consumers=2 clients=6 "
     "operations=1500 think_us=5000 once_percent=40 script_percent=10 list_percent=10 "
     "give_up_ms=8000 delay_mean_us=2000 checkpoint_ms=50 faults_end_ms=3000"},
    // ... and with nodes that forward the commands.
    {"split-forwarded",
     "split_ms=200 split_calm=1 split_clients=2 forwarding=1 nodes=5 clients=6 operations=1500 "
     "think_us=5000 pipeline=4 give_up_ms=8000 delay_mean_us=2000 faults_end_ms=3000"},
    // Children move to founders that cannot hear their leaders.
    {"split-moves",
     "split_ms=50 forwarding=1 nodes=6 member_ms=700 clients=4 operations=200 think_us=100000 "
     "weak_percent=50 vote_again_ms=200 cut_ms=700 fault_for_ms=800 faults_end_ms=8000"},
    // Checkpoints and renames compete with the steps of the copy.
    {"split-copies",
     "split_ms=200 split_cancel_percent=30 split_clients=3 clients=4 operations=1000 keys=64 "
     "value_bytes=3000 think_us=10000 list_percent=30 checkpoint_ms=5 disk_mean_us=5000 "
     "faults_end_ms=4000"},
    // Replicas fall behind during the copy, and get snapshots.
    {"split-snapshots",
     "split_ms=100 split_fault_percent=100 clients=4 operations=1000 keys=64 value_bytes=1000 "
     "read_percent=10 think_us=10000 checkpoint_ms=20 log_keep_kb=1 cut_ms=700 fault_for_ms=200 "
     "faults_end_ms=4000"},
    // Machines lose power at each step, and some disks are slow.
    {"split-crashes",
     "split_ms=200 split_fault_percent=100 split_clients=1 clients=4 operations=600 think_us=25000 "
     "weak_percent=30 disk_mean_us=5000 crash_ms=60000 disk_slow_ms=1000 power_percent=100 "
     "fault_for_ms=100 faults_end_ms=4000"},
    // The operator cancels while the controller advances the phase.
    {"split-cancels",
     "split_ms=50 split_cancel_percent=90 split_clients=1 clients=2 operations=400 think_us=20000 "
     "delay_mean_us=2000 disk_mean_us=5000 faults_end_ms=4000"},
    // Group 0 has no leader, so nodes end the hold while the parents are sealed.
    {"split-outages",
     "split_ms=100 split_outage_ms=4000 split_clients=1 forwarding=1 nodes=5 member_ms=60000 "
     "clients=3 operations=300 think_us=80000 give_up_ms=8000 faults_end_ms=8000"},
    // A split starts again while a node still reports the attempt that has been cancelled.
    {"split-late-reports",
     "split_ms=50 split_cancel_percent=90 split_fault_percent=100 clients=2 operations=300 "
     "think_us=40000 late_table_ms=60000 fault_for_ms=1000 delay_mean_us=2000 disk_mean_us=5000 "
     "faults_end_ms=6000"},
    // A majority is destroyed between the hold and the switch.
    {"split-disasters",
     "split_ms=200 lose_majority_ms=100 nodes=5 clients=3 operations=400 think_us=30000 "
     "delay_mean_us=2000 disk_mean_us=5000 late_table_ms=1000 fault_for_ms=100 faults_end_ms=3000"},
    // A stronger policy reaches some nodes late.
    {"late-policies",
     "clients=1 think_us=20000 operations=500 policy_ms=50 clog_ms=100 delay_mean_us=20000 "
     "cut_ms=500 fault_for_ms=400 faults_end_ms=10000"},
};

inline std::vector<Corner> all_corners() {
  std::vector<Corner> all(std::begin(kRareCorners), std::end(kRareCorners));
  all.insert(all.end(), std::begin(kCommonCorners), std::end(kCommonCorners));
  return all;
}

inline std::vector<std::string_view> corner_names() {
  std::vector<std::string_view> names;
  for (const auto& corner : all_corners()) {
    names.push_back(corner.name);
  }
  return names;
}

}  // namespace kvorum::sim
