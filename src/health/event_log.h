// INFO events. Every node derives the events of the whole cluster by comparing its successive
// assessments, so what begins and ends between two of them is not recorded.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "health/health_facts.h"

namespace kvorum::status {

class EventLog {
 public:
  static constexpr std::size_t kMaxEntries = 100;  // of events, and of slow requests
  static constexpr std::size_t kMaxTextBytes = 400;

  void observe(const HealthFacts& facts, const Health& health);
  const RecentEvents& recent() const { return recent_; }

 private:
  struct Member {
    std::optional<MemberState> membership;
    std::uint64_t uptime_seconds = 0;
  };

  void add(const char* kind, const std::string& text, const std::string& severity = kNotice);
  void compare_members(const HealthFacts& facts);
  void compare_problems(const Health& health);
  void compare_leaders(const HealthFacts& facts);
  void add_slow_requests(const NodeFacts& node);

  RecentEvents recent_;
  std::map<NodeId, Member> members_;
  std::vector<Problem> problems_;  // of the last assessment
  // Earlier warnings and critical problems whose end cannot be seen yet. At most kMaxEntries.
  std::vector<Problem> unconfirmed_;
  std::map<std::string, NodeIds> leaders_;  // the last known ones, by keyspace
  std::optional<std::int64_t> last_backup_ms_;
};

}  // namespace kvorum::status
