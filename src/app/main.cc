// kvorum: one program, several verbs.
#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "app/large_blocks.h"
#include "app/verbs.h"
#include "app/version.h"
#include "base/mutant.h"

namespace kvorum::app {
namespace {

// One line that says what is wrong with the command line, and where to read on.
std::string failure_message(const CLI::App* app, const CLI::Error& error) {
  std::string verb = "kvorum";
  const auto* chosen = app;
  for (; !chosen->get_subcommands().empty(); chosen = chosen->get_subcommands().front()) {
    verb += ' ' + chosen->get_subcommands().front()->get_name();
  }
  std::string line = error.what();
  const auto rest = app->remaining(true);
  const bool verb_missing = line == "A subcommand is required";
  if (verb_missing) {
    line = rest.empty() ? "a subcommand is missing" : "unknown subcommand '" + rest.front() + "'";
  }
  std::replace(line.begin(), line.end(), '\n', ' ');
  return "kvorum: " + printable(line) + " (try `" + verb + " --help`)\n";
}

// `kvorum help cluster start` prints what `kvorum cluster start --help` does.
void add_help_verb(CLI::App& app, int& exit_code) {
  const auto words = std::make_shared<std::vector<std::string>>();
  auto* help = app.add_subcommand("help", "Show the usage of a subcommand");
  help->add_option("verb", *words, "The subcommand, such as: cluster start");
  help->callback([&app, words, &exit_code] {
    const auto* verb = &app;
    std::string name = "kvorum";
    for (const auto& word : *words) {
      const auto verbs =
          verb->get_subcommands([&](const CLI::App* one) { return one->check_name(word); });
      if (verbs.empty()) {
        exit_code = complain(kBadInput, fmt::format("{} has no subcommand '{}'", name, word));
        return;
      }
      verb = verbs.front();
      name += ' ' + word;
    }
    // Not its help(), which prints that of the verb which was parsed: this one.
    fmt::print("{}", verb->get_formatter()->make_help(verb, name, CLI::AppFormatMode::Normal));
  });
}

int run(int argc, char** argv) {
  CLI::App app("kvorum: a replicated key-value store that speaks the Redis protocol", "kvorum");
  app.set_version_flag("--version", std::string("kvorum ") + kVersion);
  app.require_subcommand(1);
  app.failure_message(failure_message);
  int exit_code = kOk;
  add_init_verb(app, exit_code);
  add_server_verb(app, exit_code);
  add_cluster_verb(app, exit_code);
  add_members_verb(app, exit_code);
  add_ready_verb(app, exit_code);
  add_recover_verb(app, exit_code);
  add_cli_verb(app, exit_code);
  add_advise_verb(app, exit_code);
  add_backup_verb(app, exit_code);
  add_restore_verb(app, exit_code);
  add_import_verb(app, exit_code);
  add_export_verb(app, exit_code);
  add_run_verb(app, exit_code);
  add_check_verb(app, exit_code);
  add_sim_verb(app, exit_code);
  add_bench_verb(app, exit_code);
  add_help_verb(app, exit_code);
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
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    return app.exit(error) == 0 ? kOk : kBadInput;
  }
  return exit_code;
}

}  // namespace
}  // namespace kvorum::app

// jemalloc looks for it. A thread that only waits has an arena whose freed memory nobody would give
// back: jemalloc's own thread does, after 5 s, in which what is used again costs no page fault.
// Huge pages (thp:always) would take 15 to 20 % more memory, for a tenth of a pipelined SET's time.
extern "C" const char* malloc_conf;
const char* malloc_conf =
    "background_thread:true,max_background_threads:1,dirty_decay_ms:5000,"
    "oversize_threshold:1048576";  // above, blocks are large (app/large_blocks.h)

int main(int argc, char** argv) {
  kvorum::app::prepare_large_blocks();
  return kvorum::app::run(argc, argv);
}
