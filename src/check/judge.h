// The judges, one file per model. Each is given a whole history, never changes it, and answers ok
// only with a proof. Thread: any; a history may be judged by several threads at once.
#pragma once

#include <optional>
#include <vector>

#include "check/history.h"
#include "check/verdict.h"
#include "model/levels/level.h"

namespace kvorum::check {

// Any one model.
Verdict judge(const History& history, const Model& model, const Budget& budget);
// The same; what that judge leaves open may still follow from a stronger model or be refuted by a
// weaker one.
Verdict settle(const History& history, const Model& model, const Budget& budget);
// The same of what somebody recorded: without an observation nothing was judged, so it is unknown.
// Unlike the two above, it answers ok only if the model is proven for whole transactions.
Verdict judge_recording(const History& history, const Model& model, const Budget& budget);

// Whether no result of the history shows the value of a key.
bool observes_nothing(const History& history);
// An unknown verdict if the history has no result that the model checks; judge() would say ok.
std::optional<Verdict> nothing_to_check(const History& history, const Model& model);

struct Ranking {
  std::vector<Verdict> verdicts;   // one per model, strongest first
  std::optional<Model> strongest;  // the strongest one that certainly holds
};
// Every model that can judge this history.
Ranking judge_all(const History& history, const Budget& budget);
// The strongest model that holds. Of a history with transactions, only the models down to read
// committed are tried.
std::optional<Model> strongest_model(const History& history, const Budget& budget);

// linearizable.cc (Herlihy & Wing, TOPLAS 1990): key by key.
Verdict judge_linearizable(const History& history, const Budget& budget);
// Whether that is proved; looks for no reason why not.
bool is_linearizable(const History& history, const Budget& budget);
// bounded.cc: linearizable after moving each get's start `bound_ns` earlier.
Verdict judge_bounded_time(const History& history, std::int64_t bound_ns, const Budget& budget);
// bounded.cc: each get returns one of the last `versions` + 1 states at some moment of its
// interval.
Verdict judge_bounded_versions(const History& history, std::int64_t versions, const Budget& budget);
// bounded_connection.cc: no get returns a value that was replaced before a write that its client
// has seen on the same node.
Verdict check_connections(const History& history);
// durability.cc: the writes plus the final gets alone are linearizable.
Verdict judge_durability(const History& history, const Budget& budget);
// sequential.cc (Lamport, IEEE ToC 1979): all keys together.
Verdict judge_sequential(const History& history, const Budget& budget);
// causal.cc, causal_memory.cc (Bouajjani, Enea, Guerraoui, Hamza, POPL 2017); kind: kCc, kCcv or
// kCm.
Verdict judge_causal(const History& history, ModelKind kind, const Budget& budget);
// session.cc (Terry et al., PDIS 1994, visibility included); kind: one of the four.
Verdict judge_session(const History& history, ModelKind kind, const Budget& budget);
// prefix.cc
Verdict judge_prefix(const History& history, const Budget& budget);
// convergence.cc
Verdict judge_convergence(const History& history, const Budget& budget);
// program_order.cc
Verdict judge_program_order(const History& history);
// queue.cc
Verdict judge_queue(const History& history);
// levels.cc: what a level promises of a whole history, the strongest first.
std::vector<Model> models_of(const Level& level);
// Whether a level that the history names covers one of its results.
bool levels_cover_a_result(const History& history);
using ModelCheck = Verdict (*)(const History&, const Model&, const Budget&);
Verdict judge_levels(const History& history, const Budget& budget, ModelCheck check = settle);

}  // namespace kvorum::check
