#include "app/members/member_listing.h"

#include <fmt/format.h>

#include "app/common/admin/health_query.h"
#include "app/common/admin/health_screen.h"
#include "app/common/verbs.h"
#include "front/health_json.h"
#include "text/counts.h"
#include "text/table.h"

namespace kvorum::app {
namespace {

void print_placed_votes(const MemberTable& table, const status::Health& health) {
  std::uint64_t placed = 0;
  for (const auto& keyspace : health.keyspaces) {
    placed += keyspace.placed ? keyspace.partitions : 0;
  }
  for (const auto& node : health.nodes) {
    const auto* row = table.find(node.id);
    if (row != nullptr && row->role != "voter" && node.placed_votes > 0) {
      fmt::print("node {} is a learner only for unplaced data: it is a voter of {} of {}\n",
                 node.id.value(), node.placed_votes, counted(placed, "placed partition"));
    }
  }
}

// This concerns the answering node, not the cluster. The Helm chart's pod.sh looks for the text.
void warn_of_isolation(const MemberTable& table) {
  int margin = 0;
  for (const auto& member : table.members) {
    margin += member.role != "voter" ? 0 : member.up ? 1 : -1;
  }
  if (margin <= 0) {
    complain(kOk, fmt::format("warning: node {} does not reach a majority of the voters",
                              table.node.value()));
  }
}

}  // namespace

void print_members(const Admin& admin, const MemberTable& table) {
  TextRows rows = {{"node", "address", "state", "role", "link"}};
  const bool has_zones = table.has_zones();
  if (has_zones) {
    rows.back().emplace_back("zone");
  }
  for (const auto& member : table.members) {
    rows.push_back(
        {fmt::to_string(member.id.value()), printable(member.address.client_text()),
         member.away && member.state == MemberState::kActive ? "away" : to_string(member.state),
         member.role, member.up ? "up" : "down"});
    if (has_zones) {
      rows.back().push_back(member.zone.empty() ? "-" : printable(member.zone));
    }
  }
  fmt::print("{}", text_table(rows, {{}, {}, {.min_width = 8}, {.min_width = 7}}));
  const auto health = query_health({admin.endpoint()});
  if (health) {
    print_placed_votes(table, *health);
  }
  for (const auto& member : table.members) {
    if (member.announced) {
      fmt::print("node {} announces {}\n", member.id.value(), to_string(*member.announced));
    }
  }
  for (const auto& move : table.moves) {
    fmt::print(
        "rebalancing '{}': phase {}{}{}{}\n", move.keyspace, move.phase,
        move.total == 0 ? "" : fmt::format(", {} of {} replicas done", move.done, move.total),
        move.details(), move.waiting_for == "-" ? "" : ", waiting for node " + move.waiting_for);
  }
  for (const auto& note : table.healing) {
    fmt::print("{}\n", printable(note));
  }
  warn_of_isolation(table);
  if (health && health->node != table.node) {
    fmt::print("node {} does not reach all data, so node {} reports the cluster's health\n",
               table.node.value(), health->node.value());
  }
  fmt::print("{}", health ? catch_up_table(*health) + health_verdict(*health)
                          : fmt::format("\nThe cluster's health is unknown: {}\n",
                                        printable(health.error().detail)));
}

void print_members_json(const Admin& admin, const MemberTable& table) {
  auto members = nlohmann::ordered_json::array();
  for (const auto& row : table.members) {
    members.push_back({{"id", row.id.value()},
                       {"address", row.address.client_text()},
                       {"state", to_string(row.state)},
                       {"role", row.role},
                       {"link", row.up ? "up" : "down"},
                       {"zone", row.zone},
                       {"away", row.away}});
    if (row.announced) {
      members.back()["announced"] = to_string(*row.announced);
    }
  }
  auto moves = nlohmann::ordered_json::array();
  for (const auto& move : table.moves) {
    auto awaited = nlohmann::ordered_json::array();
    for (const auto node : split_nodes(move.waiting_for).value_or(std::vector<NodeId>())) {
      awaited.push_back(node.value());
    }
    moves.push_back({{"keyspace", move.keyspace},
                     {"phase", move.phase},
                     {"done", move.done},
                     {"total", move.total},
                     {"done_bytes", move.done_bytes},
                     {"total_bytes", move.total_bytes},
                     {"waiting_for", awaited},
                     {"obstacle", move.obstacle}});
  }
  const auto health = query_health({admin.endpoint()});
  fmt::print("{}", front::json_line({{"node", table.node.value()},
                                     {"settled", table.settled},
                                     {"members", members},
                                     {"rebalancing", moves},
                                     {"healing", table.healing},
                                     {"health", health ? front::health_json(*health) : nullptr}}));
}

}  // namespace kvorum::app
