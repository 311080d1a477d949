#include "sim/corners.h"

#include <iterator>
#include <string_view>

#include "base/check.h"
#include "base/words.h"

namespace kvorum::sim {
namespace {

constexpr std::uint64_t kCornerEvery = 4;

// In the words of --set, on top of the defaults, which have no faults.
constexpr std::string_view kAllCorners = "nodes=3 clients=0 weak_percent=0 other_percent=0";
constexpr std::string_view kCorners[] = {
    // A leader that was frozen and cut off is asked to read before it hears of the next one.
    {"clients=16 operations=15000 keys=1 think_us=75000 give_up_ms=300 reader_percent=60 "
     "change_percent=0 token_percent=0 once_percent=0 "
     "pause_ms=900 cut_ms=900 fault_for_ms=600 faults_end_ms=100000"},
    // A replica that lost a row and one that never had it are asked for it together.
    {"free_clients=16 free_operations=4000 free_keys=16 free_think_us=30000 free_level=2 "
     "read_percent=85 give_up_ms=100 disk_mean_us=20000 crash_ms=300 power_percent=0 "
     "fault_for_ms=600"},
    // A read follows a write of its connection that others have long overwritten.
    {"clients=6 operations=3000 keys=1 think_us=5000 pipeline=2 once_percent=0 reader_percent=0 "
     "change_percent=0 delay_mean_us=2000 clog_ms=200 fault_for_ms=300"},
    // A keyspace is flushed under reads that wait for other replicas.
    {"sweepers=8 free_clients=1 free_operations=4000 free_keys=1 "
     "delay_mean_us=2000 clog_ms=200 fault_for_ms=300"},
    // A replica is silent for long enough to be fenced, and comes back.
    {"free_clients=4 free_operations=2000 free_think_us=40000 give_up_ms=300 "
     "sync_ms=20 hint_life_ms=200 fence_ms=1000 cut_ms=2000 fault_for_ms=4000"},
    // A read overtakes the version that the read before it told.
    {"free_clients=48 free_operations=4000 free_keys=1 free_think_us=500 read_percent=85 "
     "give_up_ms=50 delay_mean_us=2000 reorder_ppm=300000 split=1"},
    // Clients go on with weak reads at a node that is cut off from the writers.
    {"clients=16 operations=10000 keys=1 think_us=20000 give_up_ms=100 weak_percent=30 "
     "reader_percent=60 change_percent=0 pause_ms=1000 cut_ms=1000 fault_for_ms=700"},
    // Large collections change between checkpoints, and are loaded from them.
    {"clients=4 keys=1 think_us=10000 list_percent=100 reader_percent=0 once_percent=0 "
     "checkpoint_ms=50 crash_ms=500 fault_for_ms=100"},
    // Clocks jump past deadlines while nobody starts anew: time must pass all the same.
    {"clients=1 think_us=50000 free_clients=4 free_keys=8 free_think_us=50000 "
     "sync_ms=20 hint_life_ms=200 clock_ms=200"},
    // Causal clients find keys whose tombstones were dropped.
    {"free_clients=4 free_keys=8 free_think_us=100000 talk_percent=100 session_deletes=1 "
     "sync_ms=20 hint_life_ms=200"},
    // A causal client has seen a crashed node's counter in one partition, and reads another.
    {"nodes=5 free_clients=6 free_keys=8 free_think_us=600000 talk_percent=100 "
     "crash_ms=1000 power_percent=0 fault_for_ms=300 faults_end_ms=15000"},
    // Partitions move while some nodes are late to hear of it, and rows are late to arrive.
    {"nodes=8 spares=5 member_ms=200 free_clients=16 free_operations=8000 free_keys=8 "
     "free_think_us=20000 read_percent=20 give_up_ms=300 sync_ms=100 loss_ppm=20000 "
     "clog_ms=100 cut_ms=1500 fault_for_ms=500"},
    // A backup's markers reach some leaders late, while writes go on through other nodes.
    {"nodes=5 partitions=4 backup_ms=50 clog_ms=100 fault_for_ms=200"},
    // A leader with a lease does not hear that it was replaced. Writes are rare, so that a node
    // that has missed heartbeats can still win an election.
    {"clients=8 operations=12000 keys=1 think_us=40000 give_up_ms=300 read_percent=99 "
     "change_percent=0 lease_percent=100 lease_fault_ms=1000 faults_end_ms=60000"},
    // W and R change while replicas lack writes that only anti-entropy would bring.
    {"clients=1 think_us=20000 policy_ms=300 sync_ms=10000 cut_ms=600 fault_for_ms=300 "
     "faults_end_ms=30000"},
    // W and R change often, and some nodes are late to hear of it.
    {"clients=1 think_us=20000 policy_ms=100 sync_ms=10000 clog_ms=200 fault_for_ms=200 "
     "faults_end_ms=30000"},
};

}  // namespace

std::optional<Options> corner_of(std::uint64_t seed) {
  if (seed % kCornerEvery != 0) {
    return std::nullopt;
  }
  Options options;
  options.seed = seed;
  for (const auto text : {kAllCorners, kCorners[(seed / kCornerEvery - 1) % std::size(kCorners)]}) {
    for (const auto word : split_words(text)) {
      CHECK(set(options, word).has_value(), "{}", word);
    }
  }
  return options;
}

}  // namespace kvorum::sim
