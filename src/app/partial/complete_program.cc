#include "app/partial/complete_program.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <optional>
#include <string>
#include <vector>

#include "app/common/local_cluster/process.h"
#include "app/common/verbs.h"

namespace kvorum::app {
namespace {

constexpr std::string_view kPathInClone = "/build/release/src/app/kvorum";

// Empty if the program is a copy.
std::optional<std::string> clone_of(const std::string& program) {
  if (!program.ends_with(kPathInClone)) {
    return std::nullopt;
  }
  const auto clone = program.substr(0, program.size() - kPathInClone.size());
  const bool has_script = ::access((clone + "/dev").c_str(), X_OK) == 0;
  return has_script ? std::optional(clone) : std::nullopt;
}

// Standard input and output belong to the subcommand, so the build gets neither.
bool build_in(const std::string& clone) {
  posix_spawn_file_actions_t files;
  ::posix_spawn_file_actions_init(&files);
  ::posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  ::posix_spawn_file_actions_adddup2(&files, STDERR_FILENO, STDOUT_FILENO);
  const std::vector<std::string> command = {clone + "/dev", "build", "program"};
  pid_t pid = 0;
  int status = 0;
  const bool has_ended = ::posix_spawn(&pid, command[0].c_str(), &files, nullptr,
                                       c_strings(command).data(), environ) == 0 &&
                         ::waitpid(pid, &status, 0) == pid;
  ::posix_spawn_file_actions_destroy(&files);
  return has_ended && status == 0;
}

// Returns only after a failure, with its reason.
std::string build_and_restart(const char* feature) {
  const auto program = own_path();
  const auto clone = clone_of(program);
  if (!clone) {
    return "this is a copy of the partial program that `./dev up` builds. Run `./dev build` in the "
           "clone, and copy the program again";
  }
  if (::access((*clone + "/build/release").c_str(), W_OK) != 0) {
    return fmt::format(
        "this user cannot write to {0}/build. Run `{0}/dev build program` as its "
        "owner",
        *clone);
  }
  complain(kOk, fmt::format("`{}` needs the rest of the program, which is built once", feature));
  if (!build_in(*clone)) {
    return fmt::format("`{}/dev build program` failed", *clone);
  }
  ::execv(program.c_str(), c_strings(command_line(::getpid())).data());
  return fmt::format("{}: {}", program, std::strerror(errno));
}

}  // namespace

void restart_as_complete_program(const char* feature) {
  const auto reason = build_and_restart(feature);
  // Not kFailed, which a checker returns for a violation.
  std::exit(complain(kBadInput, fmt::format("`{}` is not built: {}", feature, reason)));
}

}  // namespace kvorum::app
