#include "sim/drills/corruption.h"

#include <fmt/format.h>

#include <algorithm>

#include "kv/machine/machine.h"
#include "raft/raft.h"
#include "sim/engine/errors.h"
#include "sim/loads/cluster/cluster_request.h"

namespace kvorum::sim {
namespace {

std::string corrupted_key(const Options& options, PartitionId id) {
  return cluster_list_keys(ordered_partitions(options))[id.value() - 1] + "victim";
}

}  // namespace

bool holds_corrupted_value(const Server& server, PartitionId id) {
  const auto* machine = server.running() ? server.node().machine(id) : nullptr;
  return machine != nullptr && !machine->is_locked() &&
         machine->get(corrupted_key(server.options(), id)) == "0";
}

void Corruption::start() {
  if (options_.corrupt_ms > 0) {
    partition_ =
        PartitionId(1 + static_cast<std::uint32_t>(random_.below(ordered_partitions(options_))));
    cluster_.events().after(draw_exponential(random_, options_.corrupt_ms * 1ms),
                            [this] { attempt(); });
  }
}

// With a lost disk as well, or with two replicas after a recovery, no digest may have a majority.
// Then the operator has to choose a replica. Otherwise, the command is refused.
void Corruption::on_faults_end() {
  stop();
  if (!victim_) {
    return;
  }
  cluster_.events().after(15s, [this] {
    for (const auto& [id, server] : cluster_.servers()) {
      const auto* group = server->running() ? server->node().group(partition_) : nullptr;
      if (id != victim_ && group != nullptr && group->votes()) {
        return keep_replica(id);
      }
    }
  });
}

void Corruption::keep_replica(NodeId node) {
  const Caller::Args args{"KV.REPAIR", "KEEP", fmt::to_string(partition_.value())};
  caller_.call({node}, args, [this, node](const wire::Reply& reply) {
    const bool is_tied = cluster_.watch().config(partition_).voters.size() == 2;
    has_broken_tie_ = has_broken_tie_ || (is_tied && !reply.is_error());
    if (!reply.is_error() && !is_tied && !lost_second_replica()) {
      cluster_.fail(Failure::kLiveness, "a majority repairs a replica by itself",
                    fmt::format("node {} accepts KV.REPAIR KEEP {}, although only the replica of "
                                "node {} was damaged",
                                node.value(), partition_.value(), victim_.value()));
    } else if (node != victim_ && reply.text.find("quarantined") != std::string::npos) {
      keep_replica(victim_);  // a recovery has continued from it before a check found the damage
    }
  });
}

bool Corruption::lost_second_replica() const {
  return std::ranges::any_of(cluster_.watch().holders(partition_), [this](NodeId node) {
    const auto& server = *cluster_.servers().at(node);
    return node != victim_ && (server.wiped() || cluster_.is_destroyed(node));
  });
}

void Corruption::report(Outcome& outcome) {
  if (has_struck_) {
    ++outcome.counts["replicas corrupted"];
  }
  if (has_struck_ && has_broken_tie_) {
    ++outcome.counts["choices between two replicas"];
  }
}

void Corruption::retry() {
  cluster_.events().after(kBackOff, [this] { attempt(); });
}

void Corruption::attempt() {
  if (stopping_) {
    return;
  }
  const auto node = caller_.any_node(random_);
  const auto leader = cluster_.leader(partition_).value_or(node);
  if (leader == node || cluster_.placement(partition_) == nullptr) {
    return retry();
  }
  const auto key = corrupted_key(options_, partition_);
  // The key is written only once, because another write would undo the damage.
  caller_.call({leader}, {"SET", key, "1", "NX"}, [=, this](const wire::Reply&) {
    victim_ = node;
    cluster_.allow_divergence(partition_);
    caller_.call({node}, {"KV.FAULT", "CORRUPT", fmt::to_string(partition_.value()), key},
                 [this](const wire::Reply& reply) {
                   has_struck_ = !reply.is_error();
                   has_struck_ || has_code(reply, ErrorCode::kUnknown) ? void() : retry();
                 });
  });
}

const LoadType kCorruption = {.create = create_load<Corruption>};

}  // namespace kvorum::sim
