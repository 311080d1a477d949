// The texts for nodes that do not answer, and for links that fail.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "base/shown_text.h"
#include "health/phrases.h"
#include "health/problems.h"

namespace kvorum::status {
namespace {

// One clause for each `from`. The pattern takes that node's id, and the names of its peers.
std::string link_clauses(const std::vector<FailingLink>& links, ByteView pattern) {
  std::map<NodeId, NodeIds> peers;
  for (const auto& link : links) {
    peers[link.from].push_back(link.to);
  }
  std::vector<std::string> clauses;
  clauses.reserve(peers.size());
  for (const auto& [from, others] : peers) {
    clauses.push_back(fmt::format(fmt::runtime(pattern), from.value(), name_nodes(others)));
  }
  return sentence(join_clauses(std::move(clauses)));
}

std::string fault_rules(const std::vector<InjectedFault>& faults, bool fails_link) {
  std::vector<std::string> rules;
  for (const auto& fault : faults) {
    if (fault.fails_link == fails_link) {
      rules.push_back(fault.rule);
    }
  }
  return join_clauses(std::move(rules));
}

}  // namespace

void name_cluster_directory(Health& health, ByteView directory) {
  if (directory.empty()) {
    return;
  }
  const auto option = " --data " + shell_word(directory);
  for (auto& problem : health.problems) {
    for (auto* text : {&problem.effect, &problem.remedy}) {
      for (auto at = text->find("`kvorum "); at != std::string::npos;
           at = text->find("`kvorum ", at)) {
        const auto end = std::min(text->find('`', at + 1), text->size());
        at = std::min(text->find(kDataPlaceholder, at), end);
        text->replace(at, end - at, option);
        at += option.size();
      }
    }
  }
}

Problem down_problem(const NodeIds& nodes) {
  const bool is_one = nodes.size() == 1;
  return {"node-down",
          kWarning,
          sentence(nodes_with_verb(nodes, "is", "are") + " down or unreachable"),
          "",
          fmt::format("Start {}, or repair the network. If {} is gone for good, run `kvorum "
                      "members remove {} --force`.",
                      name_nodes(nodes), is_one ? "it" : "a node",
                      is_one ? std::to_string(nodes.front().value()) : "ID"),
          nodes};
}

Problem unresponsive_problem(const NodeIds& nodes) {
  return {"node-unresponsive",
          kWarning,
          sentence(nodes_with_verb(nodes, "is connected, but does", "are connected, but do") +
                   " not answer"),
          "",
          "Look for a paused or overloaded process and for packet loss, or restart the process.",
          nodes};
}

Problem link_problem(const std::vector<FailingLink>& links,
                     const std::vector<InjectedFault>& faults) {
  std::set<NodeId> ends;
  bool reverse_works = true;
  for (const auto& link : links) {
    ends.insert({link.from, link.to});
    reverse_works &= link.reverse_works;
  }
  Problem problem{"", kWarning, "", "", "", NodeIds(ends.begin(), ends.end())};
  switch (links.front().cause) {
    case FailingLink::Cause::kInjected:
      problem.kind = "fault";
      problem.cause = sentence("an injected fault breaks links: " + fault_rules(faults, true));
      problem.remedy = kFaultRemedy;
      break;
    case FailingLink::Cause::kFull:
      problem.kind = "link-full";
      problem.cause = link_clauses(links, "node {} has a full link to {}");
      problem.effect = "Messages wait in its queues, so requests are slow and replicas lag.";
      problem.remedy =
          "Reduce the traffic, or add bandwidth. During a move, lower "
          "`replica-move-rate`.";
      break;
    case FailingLink::Cause::kOneWay:
      problem.kind = "link-one-way";
      problem.cause = link_clauses(links, "messages from node {} do not reach {}");
      problem.effect = reverse_works ? "The cut is one-way: the opposite direction works." : "";
      problem.remedy =
          "Check the firewall and the routes in that direction, and the receiver's "
          "peer address.";
      break;
    case FailingLink::Cause::kDown:
      problem.kind = "link-down";
      problem.cause = link_clauses(links, "node {} has no link to {}");
      problem.remedy = "Check the network and the firewall. The logs of both ends give the reason.";
      break;
  }
  return problem;
}

Problem fault_notice(const std::vector<InjectedFault>& faults) {
  std::set<NodeId> nodes;
  for (const auto& fault : faults) {
    if (!fault.fails_link) {
      nodes.insert({fault.command.a, fault.command.b});
    }
  }
  return {"fault", kNotice,      sentence("faults are injected: " + fault_rules(faults, false)),
          "",      kFaultRemedy, NodeIds(nodes.begin(), nodes.end())};
}

bool is_absence_problem(const Problem& problem) {
  const auto& kind = problem.kind;
  return kind.starts_with("node-") || kind == "zone-down" || kind == "majority-lost";
}

bool is_link_problem(const Problem& problem) {
  return problem.kind.starts_with("link-") ||
         (problem.kind == "fault" && problem.severity != kNotice);
}

}  // namespace kvorum::status
