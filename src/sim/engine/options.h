// What a simulated run is made of. Drawn from the seed (swarm testing: Groce et al., ISSTA 2012),
// so different seeds stress different parts; each number can be set by name.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/error.h"
#include "model/keyspaces/keyspace.h"
#include "model/levels/level.h"

namespace kvorum::sim {

// The numbers are declared in options.def and in the load.def of each load.
struct Options {
  std::uint64_t seed = 1;

#define KVORUM_SIM_OPTION(name, value, ...) std::int64_t name = value;
#include "sim/registry.def"

  std::optional<Keyspace> main;         // empty: ordered, in `partitions`
  Level read_level;                     // of reads that name none
  std::vector<std::string> zone_names;  // of a scenario, assigned in turn; replaces `zones`
};

// With this value of `audit`, a broken invariant does not end the run. It shows what the audit
// finds.
inline constexpr std::int64_t kAuditAlone = 2;

// The nodes that the cluster begins with are the first so many.
std::uint32_t founders_of(const Options& options);
NodeAddress address_of(NodeId node);
std::string zone_of(const Options& options, NodeId node);       // empty without zones
std::size_t key_limit_of(const Options& options, NodeId node);  // bytes; 0: none
// Without zones, each node is a site of its own.
bool is_same_site(const Options& options, NodeId a, NodeId b);
// What the distance between two nodes adds to a round trip: 0 within a site, and otherwise from
// half of `distance_ms` to all of it, so that no detour is shorter than the direct link.
Duration round_trip(const Options& options, NodeId a, NodeId b);
inline std::uint16_t cluster_port_of(NodeId node) {
  return static_cast<std::uint16_t>(6000 + node.value());
}

// Of `main`; 0 if it is leaderless.
std::uint32_t ordered_partitions(const Options& options);
PartitionId partition_in_main(const Options& options, ByteView key);

// Whether the run has backups, disk replacements or a recovery, which a ledger checks.
inline bool copies_data(const Options& options) {
  return options.backup_ms > 0 || options.replace_ms > 0 || options.lose_majority_ms > 0;
}

// Whether the run has any of the features that sim/loads/features/features.cc combines.
inline bool has_features(const Options& options) {
  return copies_data(options) || options.eviction > 0 || options.catalog_clients > 0 ||
         options.policy_ms > 0;
}

// Whether all clients of `main` use the Cluster port once it is placed.
inline bool redirects_clients(const Options& options) {
  return options.placed != 0 && options.forwarding == 0;
}

// With password_ms: the hashes among which the operator chooses. An empty node gets them all.
inline constexpr std::uint64_t kSimulatedPasswords = 6;
inline std::string simulated_password(std::uint64_t number) {
  constexpr std::size_t kHashDigits = 64;
  return std::string(kHashDigits, static_cast<char>('a' + number));
}

// Whether a node may run commands in lanes that outlive their client's connection.
inline bool hosts_lanes(const Options& options) {
  return options.placed != 0 || options.scope_clients > 0 || options.split_ms > 0;
}

// The swarm's draw for this seed.
Options draw(std::uint64_t seed);
// For `--set load=NAME`.
#define KVORUM_SIM_RUN(name, ...) Options draw_##name##_run(std::uint64_t seed);
#include "sim/registry.def"

// Turns off the clients and faults whose checks cannot hold together in one run.
Options without_conflicts(Options options);

// "loss_ppm=1000". kConfig: no such name, or out of its range; nothing is changed then.
// "load=NAME" replaces all options with such a run of the seed.
// "corner=NAME" replaces them with those of a corner case (sim/corners.h).
Result<void> set(Options& options, std::string_view assignment);

// "nodes=5 partitions=1 ...": all of them, in the table's order; set() reads each word back.
std::string to_string(const Options& options);

}  // namespace kvorum::sim
