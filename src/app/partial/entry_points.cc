// What the partial program links in place of the subcommands that it lacks. Their flags are parsed
// as usual, so help, completion and usage errors need no build.
#include "app/audit/audit_flags.h"
#include "app/bench/bench_flags.h"
#include "app/check/check_flags.h"
#include "app/common/local_cluster/cluster_links.h"
#include "app/common/shell/shell_recorder.h"
#include "app/demo/demos.h"
#include "app/import/import_flags.h"
#include "app/partial/complete_program.h"
#include "app/run/run_flags.h"
#include "app/sim/sim_flags.h"

namespace kvorum::app {

int run_audit(AuditFlags& /*flags*/) { restart_as_complete_program("kvorum audit"); }

int run_bench(const BenchFlags& /*flags*/) { restart_as_complete_program("kvorum bench"); }

int check_files(const CheckFlags& /*flags*/) { restart_as_complete_program("kvorum check"); }

int run_demo(const Demo& /*demo*/) { restart_as_complete_program("kvorum demo"); }

int run_import(ImportFlags& /*flags*/) { restart_as_complete_program("kvorum import"); }

int run_scenario_file(const RunFlags& /*flags*/) { restart_as_complete_program("kvorum run"); }

int run_sim(SimFlags& /*flags*/) { restart_as_complete_program("kvorum sim"); }

Result<std::unique_ptr<ShellRecorder>> open_shell_recorder(const std::string& /*path*/) {
  restart_as_complete_program("kvorum cli --record");
}

Result<ClusterLinks> ClusterLinks::read(const std::string& /*path*/,
                                        std::optional<Duration> /*unit*/) {
  restart_as_complete_program("--links");
}

}  // namespace kvorum::app
