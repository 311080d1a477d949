#include "health/other_views.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "health/phrases.h"
#include "health/problems.h"

namespace kvorum::status {
namespace {

bool may_lack_cause(const Problem& problem) {
  return is_absence_problem(problem) || problem.kind == "link-down" ||
         problem.kind == "link-one-way";
}

constexpr ByteView kStartAfterCrash = " Then start ";

// The node for which a key limit waits is named only in the remedy.
bool advises_start(const Problem& problem, NodeId node) {
  if (problem.kind == "key-limit") {
    return problem.remedy.starts_with(fmt::format("Start node {},", node.value()));
  }
  return has_node(problem.nodes, node) &&
         ((problem.kind == "move-stuck" && problem.remedy.starts_with(kStartAwaitedNodes)) ||
          (problem.kind == "crash-loop" &&
           problem.remedy.find(kStartAfterCrash) != ByteView::npos));
}

// A problem of these nodes' links whose cause is known. Null if there is none.
const Problem* find_link_cause(const std::vector<const Health*>& views, const NodeIds& nodes) {
  for (const auto* view : views) {
    for (const auto& one : view->problems) {
      if (is_link_problem(one) && one.kind != "link-down" &&
          std::ranges::all_of(nodes, [&one](NodeId node) { return has_node(one.nodes, node); })) {
        return &one;
      }
    }
  }
  return nullptr;
}

Problem partition_problem(const NodeIds& running, const Health& health) {
  NodeIds others;
  for (const auto& node : health.nodes) {
    if (node.state == "up") {
      others.push_back(node.id);
    }
  }
  auto problem = link_problem({{running.front(), health.node}});
  problem.cause =
      sentence(nodes_with_verb(running, "is running, but has", "are running, but have") +
               " no link to " + name_nodes(others));
  problem.nodes = running;
  return problem;
}

// A node that a problem of its links names is running, although the report may call it down.
Problem with_remedy_for_running(Problem problem, NodeId answered, const Health& health) {
  const auto runs = [&health](NodeId id) {
    const auto is_running = [id](const NodeHealth& node) {
      return node.id == id && (node.state == "up" || node.state == "unreachable");
    };
    const auto is_cut_off = [id](const Problem& one) {
      return is_link_problem(one) && has_node(one.nodes, id);
    };
    return std::ranges::any_of(health.nodes, is_running) ||
           std::ranges::any_of(health.problems, is_cut_off);
  };
  auto& remedy = problem.remedy;
  if (problem.kind == "key-limit") {
    remedy = fmt::format("Repair the links of node {}, for which expired keys are kept.",
                         answered.value());
  } else if (problem.kind == "crash-loop") {
    auto stopped = problem.nodes;
    std::erase_if(stopped, runs);
    remedy.erase(remedy.find(kStartAfterCrash));
    remedy += stopped.empty() ? fmt::format(" If node {} stays unreachable, repair its links.",
                                            answered.value())
                              : fmt::format("{}{}.", kStartAfterCrash, name_nodes(stopped));
  } else {
    remedy.replace(0, remedy.find('.') + 1, awaited_nodes_remedy(problem.nodes, runs));
  }
  return problem;
}

// The reporting node knows the consequences, whatever their cause is.
Problem with_effect_of(const Problem& reported, Problem cause) {
  cause.severity = reported.severity;
  cause.effect = reported.effect;
  cause.keyspaces = reported.keyspaces;
  return cause;
}

}  // namespace

bool lacks_view_of(const Health& health, const NodeHealth& node) {
  return node.state != "up" && std::ranges::any_of(health.problems, [&node](const Problem& one) {
           return (may_lack_cause(one) && has_node(one.nodes, node.id)) ||
                  advises_start(one, node.id);
         });
}

void add_other_views(const std::vector<Health>& views, Health& health) {
  NodeIds running;
  std::vector<const Health*> unheard;
  for (auto& node : health.nodes) {
    const auto view = std::ranges::find(views, node.id, &Health::node);
    if (view != views.end() && lacks_view_of(health, node)) {
      running.push_back(node.id);
      unheard.push_back(&*view);
      node.state = "unreachable";
    }
  }
  std::vector<Problem> problems;
  const auto add_once = [&problems](Problem problem) {
    if (std::ranges::count(problems, problem.cause, &Problem::cause) == 0) {
      problems.push_back(std::move(problem));
    }
  };
  for (const auto& one : health.problems) {
    NodeIds answered;
    NodeIds rest;
    for (const auto node : one.nodes) {
      (has_node(running, node) ? answered : rest).push_back(node);
    }
    const auto started =
        std::ranges::find_if(running, [&one](NodeId node) { return advises_start(one, node); });
    if (started != running.end()) {
      add_once(with_remedy_for_running(one, *started, health));
    } else if (answered.empty() || !may_lack_cause(one)) {
      add_once(one);
    } else if (!is_absence_problem(one)) {
      const auto* cause = find_link_cause(unheard, one.nodes);
      const bool knows_more = cause != nullptr && cause->kind != one.kind;
      add_once(knows_more ? with_effect_of(one, *cause) : one);
    } else {
      const auto* cause = find_link_cause(unheard, answered);
      add_once(
          with_effect_of(one, cause != nullptr ? *cause : partition_problem(answered, health)));
      if (!rest.empty()) {
        add_once(one.kind == "node-unresponsive" ? unresponsive_problem(rest) : down_problem(rest));
        problems.back().severity = one.severity;
      }
    }
  }
  health.problems = std::move(problems);
}

}  // namespace kvorum::status
