// The ways to build a job queue from Redis commands.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/prng.h"
#include "wire/reply_parser.h"

namespace kvorum::sim {

struct JobQueue {
  using Args = std::vector<std::string>;
  enum class Kind : std::uint8_t { kList, kSortedSet, kMovingList, kStreamGroup };
  static constexpr std::uint64_t kKinds = 4;

  Args enqueue(std::uint64_t job) const;
  Args dequeue(Prng& random, std::uint64_t timeout_ms) const;
  Args create_group() const;
  // Whether dequeued jobs stay on the server: in a second list, or as pending entries.
  bool keeps_jobs() const { return kind == Kind::kMovingList || kind == Kind::kStreamGroup; }
  std::string kept_key() const { return key + "kept"; }
  Args read_kept() const;

  Kind kind = Kind::kList;
  std::string key;  // a hash tag
};

std::string job_name(std::uint64_t job);
// The jobs in a reply, in order.
std::vector<std::string> jobs_in(const wire::Reply& reply);

}  // namespace kvorum::sim
