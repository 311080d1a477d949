// While the import replays commands, only the source may expire keys. Otherwise a key could expire
// in the target before the command that renews its TTL is reached. So every deadline is written
// a day too late, and corrected at the end. The keys of an import that dies still expire.
#pragma once

#include <cstdint>
#include <set>

#include "importer/target/target.h"
#include "psync/console.h"

namespace kvorum::app::importer {

class PostponedDeadlines {
 public:
  // Times are those of the target's clock.
  explicit PostponedDeadlines(std::int64_t now_ms = 0) : start_ms_(now_ms) {}

  // Whether a key may have expired early, if the replay lacks the writes since `applied_ms`.
  static bool may_have_lapsed(std::int64_t applied_ms, std::int64_t now_ms);
  std::int64_t start_ms() const { return start_ms_; }

  // Returns the deadline to write. One that has passed counts as the start of the import.
  std::int64_t postpone(std::uint64_t database, std::int64_t deadline_ms);
  std::int64_t postpone_field(std::uint64_t database, std::int64_t deadline_ms);
  // For a key that is copied there with its deadline.
  void include(std::uint64_t database) { databases_.insert(database); }

  // Gives all keys and fields their real deadlines. It reads every key of the databases that have
  // any, and every hash field if a field has one.
  Result<void> restore(Target& target, Console& console);

 private:
  std::int64_t start_ms_;
  std::set<std::uint64_t> databases_;
  bool has_fields_ = false;
};

}  // namespace kvorum::app::importer
