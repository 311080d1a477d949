// No subcommand writes over a file that it reads.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "base/error.h"

namespace CLI {
class App;
}

namespace kvorum::app {

// Fails with kConfig if `output` is one of these files, under any name, or a directory above one.
Result<void> check_keeps_inputs(const std::filesystem::path& output,
                                const std::vector<std::string>& inputs);

// The same for the output files that a parsed command line names. Its inputs are the files in all
// other arguments and in KVORUM_ variables, the cluster.toml of --data, and standard input.
Result<void> check_keeps_inputs(const CLI::App& program);

}  // namespace kvorum::app
