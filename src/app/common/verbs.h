// The program's verbs: each adds its options to the command line and, when chosen, runs and leaves
// its exit code.
#pragma once

#include <cstdio>
#include <string>

#include "base/shown_text.h"

namespace CLI {
class App;
}

namespace kvorum::app {

inline constexpr int kOk = 0;
inline constexpr int kFailed = 1;
inline constexpr int kBadInput = 2;
inline constexpr int kUndecided = 3;  // a judge ran out of its budget

void add_server_verb(CLI::App& app, int& exit_code);
void add_cluster_verb(CLI::App& app, int& exit_code);
void add_status_verb(CLI::App& app, int& exit_code);
void add_members_verb(CLI::App& app, int& exit_code);
void add_ready_verb(CLI::App& app, int& exit_code);
void add_advise_verb(CLI::App& app, int& exit_code);
void add_audit_verb(CLI::App& app, int& exit_code);
void add_recover_verb(CLI::App& app, int& exit_code);
void add_backup_verb(CLI::App& app, int& exit_code);
void add_restore_verb(CLI::App& app, int& exit_code);
void add_import_verb(CLI::App& app, int& exit_code);
void add_export_verb(CLI::App& app, int& exit_code);
void add_cli_verb(CLI::App& app, int& exit_code);
void add_sim_verb(CLI::App& app, int& exit_code);
void add_check_verb(CLI::App& app, int& exit_code);
void add_bench_verb(CLI::App& app, int& exit_code);
void add_init_verb(CLI::App& app, int& exit_code);
void add_demo_verb(CLI::App& app, int& exit_code);
void add_run_verb(CLI::App& app, int& exit_code);

// One line on stderr. Gives `exit_code` back, so that it can stand in a return.
inline int complain(int exit_code, const std::string& text) {
  std::fprintf(stderr, "kvorum: %s\n", printable(text).c_str());
  return exit_code;
}

}  // namespace kvorum::app
