// The queue model (docs/reference/workloads.md, Job queues). Each key is a queue of unique jobs.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "check/judge.h"

namespace kvorum::check {
namespace {

Verdict queue_unsupported(std::string detail) {
  Verdict verdict;
  verdict.model = {ModelKind::kQueue, 0};
  verdict.answer = Answer::kUnknown;
  verdict.reason = "unsupported";
  verdict.detail = std::move(detail);
  return verdict;
}

// Checks the operations of one key.
class QueueCheck {
 public:
  using Op = const Operation*;

  QueueCheck(const History& history, std::vector<Op> operations)
      : history_(history), operations_(std::move(operations)) {
    std::stable_sort(operations_.begin(), operations_.end(),
                     [](Op a, Op b) { return a->start_ns < b->start_ns; });
  }

  // Empty if the model holds.
  std::optional<Verdict> run() {
    auto verdict = collect_jobs();
    verdict = verdict ? verdict : match_deliveries();
    return verdict ? verdict : explain_skips(find_skips());
  }

  // Acknowledged jobs that no client received.
  std::size_t undelivered() const {
    return static_cast<std::size_t>(std::count_if(jobs_.begin(), jobs_.end(), [](const auto& job) {
      return job.second.enqueue->ended == Ended::kOk && job.second.delivery == nullptr;
    }));
  }

 private:
  struct Job {
    Op enqueue = nullptr;
    Op delivery = nullptr;
  };
  // `dequeue` should have returned `job` or an older one.
  struct Skip {
    Job job;
    Op dequeue = nullptr;
  };

  std::optional<Verdict> collect_jobs() {
    for (const auto* op : operations_) {
      if (op->op != HistoryOp::kEnqueue) {
        continue;
      }
      auto& job = jobs_[op->value];
      if (job.enqueue == nullptr || job.enqueue->ended == Ended::kFailed) {
        job.enqueue = op;
      } else if (op->ended != Ended::kFailed) {
        return queue_unsupported(
            fmt::format("jobs must be unique, but {} repeats {}", text(op), text(job.enqueue)));
      }
    }
    return std::nullopt;
  }

  std::optional<Verdict> match_deliveries() {
    for (const auto* op : operations_) {
      if (op->op != HistoryOp::kDequeue || op->ended == Ended::kFailed) {
        continue;
      }
      (op->ended == Ended::kOk ? answered_ : unknown_).push_back(op);
      if (op->ended != Ended::kOk || op->value == kAbsent) {
        continue;
      }
      const auto found = jobs_.find(op->value);
      if (found == jobs_.end()) {
        return violation(fmt::format("invented job: {}, which nobody enqueued", text(op)), {op});
      }
      auto& job = found->second;
      if (job.enqueue->ended == Ended::kFailed || op->end_ns < job.enqueue->start_ns) {
        return violation(
            fmt::format("invented job: {}, but {}{}", text(op), text(job.enqueue),
                        job.enqueue->ended == Ended::kFailed ? "" : " began only later"),
            {op, job.enqueue});
      }
      if (job.delivery != nullptr) {
        return violation(
            fmt::format("job delivered twice: {}, and {}", text(job.delivery), text(op)),
            {job.enqueue, job.delivery, op});
      }
      job.delivery = op;
    }
    return std::nullopt;
  }

  // The result of the dequeue shows that every job acknowledged before this operation has left.
  Op horizon(Op dequeue) const {
    return dequeue->value == kAbsent ? dequeue : jobs_.at(dequeue->value).enqueue;
  }

  // The first skip of each job, ordered by the end of the dequeue.
  std::vector<Skip> find_skips() {
    std::vector<Job> jobs;
    for (const auto& [value, job] : jobs_) {
      if (job.enqueue->ended == Ended::kOk) {
        jobs.push_back(job);
      }
    }
    const auto by_end = [](Op a, Op b) { return a->end_ns < b->end_ns; };
    std::stable_sort(jobs.begin(), jobs.end(),
                     [&](const Job& a, const Job& b) { return by_end(a.enqueue, b.enqueue); });
    std::stable_sort(answered_.begin(), answered_.end(), by_end);
    std::vector<Skip> skips;
    auto job = jobs.begin();
    for (const auto* dequeue : answered_) {
      for (; job != jobs.end() && job->enqueue->end_ns < horizon(dequeue)->start_ns; ++job) {
        if (job->delivery == nullptr || dequeue->end_ns < job->delivery->start_ns) {
          skips.push_back({*job, dequeue});
        }
      }
    }
    return skips;
  }

  // Each skipped job needs a dequeue of unknown outcome of its own that began in time to take it.
  std::optional<Verdict> explain_skips(const std::vector<Skip>& skips) const {
    std::vector<Op> core;
    for (std::size_t i = 0; i < skips.size(); ++i) {
      const auto& [job, dequeue] = skips[i];
      core.insert(core.end(), {job.enqueue, job.delivery, dequeue, horizon(dequeue)});
      if (i < unknown_.size() && unknown_[i]->start_ns <= dequeue->end_ns) {
        core.push_back(unknown_[i]);
        continue;
      }
      auto verdict = violation(describe_skip(skips[i]), core);
      if (i > 0) {
        verdict.sentence += fmt::format(
            "; {} jobs were skipped by then, and dequeues of unknown outcome explain only {}",
            i + 1, i);
      }
      verdict.edges.push_back({index(job.enqueue), index(horizon(dequeue)), "real time"});
      if (job.delivery != nullptr) {
        verdict.edges.push_back({index(dequeue), index(job.delivery), "real time"});
      }
      return verdict;
    }
    return std::nullopt;
  }

  std::string describe_skip(const Skip& skip) const {
    const auto& [job, dequeue] = skip;
    const bool empty = dequeue->value == kAbsent;
    const auto evidence =
        fmt::format("{} was acknowledged, but {} {}", text(job.enqueue), text(dequeue),
                    empty ? "then found the queue empty" : "returned a later job");
    if (job.delivery == nullptr) {
      return fmt::format("lost job: {}, and nobody received it", evidence);
    }
    return fmt::format("{}: {}, before {} began", empty ? "missed job" : "jobs out of order",
                       evidence, text(job.delivery));
  }

  Verdict violation(std::string sentence, const std::vector<Op>& operations) const {
    Verdict verdict;
    verdict.model = {ModelKind::kQueue, 0};
    verdict.answer = Answer::kViolation;
    verdict.sentence = std::move(sentence);
    auto& core = verdict.core;
    for (const auto* op : operations) {
      if (op != nullptr) {
        core.push_back(index(op));
      }
    }
    std::sort(core.begin(), core.end());
    core.erase(std::unique(core.begin(), core.end()), core.end());
    return verdict;
  }

  std::uint32_t index(Op op) const {
    return static_cast<std::uint32_t>(op - history_.operations.data());
  }
  std::string text(Op op) const { return describe(history_, *op); }

  const History& history_;
  std::vector<Op> operations_;  // by start
  std::map<Text, Job> jobs_;
  std::vector<Op> answered_;  // dequeues
  std::vector<Op> unknown_;   // dequeues, by start
};

}  // namespace

Verdict judge_queue(const History& history) {
  std::map<Text, std::vector<const Operation*>> queues;
  for (const auto& operation : history.operations) {
    if (!is_queue_op(operation.op)) {
      return queue_unsupported("the queue model checks only enqueue and dequeue, not " +
                               describe(history, operation));
    }
    queues[operation.key].push_back(&operation);
  }
  Verdict verdict;
  verdict.model = {ModelKind::kQueue, 0};
  std::size_t undelivered = 0;
  for (auto& [key, operations] : queues) {
    QueueCheck queue(history, std::move(operations));
    verdict = queue.run().value_or(verdict);
    if (verdict.answer == Answer::kViolation) {
      return verdict;
    }
    undelivered += queue.undelivered();
  }
  if (verdict.answer == Answer::kOk && undelivered > 0) {
    verdict.detail =
        fmt::format("acknowledged jobs still queued, or taken by a dequeue of unknown outcome: {}",
                    undelivered);
  }
  return verdict;
}

}  // namespace kvorum::check
