#include "sim/loads/queue/queue_commands.h"

#include <fmt/format.h>

namespace kvorum::sim {

JobQueue::Args JobQueue::enqueue(std::uint64_t job) const {
  switch (kind) {
    case Kind::kSortedSet:
      return {"ZADD", key, fmt::to_string(job), job_name(job)};
    case Kind::kStreamGroup:
      return {"XADD", key, "*", "name", job_name(job)};
    default:
      return {"LPUSH", key, job_name(job)};
  }
}

JobQueue::Args JobQueue::dequeue(Prng& random, std::uint64_t timeout_ms) const {
  const auto seconds = fmt::format("{}.{:03}", timeout_ms / 1000, timeout_ms % 1000);
  const auto empty = key + "empty";
  const bool plain = random.chance(2, 3);
  switch (kind) {
    case Kind::kList:
      return plain ? Args{"BRPOP", empty, key, seconds}
                   : Args{"BLMPOP", seconds, "1", key, "RIGHT"};
    case Kind::kSortedSet:
      return plain ? Args{"BZPOPMIN", key, seconds}
                   : Args{"BZMPOP", seconds, "2", key, empty, "MIN"};
    case Kind::kMovingList:
      return {"BLMOVE", key, kept_key(), "RIGHT", "RIGHT", seconds};
    default:
      return {"XREADGROUP", "GROUP", "g", "c", "COUNT", "1", "BLOCK", fmt::to_string(timeout_ms),
              "STREAMS",    key,     ">"};
  }
}

JobQueue::Args JobQueue::create_group() const {
  return {"XGROUP", "CREATE", key, "g", "0", "MKSTREAM"};
}

JobQueue::Args JobQueue::read_kept() const {
  return kind == Kind::kMovingList ? Args{"KV.AT", "linearizable", "LRANGE", kept_key(), "0", "-1"}
                                   : Args{"XREADGROUP", "GROUP", "g", "c", "STREAMS", key, "0"};
}

std::string job_name(std::uint64_t job) { return fmt::format("job{}", job); }

std::vector<std::string> jobs_in(const wire::Reply& reply) {
  std::vector<std::string> jobs;
  if (reply.text.starts_with("job")) {
    jobs.push_back(reply.text);
  }
  for (const auto& element : reply.elements) {
    const auto inner = jobs_in(element);
    jobs.insert(jobs.end(), inner.begin(), inner.end());
  }
  return jobs;
}

}  // namespace kvorum::sim
