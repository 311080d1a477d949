// While the import replays commands, only the source may expire keys. Otherwise a key could expire
// in the target before the command that renews its TTL is reached. So every deadline is written
// thousands of years too late, and corrected at the end.
#pragma once

#include <cstdint>
#include <set>

#include "importer/target/target.h"
#include "psync/console.h"

namespace kvorum::app::importer {

class PostponedDeadlines {
 public:
  // Returns the deadline to write.
  std::int64_t postpone(std::uint64_t database, std::int64_t deadline_ms);
  std::int64_t postpone_field(std::uint64_t database, std::int64_t deadline_ms);
  // For a key that is copied there with its deadline.
  void include(std::uint64_t database) { databases_.insert(database); }

  // For the databases of another import, in which any hash may have postponed fields.
  void include_fields() { has_fields_ = true; }
  // Whether no deadline is postponed any longer.
  bool empty() const { return databases_.empty(); }

  // Gives all keys and fields their real deadlines. It reads every key of the databases that have
  // any, and every hash field if a field has one.
  Result<void> restore(Target& target, Console& console);

 private:
  std::set<std::uint64_t> databases_;
  bool has_fields_ = false;
};

}  // namespace kvorum::app::importer
