// Sequential consistency (Lamport, IEEE ToC 1979): one order of all operations, of all keys
// together, that keeps each session's own order, in which every outcome fits. NP-complete (Gibbons
// & Korach 1997), so: what is forced first, which is quick and explains well, and the search for
// the rest.
#include "check/weak_consistency/sequential.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "check/judge.h"
#include "check/shrink.h"
#include "check/weak_consistency/order_search.h"
#include "check/weak_consistency/witness.h"

namespace kvorum::check {
namespace {

OrderTask task_of(Certain& certain, const ForcedOrder& forced) {
  const auto& frame = certain.frame;
  OrderTask task;
  task.frame = &frame;
  task.given = &certain.given;
  task.lanes = frame.sessions;
  task.optional.assign(frame.nodes.size(), false);
  const auto may_matter = certain.unknown_that_matter();
  for (Node node = 0; node < frame.nodes.size(); ++node) {
    if (!may_matter[node]) {
      continue;
    }
    task.optional[node] = !certain.given.used[node];
    task.lanes.push_back({node});
    if (frame.nodes[node].before != kNoNode) {
      task.precedence.emplace_back(frame.nodes[node].before, node);
    }
  }
  const auto& links = forced.order.links;
  for (std::size_t i = 0; i < links.size(); ++i) {
    if (links[i].why != Why::kSession) {
      task.precedence.emplace_back(links[i].from, links[i].to);
    }
  }
  return task;
}

Verdict from_search(const History& history, const Frame& frame, OrderResult&& found) {
  Verdict verdict;
  verdict.answer = found.answer;
  verdict.reason = found.reason;
  verdict.nodes = found.nodes;
  if (found.answer == Answer::kUnknown) {
    verdict.detail =
        fmt::format("{} operations, {} states searched, the longest order found has {}",
                    frame.nodes.size(), found.nodes, found.longest.size());
  }
  if (found.answer == Answer::kOk) {
    return verdict;
  }
  for (const auto node : found.longest) {
    verdict.prefix.push_back(frame.nodes[node].op);
  }
  verdict.state = found.state;
  if (found.answer == Answer::kViolation) {
    std::vector<std::size_t> done(frame.sessions.size(), 0);
    for (const auto node : found.longest) {
      done[frame.nodes[node].session] += frame.nodes[node].loose ? 0 : 1;
    }
    verdict.sentence = fmt::format(
        "no single order of these operations explains all results; after {} of them ({})",
        found.longest.size(), found.state);
    std::string next;
    for (std::size_t session = 0; session < done.size(); ++session) {
      if (done[session] < frame.sessions[session].size()) {
        next += next.empty() ? " the order cannot continue with " : ", nor with ";
        next += describe(history, frame.op(frame.sessions[session][done[session]]));
      }
    }
    verdict.sentence += next;
    for (const auto& node : frame.nodes) {
      verdict.core.push_back(node.op);
    }
  }
  return verdict;
}

Verdict refute_or_search(const History& history, const Budget& budget) {
  Certain certain(history, Fold::kOneOrder);
  if (auto bad = certain.settle(budget)) {
    return *bad;
  }
  ForcedOrder forced(certain, budget);
  auto found = forced.saturate(certain);
  if (found && found->stopped != nullptr) {
    Verdict verdict;
    verdict.answer = Answer::kUnknown;
    verdict.reason = found->stopped;
    verdict.detail = "before the search began";
    return verdict;
  }
  if (found) {
    Verdict verdict;
    verdict.answer = Answer::kViolation;
    verdict.sentence = "no single order of all operations is valid: " + found->sentence;
    verdict.edges = std::move(found->edges);
    verdict.core = std::move(found->core);
    return verdict;
  }
  const auto task = task_of(certain, forced);
  return from_search(history, certain.frame, OrderSearch(task, budget).run());
}

}  // namespace

Verdict judge_sequential(const History& history, const Budget& budget) {
  Verdict verdict;
  if (!has_sequential_witness(history, budget.part(2))) {
    verdict = judge_with_core(history, budget, refute_or_search);
  }
  verdict.model = {ModelKind::kSequential, 0};
  return verdict;
}

}  // namespace kvorum::check
