#include "history/timeline.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <deque>
#include <iterator>
#include <ranges>
#include <utility>

#include "history/directory.h"
#include "history/entries.h"
#include "history/flushes.h"
#include "history/times.h"
#include "model/keyspaces/partitions.h"

namespace kvorum::history {
namespace {

// An entry can commit this long after its stamp, and so follow a confirmation of a later time.
constexpr std::int64_t kMaxCommitDelayMs = 60'000;
// A base's header has the time at which its checkpoints were written, after its snapshot point.
constexpr std::int64_t kMaxHeaderDelayMs = 600'000;
constexpr std::size_t kMaxNamedFiles = 3;

// Adds the parts before `limit`. It takes their partition and keyspace from `part`.
Result<void> find_flush_parts(const Segment& segment, FlushPart part, WallMs limit,
                              std::vector<FlushPart>& parts) {
  const auto& partition = segment.partitions.at(part.partition);
  auto offset = partition.base_offset;
  std::deque<Entry> backlog;
  for (const auto& frame : partition.frames) {
    const auto entries = frame.log->read_entries(frame.entries);
    if (!entries) {
      return std::unexpected(entries.error());
    }
    std::ranges::copy_if(*entries, std::back_inserter(backlog),
                         [&](const Entry& entry) { return entry.index > partition.base_index; });
    for (; join_front(backlog); backlog.pop_front()) {
      const auto& entry = backlog.front();
      part.time = offset.to_system(entry.stamp);
      if (const auto step = ClockStep::of(entry)) {
        offset.ms = step->offset_ms;
      } else if (part.time >= segment.start && part.time < limit && may_flush(entry)) {
        part.databases = static_cast<std::size_t>(std::ranges::count_if(
            segment.possible_tables(part.time).front()->keyspaces,
            [](const Keyspace& one) { return one.is_database() && !one.leaderless(); }));
        parts.push_back(part);
      }
    }
  }
  return {};
}

// Collects the segments from the newest to the oldest. Each ends where the previous one begins.
class OverviewBuilder {
 public:
  WallMs limit() const { return limit_; }

  Result<void> add(Segment segment) {
    auto periods = segment.periods();
    if (periods.empty() || periods.front().from >= limit_) {
      return {};
    }
    for (auto& period : std::views::reverse(periods)) {
      add_period(std::move(period));
    }
    overview_.events.push_back({periods.front().from, fmt::format("base {}", segment.number)});
    for (const auto& keyspace : keyspaces_.emplace_back(segment.header.keyspaces.keyspaces)) {
      if (segment.is_selected(keyspace)) {
        if (auto added = add_events(segment, keyspace); !added) {
          return added;
        }
      }
    }
    limit_ = periods.front().from;
    return {};
  }

  Overview finish() {
    std::ranges::reverse(overview_.periods);
    for (const auto& [time, keyspace] : join_flush_parts(std::move(flushes_))) {
      // The follower has yet to confirm a later one.
      if (time <= overview_.periods.back().to) {
        overview_.events.push_back(
            {time, keyspace != nullptr ? fmt::format("flush of keyspace '{}'", keyspace->name)
                                       : "flush of all databases"});
      }
    }
    return std::move(overview_);
  }

 private:
  void add_period(Period period) {
    auto& periods = overview_.periods;
    if (period.from >= limit_) {
      return;
    }
    if (!periods.empty() && period.to >= periods.back().from.prev()) {
      periods.back().from = period.from;
    } else {
      periods.push_back(std::move(period));
    }
  }

  Result<void> add_events(const Segment& segment, const Keyspace& keyspace) {
    if (segment.dropped_at(keyspace) != kEndOfTime) {
      if (const auto last = segment.confirmed(keyspace); last >= segment.start && last < limit_) {
        overview_.events.push_back(
            {last, fmt::format("keyspace '{}' was dropped; this is its last usable time",
                               keyspace.name)});
      }
    }
    Result<void> found;
    for (const auto id : partitions_of(keyspace)) {
      if (found && !keyspace.leaderless()) {
        found = find_flush_parts(segment, {WallMs(), id, &keyspace}, limit_, flushes_);
      }
    }
    return found;
  }

  Overview overview_;
  WallMs limit_ = kEndOfTime;
  std::deque<std::vector<Keyspace>> keyspaces_;  // the flushes point into them
  std::vector<FlushPart> flushes_;
};

bool may_precede(const Result<File>& base, WallMs time) {
  const auto header = base.and_then(read_base_header);
  return !header || header->time <= time + kMaxHeaderDelayMs;
}

std::string nearest_times(const Period* before, const Period* after) {
  if (before != nullptr && after != nullptr) {
    return fmt::format(". The nearest usable times are {} and {}", time_text(before->to),
                       time_text(after->from));
  }
  return before != nullptr  ? ". The nearest usable time is " + time_text(before->to)
         : after != nullptr ? ". The nearest usable time is " + time_text(after->from)
                            : "";
}

}  // namespace

std::string hole_reason(const Period& period) {
  return period.hole.empty() ? "the follower has not confirmed all partitions" : period.hole;
}

Result<Timeline> Timeline::open(const std::filesystem::path& directory, std::string only_db,
                                OnBytesRead on_read) {
  const auto listing = list_directory(directory);
  if (!listing) {
    return std::unexpected(listing.error());
  }
  if (listing->bases.empty() && listing->logs.empty()) {
    return fail(ErrorCode::kConfig, "{} has no history; `kvorum backup --follow` records one",
                directory.string());
  }
  Timeline timeline(std::move(only_db), std::move(on_read));
  auto& [bases, logs] = timeline.files_;
  const auto expect_log = [&](std::uint64_t number) {
    logs.try_emplace(number,
                     fail(ErrorCode::kIo, "{} is missing", log_path(directory, number).string()));
  };
  for (const auto number : listing->logs) {
    logs.emplace(number, LogReader::open(log_path(directory, number)));
  }
  for (const auto number : listing->bases) {
    bases.emplace(number, open_base(directory, number));
    expect_log(number);
  }
  const auto newest = logs.rbegin()->first;
  for (const auto number : listing->logs) {
    if (number < newest) {
      expect_log(number + 1);
    }
  }
  return timeline.check_only_db().transform([&] { return std::move(timeline); });
}

Result<void> Timeline::check_only_db() const {
  std::set<std::string> names;
  for (const auto& [number, base] : files_.bases) {
    const auto header = base.and_then(read_base_header);
    if (only_db_.empty() || !header || header->keyspaces.find(only_db_) != nullptr) {
      return {};
    }
    for (const auto& keyspace : header->keyspaces.keyspaces) {
      names.insert(keyspace.name);
    }
  }
  return names.empty() ? Result<void>()
                       : fail(ErrorCode::kConfig,
                              "--only-db: no base has the database or keyspace '{}'; they have {}",
                              only_db_, fmt::join(names, ", "));
}

Result<Segment> Timeline::scan(std::uint64_t number, WallMs limit, bool for_replay) {
  auto segment = scan_segment(files_, number, {only_db_, limit, for_replay, on_read_});
  if (segment && !segment->damage.empty()) {
    damage_.insert(segment->damage);
  }
  return segment;
}

Result<Overview> Timeline::overview() {
  OverviewBuilder builder;
  for (const auto& [number, base] : std::views::reverse(files_.bases)) {
    const auto added = scan(number, builder.limit(), false).and_then([&](Segment segment) {
      return builder.add(std::move(segment));
    });
    if (!added) {
      return std::unexpected(added.error());
    }
  }
  return builder.finish();
}

Result<ReplayPlan> Timeline::plan(std::optional<WallMs> time) {
  for (const auto& [number, base] : std::views::reverse(files_.bases)) {
    if (time && !may_precede(base, *time)) {
      continue;
    }
    auto segment = scan(number, time ? *time + kMaxCommitDelayMs : kEndOfTime, true);
    if (!segment) {
      return std::unexpected(segment.error());
    }
    const auto periods = segment->periods();
    if (periods.empty() || (time && *time < periods.front().from)) {
      continue;
    }
    // The user expects a later time than the last one before a damaged file.
    if (!time && segment->damage.empty() && (damage_.empty() || periods.back().hole.empty())) {
      return ReplayPlan{std::move(*segment), periods.back().to, periods.back().hole};
    }
    if (time && std::ranges::any_of(periods, [&](const Period& period) {
          return period.from <= *time && *time <= period.to;
        })) {
      return ReplayPlan{std::move(*segment), *time, {}};
    }
    break;
  }
  return std::unexpected(explain(time));
}

Error Timeline::explain(std::optional<WallMs> time) {
  const auto all = overview();
  if (!all) {
    return all.error();
  }
  const auto& periods = all->periods;
  const auto next = std::ranges::upper_bound(periods, time.value_or(kEndOfTime), {}, &Period::from);
  const auto* const before = next != periods.begin() ? &*std::prev(next) : nullptr;
  const auto* const after = next != periods.end() ? &*next : nullptr;
  std::vector<std::string> causes;
  if (before != nullptr && (after != nullptr || !before->hole.empty())) {
    causes.push_back(hole_reason(*before));
  }
  for (const auto& file : damage_ | std::views::take(kMaxNamedFiles)) {
    if (std::ranges::count(causes, file) == 0) {
      causes.push_back(file);
    }
  }
  const auto what = periods.empty()     ? std::string("the history has no usable base")
                    : !time             ? std::string("the end of the history is not usable")
                    : before == nullptr ? time_text(*time) + " is before the first usable base"
                    : after == nullptr && causes.empty()
                        ? time_text(*time) + " is after the last confirmation"
                        : time_text(*time) + " is in a hole";
  return {ErrorCode::kRefused, fmt::format("{}{}{}{}", what, causes.empty() ? "" : ": ",
                                           fmt::join(causes, "; "), nearest_times(before, after))};
}

}  // namespace kvorum::history
