// The times that a history can restore, and the segment that restores one of them.
#pragma once

#include <filesystem>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "history/segment.h"

namespace kvorum::history {

// What --list shows.
struct Overview {
  struct Event {
    WallMs time;
    std::string text;
  };

  std::vector<Period> periods;  // ascending, with a hole after each but the last
  std::vector<Event> events;    // bases, flushes and dropped keyspaces, in no order
};

struct ReplayPlan {
  Segment segment;  // refers to the files of the Timeline
  WallMs time;
  std::string hole;  // for the latest time: why there is no later one, if that is known
};

class Timeline {
 public:
  // Opens all files at once. `only_db` is a keyspace's name or number, or empty for all.
  static Result<Timeline> open(const std::filesystem::path& directory, std::string only_db,
                               OnBytesRead on_read);

  // Reads all files.
  Result<Overview> overview();
  // Without a time, it takes the latest. An error names the nearest usable times.
  Result<ReplayPlan> plan(std::optional<WallMs> time);
  // The damaged and missing files that it has met so far.
  const std::set<std::string>& damage() const { return damage_; }

 private:
  Timeline(std::string only_db, OnBytesRead on_read)
      : only_db_(std::move(only_db)), on_read_(std::move(on_read)) {}

  Result<Segment> scan(std::uint64_t number, WallMs limit, bool for_replay);
  Result<void> check_only_db() const;
  Error explain(std::optional<WallMs> time);

  HistoryFiles files_;
  std::string only_db_;
  OnBytesRead on_read_;
  std::set<std::string> damage_;
};

// Why the time after this period is not usable.
std::string hole_reason(const Period& period);

}  // namespace kvorum::history
