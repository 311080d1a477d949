// kvorum cluster status
#include <fmt/format.h>

#include "app/common/admin/health_query.h"
#include "app/common/admin/health_screen.h"
#include "app/common/local_cluster/cluster_ops.h"
#include "app/common/local_cluster/cluster_run.h"
#include "app/common/verbs.h"
#include "front/health_json.h"

namespace kvorum::app {
namespace {

struct ProcessRow {
  NodeConfig node;
  std::string zone;
  int pid = 0;  // 0: not running
  Result<status::NodeStatus> reply;

  bool is_silent() const { return pid != 0 && !reply; }
  const char* state() const { return reply ? "up" : is_silent() ? "silent" : "down"; }
};

Result<status::NodeStatus> ask_process(const ClusterDir& dir, const NodeConfig& node) {
  auto reply = ask_status(node);
  if (const auto report = reply ? "" : loading_report(dir, node); !report.empty()) {
    reply.error().detail = report;
  }
  return reply;
}

void print_process_row(const ProcessRow& row) {
  const auto cell = [&](auto member) {
    return row.reply ? fmt::to_string(row.reply->node.*member) : "-";
  };
  fmt::print("{:<5} {:<7} {:>8} {:>6}  {:<10} {:>6} {:>8} {:>12}{}{}\n", row.node.id.value(),
             row.state(), row.pid != 0 ? std::to_string(row.pid) : "-", row.node.resp_port,
             cell(&status::Node::role), cell(&status::Node::leader), cell(&status::Node::term),
             cell(&status::Node::applied), row.zone.empty() ? "" : "  " + row.zone,
             row.is_silent() ? "  " + printable(row.reply.error().detail) : "");
}

nlohmann::ordered_json process_json(const ProcessRow& row) {
  nlohmann::ordered_json object{{"id", row.node.id.value()},
                                {"state", row.state()},
                                {"port", row.node.resp_port},
                                {"zone", row.zone}};
  if (row.pid != 0) {
    object["pid"] = row.pid;
  }
  if (row.reply) {
    const auto& node = row.reply->node;
    object.update({{"role", node.role},
                   {"leader", node.leader},
                   {"term", node.term},
                   {"applied", node.applied}});
  } else if (row.is_silent()) {
    object["error"] = row.reply.error().detail;
  }
  return object;
}

}  // namespace

int cluster_status(const std::string& data, bool json) {
  const ClusterDir dir(data);
  const auto config = dir.config();
  if (!config) {
    return complain(kBadInput, config.error().detail);
  }
  auto zones = dir.zones();
  const auto cluster = fmt::format("{:016x}", config->cluster.value());
  if (!json) {
    fmt::print("cluster {} in {}\n", cluster, dir.shown());
    fmt::print("{:<5} {:<7} {:>8} {:>6}  {:<10} {:>6} {:>8} {:>12}{}\n", "node", "state", "pid",
               "port", "role", "leader", "term", "applied", zones.empty() ? "" : "  zone");
  }
  nlohmann::ordered_json document{{"cluster", cluster}};
  std::vector<client::Endpoint> answering;
  for (const auto& node : config->nodes) {
    const auto process = dir.find(node.id);
    const ProcessRow row{node, zones[node.id], process ? process->pid() : 0,
                         process ? ask_process(dir, node) : fail(ErrorCode::kGeneric, "down")};
    if (row.reply) {
      answering.push_back(endpoint_of(node));
    }
    json ? document["nodes"].push_back(process_json(row)) : print_process_row(row);
  }
  const auto health = query_health(answering, data);
  if (json) {
    document["health"] = health ? front::health_json(*health) : nullptr;
    fmt::print("{}", front::json_line(document));
  } else if (health) {
    fmt::print("{}", health_verdict(*health));
  }
  return kOk;
}

}  // namespace kvorum::app
