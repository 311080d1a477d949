// kvorum restore
#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <functional>
#include <memory>

#include "app/backup/backup_input.h"
#include "app/backup/restore_target.h"
#include "app/common/memory_guard.h"
#include "app/common/verbs.h"

namespace kvorum::app {
namespace {

struct RestoreFlags {
  std::string file;
  TargetFlags target;
};

int run_restore(const RestoreFlags& flags) {
  const MemoryGuard guard(flags.file, {.exit_code = kFailed, .sets_limit = false});
  BackupInput input;
  RestoreTarget target(flags.target, std::bind_front(&BackupInput::report_division, &input));
  const auto restored = open_backup_file(flags.file)
                            .and_then([&](const BackupInput::Source& source) {
                              return input.read(source, [&](const node::BackupFrame& frame) {
                                return target.add(frame);
                              });
                            })
                            .and_then([&] { return target.finish(); });
  if (!restored) {
    return complain(backup_exit_code(restored.error()),
                    "nothing was restored: " + restored.error().detail);
  }
  input.print_warnings();
  fmt::print("Restored {}\n", input.summary());
  target.print_next_steps();
  return kOk;
}

}  // namespace

void add_restore_verb(CLI::App& app, int& exit_code) {
  const auto flags = std::make_shared<RestoreFlags>();
  auto* restore = app.add_subcommand("restore", "Create a new cluster from a backup");
  restore->add_option("file", flags->file, "The backup; - is standard input")->required();
  add_target_flags(restore, flags->target);
  restore->callback([flags, &exit_code] { exit_code = run_restore(*flags); });
}

}  // namespace kvorum::app
