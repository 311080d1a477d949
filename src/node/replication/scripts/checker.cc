#include "node/replication/scripts/checker.h"

#include "base/sha1.h"

namespace kvorum::node {

ScriptChecker::~ScriptChecker() {
  queue_.clear();
  while (fiber_.is_active()) {
    fiber_.resume();
  }
}

std::shared_ptr<const ScriptChecker::Job> ScriptChecker::submit(Job job) {
  auto shared = std::make_shared<Job>(std::move(job));
  std::erase_if(queue_, [](const auto& queued) { return queued.expired(); });
  queue_.push_back(shared);
  runtime_.yield(ConnId());  // asks for another iteration
  return shared;
}

void ScriptChecker::drain() {
  if (fiber_.is_active()) {
    fiber_.resume();
  } else if (!queue_.empty()) {
    fiber_.start([this] { run_jobs(); });
  }
  if (fiber_.is_active()) {
    runtime_.yield(ConnId());
  }
}

void ScriptChecker::run_jobs() {
  while (!queue_.empty()) {
    const auto job = queue_.front().lock();
    queue_.pop_front();
    if (job == nullptr) {
      continue;
    }
    job->id = sha1_hex(job->text);
    if (job->is_library) {
      job->result = script::read_library(job->id, job->text);
    } else if (auto error = script::check(job->id, job->text); !error.empty()) {
      job->result = std::unexpected(Error{ErrorCode::kScript, std::move(error)});
    } else {
      job->result = script::Library();
    }
    runtime_.wake(job->conn);
  }
}

}  // namespace kvorum::node
