#include "app/command_line.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <string>
#include <vector>

#include "app/common/kept_inputs.h"
#include "app/common/verbs.h"
#include "app/common/version.h"
#include "app/help/help.h"
#include "base/mutant.h"

namespace kvorum::app {
namespace {

// Most subcommands take `-h HOST`. The others must not answer it with their help and exit code 0.
bool is_host_flag(const std::vector<std::string>& arguments) {
  const auto flag = std::ranges::find(arguments, "-h");
  const auto subcommand_at = arguments.front() == "cluster" ? 1 : 0;  // `-h` may precede it
  return flag - arguments.begin() > subcommand_at && arguments.end() - flag > 1 &&
         std::ranges::count(arguments, "--help") == 0;
}

}  // namespace

int run_command_line(int argc, char** argv) {
  CLI::App app("kvorum: a replicated key-value store that speaks the Redis protocol", "kvorum");
  app.set_version_flag("--version", std::string("kvorum ") + kVersion, "Show the version");
  app.require_subcommand(1);
  set_help_format(app);
  int exit_code = kOk;
  add_init_verb(app, exit_code);
  add_server_verb(app, exit_code);
  add_cluster_verb(app, exit_code);
  add_members_verb(app, exit_code);
  add_status_verb(app, exit_code);
  add_ready_verb(app, exit_code);
  add_recover_verb(app, exit_code);
  add_cli_verb(app, exit_code);
  add_advise_verb(app, exit_code);
  add_audit_verb(app, exit_code);
  add_backup_verb(app, exit_code);
  add_restore_verb(app, exit_code);
  add_import_verb(app, exit_code);
  add_export_verb(app, exit_code);
  add_demo_verb(app, exit_code);
  add_run_verb(app, exit_code);
  add_check_verb(app, exit_code);
  add_sim_verb(app, exit_code);
  add_bench_verb(app, exit_code);
  add_help_verbs(app, exit_code);
#ifdef KVORUM_MUTANTS
  app.add_option("--mutant", "the mutant (deliberate bug) to enable")
      ->each([](const std::string& word) {
        if (!pick_mutant(word)) {
          throw CLI::ValidationError("--mutant", "there is no mutant called " + word);
        }
      });
  app.add_flag_callback("--mutants", [] {
    for (const auto& [word, corner, text] : mutants()) {
      fmt::print("{:<26} {:<19} {}\n", word, corner, text);
    }
    throw CLI::Success();
  });
#endif
  if (argc == 1) {
    fmt::print("{}", app.help());
    return kBadInput;  // for a script whose subcommand is an empty variable
  }
  app.parse_complete_callback([&app] {  // it precedes the subcommand's callback
    if (const auto kept = check_keeps_inputs(app); !kept) {
      throw CLI::ValidationError(kept.error().detail);
    }
  });
  try {
    app.parse(argc, argv);
  } catch (const CLI::CallForHelp& call) {
    return is_host_flag({argv + 1, argv + argc})
               ? report_usage_error(
                     app, CLI::ValidationError(
                              "this subcommand takes no host, and -h is short for --help"))
               : app.exit(call);
  } catch (const CLI::ParseError& error) {
    return error.get_exit_code() == 0 ? app.exit(error) : report_usage_error(app, error);
  }
  return exit_code;
}

}  // namespace kvorum::app
