#include "app/backup/past.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <memory>
#include <optional>

#include "app/backup/backup_input.h"
#include "app/common/host/memory_share.h"
#include "app/common/memory_guard.h"
#include "app/common/output_file.h"
#include "app/common/verbs.h"
#include "base/ascii.h"
#include "history/directory.h"
#include "history/replay.h"
#include "history/times.h"
#include "net/socket.h"
#include "node/base/resources/memory_plan.h"
#include "node/features/backup/checker.h"
#include "psync/temp_file.h"
#include "text/status_line.h"
#include "text/table.h"
#include "text/units.h"

namespace kvorum::app {
namespace {

constexpr std::size_t kMaxHistoryFiles = 65'536;

// The rest is for checkpoints, the store, and the page cache.
std::size_t replay_memory_budget() {
  const auto memory = within_address_space(allowed_memory(), address_space_limit());
  return memory == 0 ? SIZE_MAX : memory / 3;
}

// Deletes its directory in the end.
class ScratchStore {
 public:
  ScratchStore() = default;
  ScratchStore(const ScratchStore&) = delete;
  ScratchStore& operator=(const ScratchStore&) = delete;
  ~ScratchStore() {
    store_.reset();
    if (std::error_code ignored; !path_.empty()) {
      std::filesystem::remove_all(path_, ignored);
    }
  }

  Result<void> open(std::size_t budget_bytes) {
    auto path = importer::temp_directory() + "/kvorum-replay-" + std::string(6, 'X');
    if (::mkdtemp(path.data()) == nullptr) {
      return failure(std::strerror(errno));
    }
    path_ = path;
    const auto plan = node::plan_memory(budget_bytes);
    store::RocksOptions options;
    options.path = path + "/store";
    options.create = true;
    options.rotate_bytes = plan.memtable_bytes;
    options.memtables = plan.memtables;
    options.lookup_data_bytes = budget_bytes / 2;
    options.notice = [](const std::string&) {};
    auto opened = store::open_rocks(options);
    if (!opened) {
      return failure(opened.error().detail);
    }
    store_ = std::move(*opened);
    store_->give_up();  // on a full disk, it fails instead of waiting
    return {};
  }
  store::Store& store() { return *store_; }

 private:
  static Result<void> failure(const std::string& reason) {
    return fail(ErrorCode::kIo, "a temporary store in {}: {}; set TMPDIR to another directory",
                importer::temp_directory(), reason);
  }

  std::string path_;
  std::unique_ptr<store::Store> store_;
};

Result<history::Timeline> open_timeline(const std::string& dir, const std::string& only_db,
                                        StatusLine& status) {
  catch_interruptions();
  net::raise_file_limit(kMaxHistoryFiles);
  return history::Timeline::open(dir, only_db,
                                 [&status, total = std::uint64_t{0}](std::uint64_t bytes) mutable {
                                   total += bytes;
                                   if (status.is_due()) {
                                     status.draw("Checking the history: " + size_text(total));
                                   }
                                   return check_interruption();
                                 });
}

std::string overview_table(const history::Overview& overview) {
  using history::time_text;
  TextRows rows;
  const history::Period* previous = nullptr;
  for (const auto& period : overview.periods) {
    if (previous != nullptr) {
      rows.push_back({time_text(previous->to), time_text(period.from),
                      "hole: " + printable(history::hole_reason(*previous))});
    }
    rows.push_back({time_text(period.from), time_text(period.to), "usable"});
    previous = &period;
  }
  if (previous != nullptr && !previous->hole.empty()) {
    rows.push_back({time_text(previous->to), "", "hole: " + printable(previous->hole)});
  }
  for (const auto& [time, text] : overview.events) {
    rows.push_back({time_text(time), "", printable(text)});
  }
  std::ranges::stable_sort(rows, [](const auto& a, const auto& b) { return a[0] < b[0]; });
  rows.insert(rows.begin(), {"FROM", "TO", "WHAT"});
  return text_table(rows);
}

// Nothing stands for the latest time.
Result<std::optional<WallMs>> parse_at(const std::string& text) {
  if (same_word(text, "latest")) {
    return std::nullopt;
  }
  const WallMs now(std::chrono::system_clock::now().time_since_epoch() / 1ms);
  const auto time = history::parse_time(text, now);
  if (!time) {
    return fail(ErrorCode::kConfig, "--at: {}", time.error().detail);
  }
  return *time;
}

void announce_replay(const history::Timeline& timeline, const history::ReplayPlan& plan) {
  for (const auto& damage : timeline.damage()) {
    complain(kOk, "warning: " + damage);
  }
  if (!plan.hole.empty()) {
    complain(kOk, "warning: no later time is usable: " + plan.hole);
  }
  const auto& segment = plan.segment;
  for (const auto& keyspace : segment.header.keyspaces.keyspaces) {
    if (segment.is_selected(keyspace) && segment.dropped_at(keyspace) <= plan.time) {
      const auto last = segment.confirmed(keyspace);
      complain(
          kOk,
          fmt::format(
              "note: keyspace '{}' is omitted, because it was dropped{}", keyspace.name,
              last < segment.start ? "" : ". Its last usable time is " + history::time_text(last)));
    }
  }
  fmt::print(stderr, "Replaying up to {}, from base {} of {}\n", history::time_text(plan.time),
             segment.number, history::time_text(segment.start));
}

// A frame is written only after its check, so a pipe never gets the end of a backup that fails.
Result<history::ReplayOutcome> write_replay(const history::ReplayPlan& plan, OutputFile& file,
                                            BackupInput& output, StatusLine& status) {
  node::BackupEncoder encoder;
  node::BackupChecker checker(node::BackupChecker::Streaming{});
  std::uint64_t written = 0;
  std::string bar = progress_bar(0, 1);
  const auto report = [&] {
    if (status.is_due()) {
      status.draw(fmt::format("{}  replaying, {} written", bar, size_text(written)));
    }
    return check_interruption();
  };
  const auto on_progress = [&](std::uint64_t done, std::uint64_t total) {
    bar = status.is_terminal() ? progress_bar(done, total) : "";
    return report();
  };
  const auto on_frame = [&](const node::BackupFrame& frame) {
    Bytes bytes;
    encoder.add(frame, bytes);
    written += bytes.size();
    return output.add(bytes, [&](const node::BackupFrame& read) { return checker.add(read); })
        .and_then(report)
        .and_then([&] { return file.write(bytes); });
  };
  const auto budget = replay_memory_budget();
  ScratchStore scratch;
  return scratch.open(budget).and_then(
      [&] { return history::replay(plan, {scratch.store(), budget, on_progress}, on_frame); });
}

bool is_file_of_history(const std::string& path, const std::string& directory) {
  const auto is_at = [&](auto path_of) {
    return [&, path_of](std::uint64_t number) {
      std::error_code missing;
      return std::filesystem::equivalent(path, path_of(directory, number), missing);
    };
  };
  const auto listing = history::list_directory(directory);
  return listing && (std::ranges::any_of(listing->bases, is_at(&history::base_path)) ||
                     std::ranges::any_of(listing->logs, is_at(&history::log_path)));
}

Result<history::ReplayOutcome> replay_to_file(const ReplayFlags& flags, BackupInput& output) {
  if (flags.at.empty() || flags.out.empty()) {
    return fail(ErrorCode::kConfig, "--from needs --at TIME and --out FILE");
  }
  if (is_file_of_history(flags.out, flags.from)) {
    return fail(ErrorCode::kConfig, "--out: {} is a file of the history", flags.out);
  }
  const auto time = parse_at(flags.at);
  if (!time) {
    return std::unexpected(time.error());
  }
  StatusLine status;
  OutputFile file;
  auto timeline = open_timeline(flags.from, flags.only_db, status);
  if (!timeline) {
    return std::unexpected(timeline.error());
  }
  return file.open(flags.out)
      .and_then([&] { return timeline->plan(*time); })
      .and_then([&](const history::ReplayPlan& plan) {
        status.clear();
        announce_replay(*timeline, plan);
        return write_replay(plan, file, output, status);
      })
      .and_then([&](history::ReplayOutcome outcome) {
        return file.commit().transform([outcome] { return outcome; });
      });
}

}  // namespace

int list_history(const std::string& dir) {
  StatusLine status;
  auto timeline = open_timeline(dir, "", status);
  const auto overview = timeline.and_then([](history::Timeline& one) { return one.overview(); });
  status.clear();
  if (!overview) {
    return complain(backup_exit_code(overview.error()), overview.error().detail);
  }
  fmt::print("{}", overview_table(*overview));
  std::fflush(stdout);
  for (const auto& damage : timeline->damage()) {
    complain(kFailed, damage);
  }
  if (overview->periods.empty()) {
    complain(kOk, "note: no time is usable until the follower has stored a base and its log");
  }
  return timeline->damage().empty() ? kOk : kFailed;
}

int replay_history(const ReplayFlags& flags) {
  const MemoryGuard guard(flags.from, {.exit_code = kFailed, .sets_limit = false});
  BackupInput output;
  const auto made = replay_to_file(flags, output);
  if (!made) {
    return complain(backup_exit_code(made.error()), "no backup was made: " + made.error().detail);
  }
  output.print_warnings();
  if (made->is_partial) {
    return complain(kFailed,
                    "the backup is incomplete, but exact for all other keyspaces. "
                    "`kvorum restore` and `kvorum import` accept it: " +
                        output.summary());
  }
  fmt::print(stderr, "Wrote {}\n", output.summary());
  return kOk;
}

}  // namespace kvorum::app
