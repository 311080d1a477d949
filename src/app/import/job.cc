#include "app/import/job.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstdio>
#include <utility>

#include "app/common/verbs.h"
#include "app/import/advice.h"
#include "base/ascii.h"
#include "base/shown_text.h"
#include "importer/replay/determinism.h"
#include "importer/replay/write_filter.h"
#include "importer/restore_plan.h"
#include "importer/source/aof_reader.h"
#include "importer/source/backup_file.h"
#include "importer/source/lost_settings.h"
#include "importer/source/source_files.h"
#include "importer/target/claims.h"
#include "importer/target/loader.h"
#include "importer/target/repair.h"
#include "importer/target/verifier.h"
#include "text/counts.h"

namespace kvorum::app::importer {
namespace {

constexpr const char* kNoExpiry = "; its keys do not expire";

constexpr const char* kClosedNotice =
    "Until the import ends, its databases are closed to other clients. If it is killed, run "
    "kvorum import --finish, or repeat it with --replace.";
constexpr const char* kPostponementNotice =
    "Until the import ends, the target's keys do not expire, and their TTLs show thousands of "
    "years. If it is killed, run it again with --replace.";

bool has_commands(const Part& part) {
  return part.commands_offset && *part.commands_offset < part.file.bytes().size();
}

// Fails if the number of the destination belongs to a keyspace that the user has not named.
Result<void> check_destination(const TargetInfo& info, std::uint64_t source_database) {
  const auto number = info.mapping.target_of(source_database).value_or(source_database);
  const auto other = info.keyspaces.find(number);
  if (other != info.keyspaces.end() && !info.databases.contains(number) &&
      other->second != database_name(static_cast<std::uint32_t>(number))) {
    return fail(ErrorCode::kConfig,
                "in the target, number {} belongs to the keyspace {}; choose a destination with "
                "--map-db {}=NAME",
                number, other->second, source_database);
  }
  return {};
}

// Otherwise --replace would empty the destination and put nothing in its place.
Result<void> check_has_importable_key(const Dataset& dataset, const TargetInfo& info,
                                      std::int64_t now_ms, Console& console) {
  bool found = false;
  std::string reason = "all have expired";
  const auto on_key = [&](const rdb::Key& key) -> Result<void> {
    if (key.deadline_ms.value_or(INT64_MAX) > now_ms) {
      const auto obstacle = info.obstacle(key);
      found = obstacle.empty();
      reason = fmt::format("for example {}: {}", shown(key.name), obstacle);
    }
    return found ? fail(ErrorCode::kGeneric) : Result<void>();  // an error stops the reader
  };
  const auto read = dataset.read(dataset.read_options(console, "Checking"), {.on_key = on_key});
  if (found) {
    return {};
  }
  return read ? fail(ErrorCode::kConfig, "--only-db: none of the selected keys can be imported; {}",
                     reason)
              : read;
}

// A Target stops at a reply such as OOM, after which the cluster still accepts TTLs.
Result<void> activate_ttls(const Destination& to) {
  auto restored = to.postponed.restore(to.target, to.console);
  if (restored || to.target.status()) {
    return restored;
  }
  return Target::open(to.target.endpoint()).and_then([&to](Target again) {
    again.set_databases(to.info.merging, std::nullopt);
    return to.postponed.restore(again, to.console);
  });
}

// Empty without --only-db.
std::string destination_text(const TargetInfo& info) {
  if (!info.mapping.only() || info.databases.empty()) {
    return {};
  }
  const auto number = *info.databases.begin();
  return fmt::format(" into database {} ({})", number, info.keyspaces.at(number));
}

}  // namespace

int Job::run() {
  const auto done =
      connect()
          .and_then([this] { return read_users(); })
          .and_then([this] { return open_databases(options_.follow ? copy_and_follow() : copy()); })
          .and_then([this] { return copy_users(); });
  if (const auto evicted =
          done && !options_.verify_only ? count_evictions(*target_, info_, info_.claimed) : 0) {
    console_.omit(counted(evicted, "key"), "the target evicted them at its maxmemory limit");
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

Result<void> Job::connect() {
  if (options_.server) {
    source_.emplace(*options_.server);
  }
  return Target::open(options_.target).and_then([this](Target target) {
    target_.emplace(std::move(target));
    auto inspected = options_.only
                         ? inspect_selection(*options_.only)
                         : inspect_target(*target_, options_.destinations, false)
                               .transform([this](TargetInfo info) { info_ = std::move(info); });
    if (options_.is_selective()) {
      info_.mapping.restrict_to_keys(options_.match.value_or("*"));
    }
    return inspected;
  });
}

Result<void> Job::inspect_selection(const SelectionFlags& flags) {
  return open_source_files(options_.paths, console_)
      .and_then([&](std::vector<Part> files) {
        files_ = std::move(files);
        return select_database(flags, files_);
      })
      .and_then([this](const Selection& selection) {
        backup_keyspace_ = selection.keyspace;
        std::map<std::uint64_t, std::string> destinations;
        if (selection.destination) {
          destinations[selection.database] = *selection.destination;
        }
        return inspect_target(*target_, destinations, backup_keyspace_.has_value())
            .and_then([&](TargetInfo info) {
              info_ = std::move(info);
              info_.restrict_to(selection.database);
              return check_destination(info_, selection.database);
            });
      })
      .and_then([this] {
        for (const auto destination : info_.databases) {
          target_->select(destination);  // fails early for a user without access to it
        }
        return target_->status();
      });
}

Result<void> Job::read_users() {
  if (!options_.users && options_.acl_file.empty()) {
    return {};
  }
  return (options_.users ? fetch_users(*options_.server) : read_acl_file(options_.acl_file))
      .transform([this](std::vector<SourceUser> users) { source_users_ = std::move(users); });
}

// A destination of --map-db counts as imported even if the source has no keys for it.
Result<void> Job::plan_users(std::set<std::uint64_t> imported) {
  if (!source_users_) {
    return {};
  }
  for (const auto& mapping : options_.destinations) {
    imported.insert(info_.mapping.target_of(mapping.first).value_or(mapping.first));
  }
  return UserImport::plan(*source_users_, *target_, info_, imported, options_.replace)
      .transform([this](UserImport users) { users_ = std::move(users); });
}

Result<void> Job::copy_users() {
  if (!users_) {
    return {};
  }
  state_ = fmt::format("The target has the data, but may lack users. {}", kStartOver);
  // The source's users may have changed while it was followed.
  return (options_.follow ? read_users().and_then([this] { return plan_users(info_.claimed); })
                          : Result<void>())
      // Otherwise a later keyspace could take the number of a user's empty database.
      .and_then([this] { return create_databases(*target_, info_, users_->databases(), console_); })
      .and_then([this] { return users_->write(*target_, console_); })
      .transform(
          [this](std::uint64_t count) { print_result("Imported " + counted(count, "user")); });
}

Result<void> Job::copy() {
  const bool verifies = options_.verify || options_.verify_only;
  return fetch().and_then([&](const Dataset& dataset) -> Result<void> {
    const auto& parts = dataset.parts();
    if (dataset.summary().commands > 0) {
      if (options_.is_selective()) {
        return fail(ErrorCode::kConfig,
                    "--match, --missing-only and --overwrite need a snapshot, and {} has the "
                    "commands of an append-only file; rewrite it with BGREWRITEAOF first",
                    std::ranges::find_if(parts, has_commands)->name);
      }
      // A command such as FLUSHALL would also affect the keys of the other sources.
      if (options_.paths.size() > 1 || std::ranges::count(parts, true, &Part::has_snapshot) > 1) {
        return fail(ErrorCode::kConfig,
                    "{} has the commands of an append-only file, which cannot be imported together "
                    "with other sources; save each shard as an RDB file",
                    std::ranges::find_if(parts, has_commands)->name);
      }
      if (verifies) {
        return fail(ErrorCode::kConfig,
                    "an append-only file has no final snapshot to verify; import it without that "
                    "flag, or load it into Redis and verify with that server's URL");
      }
      return load(dataset).and_then([&] { return replay(dataset); });
    }
    if (dataset.summary().is_aof_base && std::ranges::all_of(parts, &Part::has_snapshot)) {
      console_.print("This is the base of an append-only file. Later writes are not part of it.");
    }
    auto loaded = options_.verify_only ? Result<void>() : load(dataset);
    if (!backup_keyspace_ || options_.is_selective()) {
      for (const auto& feed : dataset.summary().omitted_feeds) {
        console_.print(fmt::format("The {} has omitted the feed '{}'.",
                                   backup_keyspace_ ? "import" : "export", feed));
      }
    } else if (loaded && !options_.verify_only) {
      loaded = report_lost_settings(*backup_keyspace_, dataset, destination());
    }
    if (loaded && options_.is_live() && !options_.match && !options_.only &&
        dataset.summary().has_functions) {
      console_.print("note: --missing-only and --overwrite do not import the source's functions");
    }
    return loaded && verifies ? verify(dataset) : loaded;
  });
}

Result<void> Job::copy_and_follow() {
  std::optional<Follower> follower;
  return download(*source_, true, console_)
      .and_then([&](Download shards) {
        return check(std::exchange(shards.parts, {})).and_then([&](const Dataset& dataset) {
          return load(dataset).transform(
              [&] { follower.emplace(destination(), *source_, std::move(shards), dataset); });
        });
      })
      .and_then([&] { return follow(*follower); })
      .and_then([&] { return finish_cutover(*follower); });
}

Result<Dataset> Job::fetch() {
  auto parts = source_ ? download(*source_, false, console_).transform([](Download shards) {
    return std::move(shards.parts);
  })
                       : take_files();
  return parts.and_then([this](std::vector<Part>& all) { return check(std::move(all)); });
}

Result<std::vector<Part>> Job::take_files() {
  if (!options_.only) {
    return open_source_files(options_.paths, console_).and_then([](std::vector<Part> files) {
      return check_has_no_backup(files).transform([&] { return std::move(files); });
    });
  }
  auto files = std::exchange(files_, {});
  if (!backup_keyspace_) {
    return files;
  }
  return convert_backup(files[0], *backup_keyspace_, info_.mapping, WallMs(target_->now_ms()),
                        console_)
      .transform([](Part converted) {
        std::vector<Part> parts;
        parts.push_back(std::move(converted));
        return parts;
      });
}

// A wrong number, or a backup from after the loss, must not look like a successful restore.
Result<void> Job::check_selection_has_data(const Dataset::Summary& summary) const {
  if (options_.match && summary.keys + summary.commands == 0) {
    return fail(ErrorCode::kConfig, "--match: no key of the source{} matches {}",
                options_.only ? "'s database " + options_.only->database : "",
                shown(*options_.match));
  }
  if (!options_.only || options_.follow || !summary.scope.databases.empty()) {
    return {};
  }
  const auto& others = summary.skipped_databases;
  return fail(ErrorCode::kConfig, "--only-db: the {} has no keys in database {}{}{}",
              backup_keyspace_ ? "backup" : "source", options_.only->database,
              others.empty() ? "" : "; it uses ", fmt::join(others, ", "));
}

Result<Dataset> Job::check(std::vector<Part> parts) {
  return Dataset::check(std::move(parts), info_.mapping, console_)
      .and_then([this](Dataset dataset) {
        return info_.check_databases(dataset.summary().scope.databases, !options_.verify_only)
            .and_then([&] { return check_selection_has_data(dataset.summary()); })
            .transform([&] { return std::move(dataset); });
      });
}

// A source that is followed may later write to the databases that the flags name.
Scope Job::scope_of(const Dataset& dataset) const {
  auto scope = dataset.summary().scope;
  if (!options_.follow) {
    return scope;
  }
  scope.functions = info_.mapping.includes_functions();
  scope.databases.insert(info_.claimed.begin(), info_.claimed.end());
  for (const auto number : info_.databases) {
    const auto leads_here = [&](const auto& mapping) {
      return info_.mapping.target_of(mapping.first) == number;
    };
    if (options_.only || std::ranges::any_of(options_.destinations, leads_here)) {
      scope.databases.insert(number);
    }
  }
  return scope;
}

Result<void> Job::prepare_databases(const Dataset& dataset, bool postpones) {
  const auto scope = scope_of(dataset);
  auto existing = scope;
  std::erase_if(existing.databases,
                [this](std::uint64_t database) { return !info_.databases.contains(database); });
  const ByteView remedy =
      options_.match ? "add --missing-only to keep existing keys, or --overwrite to replace them"
                     : "--replace deletes them first";
  return (options_.replace || options_.is_live() ? Result<void>()
                                                 : check_empty(*target_, existing, remedy))
      .and_then([&] { return create_databases(*target_, info_, scope.databases, console_); })
      .and_then([&] {
        return postpones ? mark_databases(*target_, info_, scope.databases) : Result<void>();
      })
      .and_then([&]() -> Result<void> {
        if (!options_.replace) {
          return {};
        }
        state_ = fmt::format("Nothing was imported, but existing data may have been deleted. {}",
                             kStartOver);
        return replace_contents(*target_, info_, existing, console_);
      })
      .transform([&] {
        info_.claimed = scope.databases;
        for (const auto number : scope.databases) {
          if (info_.importing.contains(number)) {  // the keys of a killed import are gone
            info_.marked.insert(number);
          }
        }
      });
}

// Also after a failure, unless deadlines are still postponed.
Result<void> Job::open_databases(Result<void> imported) {
  if (info_.marked.empty()) {
    return imported;
  }
  Result<void> opened;
  if (postponed_.empty()) {
    opened = target_->status() ? unmark_databases(*target_, info_)
                               : Target::open(options_.target).and_then([this](Target again) {
                                   return unmark_databases(again, info_);
                                 });
  }
  if (!info_.marked.empty()) {
    state_ += " Its databases stay closed to clients; kvorum import --finish opens them.";
  }
  return imported ? opened : imported;
}

Result<Loader::Live> Job::inspect_live(const Dataset& dataset) {
  if (!options_.is_live()) {
    return Loader::Live();
  }
  return ExistingKeys::find(dataset, *target_, info_, console_)
      .and_then([this](ExistingKeys keys) {
        existing_ = std::move(keys);
        return read_command_memory(*target_);
      })
      .transform([this](std::uint64_t bytes) {
        return Loader::Live{&existing_, options_.overwrite, bytes};
      });
}

Result<void> Job::load(const Dataset& dataset) {
  const auto live = inspect_live(dataset);
  if (!live) {
    return std::unexpected(live.error());
  }
  if (auto planned = plan_users(scope_of(dataset).databases); !planned) {
    return planned;
  }
  if (options_.only && !options_.follow && dataset.summary().commands == 0) {
    if (auto checked = check_has_importable_key(dataset, info_, target_->now_ms(), console_);
        !checked) {
      return checked;
    }
  }
  std::optional<RestorePlan> plan;
  if (options_.only) {
    auto made =
        RestorePlan::make(dataset, destination(),
                          {options_.target, backup_keyspace_, options_.replace,
                           options_.follow || dataset.summary().commands > 0, live->existing});
    if (!made) {
      return std::unexpected(made.error());
    }
    plan.emplace(std::move(*made));
  }
  const auto& summary = dataset.summary();
  const bool postpones = options_.follow || summary.commands > 0;
  if (auto prepared = prepare_databases(dataset, postpones); !prepared) {
    return prepared;
  }
  if (postpones) {
    console_.print(info_.supports_marks ? kClosedNotice : kPostponementNotice);
  }
  Loader loader(*target_, info_, console_, postpones ? &postponed_ : nullptr);
  loader.set_live(*live);
  auto loaded = plan ? plan->load(dataset, loader) : loader.load(dataset);
  const auto& counts = loader.counts();
  if (!loaded) {
    state_ = fmt::format("The target has an incomplete copy, with about {} of {}{}. {}",
                         with_commas(counts.keys + counts.kept), counted(summary.keys, "key"),
                         activate_ttls(destination()) ? "" : kNoExpiry,
                         advice_after(loaded.error(), options_, loader.unfinished_key()));
    return loaded;
  }
  if (!dataset.parts()[0].has_snapshot && summary.commands > 0) {
    return {};
  }
  const auto shards = std::ranges::count(dataset.parts(), true, &Part::has_snapshot);
  print_result(fmt::format(
      "Imported {}{}{}{}{}{}", counted(counts.keys, "key"),
      counts.libraries == 0 ? ""
                            : fmt::format(" and {} function librar{}", counts.libraries,
                                          counts.libraries == 1 ? "y" : "ies"),
      shards > 1             ? fmt::format(" from {} {}", shards, source_ ? "shards" : "files")
      : summary.commands > 0 ? " from the snapshot"
                             : "",
      destination_text(info_),
      counts.kept == 0 ? "" : "; kept " + counted(counts.kept, "existing key"),
      counts.expired == 0 ? "" : fmt::format("; {} had expired", counted(counts.expired, "key"))));
  state_ = "The import has finished, but was not verified.";
  return {};
}

// The commands of an append-only file.
Result<void> Job::replay(const Dataset& dataset) {
  const auto list = [this](const Replayer::Loss& loss) {
    console_.omit(fmt::format("database {}, command {} {}", loss.database, loss.command,
                              shown(loss.first_argument)),
                  loss.reason);
  };
  Replayer replayer(destination(), all_slots(), list);
  const auto options = dataset.read_options(console_, "Replaying");
  std::uint64_t database = 0;  // the replayer sees a SELECT in a transaction only at its end
  const auto replay_one = [&](Arguments command) {
    database = selected_database(command).value_or(database);
    if (effect_of(command, database, info_.mapping) != WriteEffect::kNone) {
      report_uncertain(database, command);
    }
    return replayer.replay(command);
  };
  Result<void> replayed;
  for (const auto& part : dataset.parts()) {
    if (replayed && part.commands_offset) {
      database = 0;
      replayer.restart(database);
      replayed = read_commands(part.file.bytes(), *part.commands_offset, options, replay_one)
                     .transform([](std::size_t) {});
    }
  }
  replayed = target_->drain().and_then([&] { return replayed; });
  const auto restored = activate_ttls(destination());
  state_ =
      fmt::format("The target has an incomplete copy{}. {}", restored ? "" : kNoExpiry, kStartOver);
  return (replayed ? restored : replayed).transform([&] {
    print_result(fmt::format("Replayed {}", counted(replayer.writes(), "write")));
  });
}

// An append-only file has no final snapshot with which the results could be compared.
void Job::report_uncertain(std::uint64_t database, Arguments command) {
  if (is_script(command) && may_be_nondeterministic(command)) {
    console_.omit(fmt::format("database {}, the exact effects of the script {}", database,
                              shown(command.size() > 1 ? command[1] : "")),
                  "it is run again, and may depend on the time, on random numbers or on the order "
                  "of elements; rewrite the file with BGREWRITEAOF first");
  } else if (may_have_other_result(command)) {
    console_.omit(fmt::format("database {}, the exact result of {} {}", database, upper(command[0]),
                              shown(command.size() > 1 ? command[1] : "")),
                  "it is run again, and can have another result in kvorum; rewrite the file with "
                  "BGREWRITEAOF first");
  }
}

Result<void> Job::follow(Follower& follower) {
  console_.expect_cutover();
  console_.print("Following the source. To cut over, stop its writers and then press Ctrl-C.");
  const auto followed = follower.follow();
  const auto restored = activate_ttls(destination());
  state_ =
      fmt::format("The target has the snapshot and {}{}, and may lack newer ones{}. {}",
                  target_->status() ? "" : "up to ", counted(follower.writes(), "later write"),
                  restored ? "" : kNoExpiry,
                  followed ? std::string(kStartOver) : advice_after(followed.error(), options_));
  return followed ? restored : followed;
}

Result<void> Job::finish_cutover(Follower& follower) {
  const auto complete = [&] {
    return follower.count_late_writes().transform([&](std::uint64_t late) {
      if (late > 0) {
        console_.omit("at least " + counted(late, "write"),
                      "the source was written after the cutover");
      }
      print_result(fmt::format("Applied {}; the cutover is complete",
                               counted(follower.writes(), "later write")));
      state_ = "The import has finished, but was not verified.";
    });
  };
  if (!follower.needs_repair()) {
    return complete().and_then([this] {
      return options_.verify ? fetch().and_then(std::bind_front(&Job::verify, this))
                             : Result<void>();
    });
  }
  state_ = fmt::format("Some keys of the target may differ from the source. {}", kStartOver);
  return fetch().and_then([&](const Dataset& dataset) {
    if (auto same = follower.check_history(); !same) {
      state_ =
          fmt::format("The target has the writes up to the cutover, but some keys may be wrong. {}",
                      advice_after(same.error(), options_));
      return same;
    }
    console_.forget_omissions();
    return claim_databases(*target_, info_, dataset.summary().scope.databases, console_)
        .and_then([&] { return repair(dataset, *target_, info_, console_); })
        .and_then([&](std::uint64_t keys) {
          print_result("Compared all keys, and corrected " + with_commas(keys));
          return complete();
        })
        .and_then([&] { return options_.verify ? verify(dataset) : Result<void>(); });
  });
}

Result<void> Job::verify(const Dataset& dataset) {
  const bool exact_deadlines = !(options_.follow && dataset.summary().has_relative_ttls);
  Verifier verifier(*target_, info_, console_, exact_deadlines);
  const auto scope = options_.is_selective() ? Scope() : scope_of(dataset);
  const auto verified = options_.missing_only ? verifier.verify(dataset, scope, existing_)
                                              : verifier.verify(dataset, scope);
  return verified.transform([&] {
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
