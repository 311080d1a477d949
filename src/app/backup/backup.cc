// kvorum backup
#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <memory>

#include "app/backup/backup_input.h"
#include "app/backup/download.h"
#include "app/backup/follow.h"
#include "app/backup/past.h"
#include "app/common/address_flags.h"
#include "app/common/memory_guard.h"
#include "app/common/output_file.h"
#include "app/common/verbs.h"
#include "node/features/backup/checker.h"

namespace kvorum::app {
namespace {

struct BackupFlags {
  ClusterAddress address;
  std::string out;
  std::string verify;
  FollowFlags follow;
  bool forget = false;
  std::string list;
  ReplayFlags replay;
};

int report_no_backup(const Error& error) {
  return complain(backup_exit_code(error), "no backup was made: " + error.detail);
}

int keep_incomplete_backup(const BackupInput& input, OutputFile& file) {
  const auto name = file.commit_incomplete();
  if (!name) {
    return report_no_backup(name.error());
  }
  input.print_warnings();
  return complain(kFailed,
                  fmt::format("the backup is incomplete; repeat it when those nodes are ready. "
                              "With w=2, a keyspace can be backed up while one node is down. "
                              "`kvorum restore` accepts {}, which has {}",
                              *name, input.summary()));
}

int take_backup(BackupFlags& flags) {
  if (const auto resolved = resolve_address(flags.address); !resolved) {
    return report_no_backup(resolved.error());
  }
  OutputFile file;
  BackupDownload download(flags.address.endpoint);
  BackupInput input;
  const auto taken = file.open(flags.out).and_then([&] { return download.run(input, file); });
  if (taken && !input.is_complete()) {
    return keep_incomplete_backup(input, file);
  }
  if (const auto kept = taken.and_then([&] { return file.commit(); }); !kept) {
    return report_no_backup(kept.error());
  }
  download.report_completion();
  input.print_warnings();
  fmt::print(stderr, "Backed up {}\n", input.summary());
  return kOk;
}

int verify_backup(const std::string& path) {
  const MemoryGuard guard(path, {.exit_code = kFailed});
  BackupInput input;
  node::BackupChecker checker;
  const auto verified = open_backup_file(path).and_then([&](const BackupInput::Source& source) {
    return input.read(source, [&](const node::BackupFrame& frame) { return checker.add(frame); });
  });
  if (!verified) {
    return complain(backup_exit_code(verified.error()), verified.error().detail);
  }
  input.print_warnings();
  if (!input.is_complete()) {
    return complain(
        kFailed,
        "the backup is undamaged but incomplete. `kvorum restore` accepts it: " + input.summary());
  }
  fmt::print("The backup is intact: {}\n", input.summary());
  return kOk;
}

int run_backup(BackupFlags& flags) {
  if (!flags.follow.directory.empty()) {
    return follow_cluster(flags.address, flags.follow);
  }
  if (flags.forget) {
    return forget_follower(flags.address);
  }
  if (!flags.list.empty()) {
    return list_history(flags.list);
  }
  if (!flags.replay.from.empty()) {
    flags.replay.out = flags.out;
    return replay_history(flags.replay);
  }
  if (!flags.verify.empty()) {
    return verify_backup(flags.verify);
  }
  return !flags.out.empty() ? take_backup(flags)
                            : complain(kBadInput, "give FILE, --out FILE or --verify FILE");
}

}  // namespace

void add_backup_verb(CLI::App& app, int& exit_code) {
  const auto flags = std::make_shared<BackupFlags>();
  auto* backup = app.add_subcommand("backup", "Back up a running cluster, or verify a backup");
  add_address_flags(backup, flags->address);
  auto* file = backup->add_option("FILE", flags->out, "The file to write; - is standard output");
  auto* out = backup->add_option("--out", flags->out, "The same as FILE")->excludes(file);
  auto* verify =
      backup
          ->add_option("--verify", flags->verify, "Check this backup instead; - is standard input")
          ->excludes(file, out);
  auto* follow = backup
                     ->add_option("--follow", flags->follow.directory,
                                  "Keep storing the cluster's history in this directory")
                     ->excludes(file, out, verify);
  auto* keep = backup
                   ->add_option("--keep", flags->follow.keep_days,
                                "With --follow: the days of history to keep (default: all)")
                   ->check(CLI::Range(1, 36'500))
                   ->take_last()
                   ->needs(follow);
  auto* forget = backup
                     ->add_flag("--forget", flags->forget,
                                "Tell the cluster that its follower has stopped for good")
                     ->excludes(file, out, verify, follow);
  auto* list = backup
                   ->add_option("--list", flags->list,
                                "Show the times that this history can restore, and its flushes")
                   ->excludes(file, out, verify, follow, forget);
  auto* from = backup
                   ->add_option("--from", flags->replay.from,
                                "Write FILE from this history instead of the cluster")
                   ->excludes(verify, follow, forget, list);
  auto* at =
      backup
          ->add_option("--at", flags->replay.at,
                       "With --from: a local time such as 14:02, an RFC 3339 time, or latest")
          ->needs(from);
  auto* only_db =
      backup->add_option("--only-db", flags->replay.only_db, "With --from: only this keyspace")
          ->needs(from);
  for (auto* option : {follow, list, from}) {
    option->check(
        [](const std::string& path) { return path.empty() ? "must name a directory" : ""; });
  }
  for (auto* option : {follow, keep, forget, list, from, at, only_db}) {
    option->group("Point-in-time restore");
  }
  backup->callback([flags, &exit_code] { exit_code = run_backup(*flags); });
}

}  // namespace kvorum::app
