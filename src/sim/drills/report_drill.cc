#include "sim/drills/report_drill.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "health/decode.h"
#include "health/health_text.h"
#include "model/cluster/meta.h"
#include "model/keyspaces/partitions.h"
#include "sim/engine/chance.h"
#include "sim/invariants/probe.h"

namespace kvorum::sim {
namespace {

class ReportDrill {
 public:
  ReportDrill(Caller& caller, std::map<std::string, std::uint64_t>& counts)
      : caller_(caller), cluster_(caller.cluster()), counts_(counts) {}

  void run(Nemesis& nemesis) {
    outage_ = nemesis.outage();
    compare("during the permanent faults");
    outage_ = {};
    nemesis.heal();
    cluster_.network().resume();
    caller_.run_for(kReportSettlingTime);
    compare("without faults");
    const auto cuts = cut_links();
    caller_.run_for(kReportSettlingTime);
    compare("with the cuts" + cuts);
  }

 private:
  using Nodes = std::vector<NodeId>;

  static constexpr Duration kReportSettlingTime = 8s;
  static constexpr int kComparisons = 5;  // a report may be wrong while a leader changes

  // Either one node cannot send or cannot receive, or the nodes form pairs without a link, so that
  // moving a leader repairs nothing.
  std::string cut_links() {
    auto random = chance_of(cluster_.options().seed, "report drill");
    auto nodes = nodes_;
    std::rotate(nodes.begin(), nodes.begin() + static_cast<int>(random.below(nodes.size())),
                nodes.end());
    const bool has_pairs = random.chance(1, 2);
    const bool is_outbound = random.chance(2, 3);
    std::string text;
    const auto cut = [&](NodeId from, NodeId to) {
      cluster_.network().cut(from, to);
      text += fmt::format(" {}>{}", from.value(), to.value());
    };
    for (std::size_t i = 1; i < nodes.size(); i += has_pairs ? 2 : 1) {
      const auto first = nodes[has_pairs ? i - 1 : 0];
      if (has_pairs || is_outbound) {
        cut(first, nodes[i]);
      }
      if (!is_outbound) {
        cut(nodes[i], first);
      }
    }
    ++counts_[has_pairs && !is_outbound ? "reports with two-way cuts"
                                        : "reports with one-way cuts"];
    return text;
  }

  void compare(const std::string& when) {
    for (const auto node : nodes_) {
      if (outage_.has(node, PermanentFault::kDead) || outage_.has(node, PermanentFault::kFrozen)) {
        continue;
      }
      for (int attempt = 1; cluster_.failure() == Failure::kNone; ++attempt) {
        auto why = find_wrong_readiness(node);
        why = why.empty() ? find_wrong_status(node) : why;
        if (why.empty()) {
          break;
        }
        if (attempt == kComparisons) {
          cluster_.fail(Failure::kSafety, "the reports are true",
                        fmt::format("{}, node {} {}", when, node.value(), why));
        }
        caller_.run_for(1s);
      }
    }
  }

  bool works(NodeId node) const {
    return outage_.is_in_core(node) || outage_.has(node, PermanentFault::kBrokenLink);
  }

  bool are_linked(NodeId a, NodeId b) const {
    return !cluster_.network().is_cut(a, b) && !cluster_.network().is_cut(b, a);
  }

  Nodes voters(PartitionId id) const {
    auto nodes = nodes_;
    std::erase_if(nodes, [&](NodeId node) { return !cluster_.votes(node, id); });
    return nodes;
  }

  // Independent of the server's model, which it checks.
  bool can_gather(Nodes nodes, std::size_t needed, NodeId failed) const {
    std::erase_if(nodes, [&](NodeId node) { return node == failed || !works(node); });
    return std::ranges::any_of(nodes, [&](NodeId hub) {
      const auto is_linked = [&](NodeId node) { return are_linked(hub, node); };
      return std::cmp_greater_equal(std::ranges::count_if(nodes, is_linked), needed);
    });
  }

  bool has_majority(PartitionId id, NodeId failed = {}) const {
    return can_gather(voters(id), voters(id).size() / 2 + 1, failed);
  }

  bool survives(NodeId failed) const {
    for (const auto& keyspace : cluster_.table().keyspaces) {
      for (const auto id : partitions_of(keyspace)) {
        if (keyspace.leaderless() ? !can_gather(keyspace.replicas(id, nodes_),
                                                std::max(keyspace.w, keyspace.r), failed)
                                  : !has_majority(id, failed)) {
          return false;
        }
      }
    }
    return has_majority(kMetaPartition, failed);
  }

  std::string find_wrong_readiness(NodeId node) {
    const auto report = caller_.await({node}, {"KV.READY"}).text;
    if (!status::decode_readiness(report).serves_writes()) {
      ++counts_["unready node"];
      const auto is_linked = [&](NodeId other) { return are_linked(node, other); };
      const bool is_intact = works(node) && std::ranges::all_of(nodes_, is_linked);
      return is_intact && survives(NodeId()) ? "has no fault, but reports " + report : "";
    }
    const auto keyspace = *cluster_.table().find(KeyspaceId());
    for (const auto id : partitions_of(keyspace)) {
      if (!has_majority(id)) {
        continue;  // no other node would do better
      }
      const auto key = probe_key(keyspace, id);
      for (const auto& args : {Caller::Args{"SET", key, "ready"}, Caller::Args{"GET", key}}) {
        if (const auto reply = caller_.await({node}, args); reply.is_error()) {
          return fmt::format("is ready, but {} in partition {} fails with {}", args.front(),
                             id.value(), reply.text);
        }
      }
      ++counts_["ready node served"];
    }
    return {};
  }

  std::string find_wrong_status(NodeId node) {
    const auto health = status::decode_health(caller_.await({node}, {"INFO", "health"}).text);
    if (!health) {
      return "reports no health";
    }
    if (health->failures_tolerated > 0) {
      for (const auto failed : nodes_) {
        if (!survives(failed)) {
          return fmt::format("tolerates a failure, but node {} is needed", failed.value());
        }
      }
      ++counts_["tolerated failure"];
    }
    for (const auto id : cluster_.partitions()) {
      const auto leader = cluster_.leader(id);
      const auto is_unreached = [&](NodeId voter) { return !are_linked(*leader, voter); };
      if (id == kMetaPartition || !leader || std::ranges::none_of(voters(id), is_unreached)) {
        continue;
      }
      if (health->under_replicated_partitions + health->unavailable_partitions == 0) {
        return fmt::format("misses no replica, but the leader of partition {} cannot reach one",
                           id.value());
      }
      ++counts_["unreached replica"];
    }
    return {};
  }

  Caller& caller_;
  Cluster& cluster_;
  std::map<std::string, std::uint64_t>& counts_;
  const Nodes nodes_ = cluster_.nodes_in_service();
  Outage outage_;
};

}  // namespace

void run_report_drill(Caller& caller, Nemesis& nemesis,
                      std::map<std::string, std::uint64_t>& counts) {
  ReportDrill(caller, counts).run(nemesis);
}

}  // namespace kvorum::sim
