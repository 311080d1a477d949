#include "app/import/job.h"

#include <cstdio>
#include <utility>

#include "app/import/follower.h"
#include "app/import/partial_source.h"
#include "app/import/verifier.h"
#include "app/units.h"
#include "app/verbs.h"
#include "base/parse.h"

namespace kvorum::app::importer {
namespace {

constexpr ByteView kStartOver = "Run the import again with --replace.";

}  // namespace

int Job::run() {
  const auto done = run_steps();
  if (const auto evicted = done && !options_.verify_only ? evicted_keys(*target_) : 0;
      evicted > info_.evicted_keys) {
    console_.omit(counted(evicted - info_.evicted_keys, "key"),
                  "the target evicted them at its maxmemory limit");
  }
  console_.clear();
  if (!done) {
    const auto& text = done.error().detail;
    return complain(done.error().code == ErrorCode::kConfig ? kBadInput : kFailed,
                    fmt::format("{}{} {}", text, text.ends_with('.') ? "" : ".", state_));
  }
  if (const auto count = console_.omissions(); count > 0) {
    complain(kFailed, fmt::format("{} listed above could not be imported; the rest was written",
                                  counted(count, "item")));
  }
  if (differences_ > 0) {
    complain(kFailed, fmt::format("found {} between source and target{}",
                                  counted(differences_, "difference"),
                                  differences_ > Verifier::kMaxListed
                                      ? fmt::format(", and listed {}", Verifier::kMaxListed)
                                      : ""));
  }
  return console_.omissions() + differences_ == 0 ? kOk : kFailed;
}

Result<void> Job::run_steps() {
  const auto with_snapshot = [this](bool with_stream, const auto& use) {
    return fetch(with_stream).and_then([&](const Snapshot& snapshot) {
      return check(snapshot).and_then([&](const Contents& found) { return use(snapshot, found); });
    });
  };
  const auto compare = std::bind_front(&Job::verify, this);
  if (auto connected = connect(); !connected || options_.verify_only) {
    return connected.and_then([&] { return with_snapshot(false, compare); });
  }
  if (!options_.follow) {
    return with_snapshot(false, [&](const Snapshot& snapshot, const Contents& contents) {
      return load(snapshot, contents).and_then([&] {
        return options_.verify ? verify(snapshot, contents) : Result<void>();
      });
    });
  }
  Contents first;
  return with_snapshot(true,
                       [&](const Snapshot& snapshot, const Contents& contents) {
                         return load(snapshot, first = contents);
                       })
      .and_then([&] { return follow(first); })
      .and_then([&] { return options_.verify ? with_snapshot(false, compare) : Result<void>(); });
}

Result<void> Job::connect() {
  return Target::open(options_.target)
      .and_then(
          [this](Target target) { return inspect_target(target_.emplace(std::move(target))); })
      .map([this](TargetInfo info) { info_ = std::move(info); });
}

Result<Snapshot> Job::fetch(bool with_stream) {
  if (!options_.server) {
    return Snapshot::open(options_.path, console_);
  }
  return ReplicaLink::open(*options_.server).and_then([&](ReplicaLink link) {
    auto snapshot = check_has_all_slots(link).and_then(
        [&] { return link.fetch_snapshot(with_stream, console_); });
    if (!snapshot || !with_stream) {
      return snapshot;
    }
    return TempFile::create().map([&](TempFile file) {
      spool_ = std::make_unique<StreamSpool>(std::move(link), std::move(file));
      return std::move(*snapshot);
    });
  });
}

Result<Job::Contents> Job::check(const Snapshot& snapshot) {
  // A source that is followed may write to any database later.
  Contents contents{options_.follow ? Scope{info_.databases, true} : Scope()};
  const rdb::FileVisitor visitor{
      .on_key =
          [&contents](const rdb::Key& key) {
            ++contents.keys;
            contents.scope.databases.insert(key.database);
            return Result<void>();
          },
      .on_library = [&contents](ByteView) { contents.scope.functions = true; },
      .on_property =
          [&contents](ByteView name, ByteView value) {
            if (name == "repl-stream-db") {
              contents.stream_database = parse_number<std::uint64_t>(value).value_or(0);
            } else if (name == "aof-base") {
              contents.is_aof_base = value == "1";
            } else if (name == "redis-ver") {
              contents.has_relative_ttls =
                  parse_number<int>(value.substr(0, value.find('.'))).value_or(0) < 7;
            }
          }};
  auto checked =
      rdb::check_file(snapshot.bytes(), snapshot.read_options(console_, "Checking"), visitor);
  if (!checked) {
    return fail(checked.error().code, "{}: {}",
                options_.server ? "the source's snapshot" : options_.path, checked.error().detail);
  }
  if (contents.is_aof_base && (checked = check_has_no_later_writes(options_.path))) {
    console_.print("This is the base of an append-only file. Later writes are not part of it.");
  }
  for (const auto database : contents.scope.databases) {
    checked = checked.and_then([&] { return info_.check_database(database); });
  }
  return checked.map([&contents] { return std::move(contents); });
}

Result<void> Job::load(const Snapshot& snapshot, const Contents& contents) {
  if (options_.replace) {
    state_ = "Nothing was imported, but existing data may have been deleted.";
  }
  auto empty = options_.replace ? make_empty(*target_, contents.scope)
                                : check_empty(*target_, contents.scope);
  if (!empty) {
    return empty;
  }
  Loader loader(*target_, info_, console_, options_.follow ? &postponed_ : nullptr);
  auto loaded = loader.load(snapshot);
  const auto& counts = loader.counts();
  if (!loaded) {
    state_ = fmt::format("The target has an incomplete copy, with about {} of {}. {}",
                         with_commas(counts.keys), counted(contents.keys, "key"), kStartOver);
    return loaded;
  }
  print_result(fmt::format(
      "Imported {}{}{}", counted(counts.keys, "key"),
      counts.libraries == 0 ? ""
                            : fmt::format(" and {} function librar{}", counts.libraries,
                                          counts.libraries == 1 ? "y" : "ies"),
      counts.expired == 0 ? "" : fmt::format("; {} had expired", counted(counts.expired, "key"))));
  state_ = "The import has finished, but was not verified.";
  return {};
}

Result<void> Job::follow(const Contents& contents) {
  console_.print("Following the source. To cut over, stop its writers and then press Ctrl-C.");
  Replayer replayer(*target_, info_, console_, postponed_, contents.stream_database);
  Follower follower(*spool_, replayer, *target_, console_);
  const auto followed = follower.follow(*options_.server);
  const auto restored = postponed_.restore(*target_, console_);
  const auto writes = counted(replayer.writes(), "later write");
  if (!followed || !restored) {
    state_ = fmt::format("The target has the snapshot and {}{}, and may lack newer ones{}. {}",
                         target_->status() ? "" : "up to ", writes,
                         restored ? "" : "; its keys do not expire", kStartOver);
    return followed ? restored : followed;
  }
  if (const auto late = follower.count_late_writes(); late > 0) {
    console_.omit("at least " + counted(late, "write"), "the source was written after the cutover");
  }
  spool_.reset();
  print_result(fmt::format("Applied {}; the cutover is complete", writes));
  return {};
}

Result<void> Job::verify(const Snapshot& snapshot, const Contents& contents) {
  const bool exact_deadlines = !(options_.follow && contents.has_relative_ttls);
  Verifier verifier(*target_, info_, console_, exact_deadlines);
  return verifier.verify(snapshot, contents.scope).map([&] {
    differences_ = verifier.differences();
    if (differences_ == 0) {
      print_result(fmt::format("Verified {}: no differences", counted(verifier.keys(), "key")));
    }
  });
}

void Job::print_result(const std::string& line) {
  console_.clear();
  std::puts(line.c_str());
  std::fflush(stdout);
}

}  // namespace kvorum::app::importer
