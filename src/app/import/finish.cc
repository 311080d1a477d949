// kvorum import --finish
#include <fmt/format.h>

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "app/common/verbs.h"
#include "app/import/job.h"
#include "importer/target/claims.h"

namespace kvorum::app::importer {
namespace {

Result<void> finish_database(Target& target, std::uint64_t number, Console& console) {
  // As a destination, a leaderless keyspace is written at `quorum`.
  return inspect_target(target, {{number, std::to_string(number)}}, true)
      .and_then([&](TargetInfo info) {
        PostponedDeadlines postponed;
        postponed.include(number);
        if (!info.merging.contains(number)) {
          postponed.include_fields();
        }
        info.marked = {number};
        return postponed.restore(target, console).and_then([&] {
          return unmark_databases(target, info);
        });
      });
}

Result<void> finish_databases(Target& target, const JobOptions& options, Console& console) {
  const auto info = inspect_target(target, {}, false);
  if (!info) {
    return std::unexpected(info.error());
  }
  bool found = false;
  for (const auto number : info->importing) {
    const auto& name = info->keyspaces.at(number);
    if (options.only && options.only->database != name &&
        options.only->database != std::to_string(number)) {
      continue;
    }
    if (auto finished = finish_database(target, number, console); !finished) {
      return finished;
    }
    console.clear();
    fmt::print(
        "Activated the TTLs of database {} ({}), and opened it. It has only what the "
        "import had written.\n",
        number, name);
    found = true;
  }
  if (!found && options.only) {
    return fail(ErrorCode::kConfig, "--only-db: database {} has no unfinished import",
                options.only->database);
  }
  if (!found && !info->supports_marks) {
    return fail(ErrorCode::kConfig,
                "this cluster's version does not record unfinished imports; repeat the import with "
                "--replace");
  }
  if (!found) {
    fmt::print("No database has an unfinished import\n");
  }
  return {};
}

}  // namespace

int finish_import(const JobOptions& options) {
  Console console;
  const auto done = Target::open(options.target).and_then([&](Target target) {
    return finish_databases(target, options, console);
  });
  console.clear();
  return done ? kOk
              : complain(done.error().code == ErrorCode::kConfig ? kBadInput : kFailed,
                         done.error().detail);
}

}  // namespace kvorum::app::importer
