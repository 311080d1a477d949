#include "app/common/kept_inputs.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <cstdlib>

#include "base/bytes.h"

namespace kvorum::app {
namespace {

// As CLI11 names them. The options whose values are directories check their contents themselves.
constexpr std::array<ByteView, 5> kOutputOptions = {"FILE", "--out", "--html", "--json",
                                                    "--record"};

constexpr std::array kInputVariables = {"KVORUM_PASSWORD_FILE", "KVORUM_REQUIREPASS_FILE",
                                        "KVORUM_CACERT",        "KVORUM_CERT",
                                        "KVORUM_KEY",           "KVORUM_CONFIG",
                                        "KVORUM_TLS",           "KVORUM_TLS_CERTIFICATE",
                                        "KVORUM_TLS_KEY",       "KVORUM_TLS_CA"};

void collect_files(const CLI::App& command, std::vector<std::string>& inputs,
                   std::vector<std::string>& outputs) {
  for (const auto* option : command.get_options()) {
    const auto name = option->get_name();
    const bool is_output = std::ranges::count(kOutputOptions, ByteView(name)) > 0;
    for (const auto& value : option->results()) {
      (is_output ? outputs : inputs).push_back(name == "--data" ? value + "/cluster.toml" : value);
    }
  }
  for (const auto* subcommand : command.get_subcommands()) {
    collect_files(*subcommand, inputs, outputs);
  }
}

}  // namespace

Result<void> check_keeps_inputs(const std::filesystem::path& output,
                                const std::vector<std::string>& inputs) {
  namespace fs = std::filesystem;
  std::error_code ignored;
  for (const auto& input : inputs) {
    if (!fs::is_regular_file(input, ignored)) {
      continue;
    }
    for (auto path = fs::canonical(input, ignored); path.has_relative_path();
         path = path.parent_path()) {
      if (fs::equivalent(path, output, ignored)) {
        return fail(ErrorCode::kConfig,
                    "writing to {} would destroy the input {}; choose another place for the output",
                    output.string(), input);
      }
    }
  }
  return {};
}

Result<void> check_keeps_inputs(const CLI::App& program) {
  std::vector<std::string> inputs{"/dev/stdin"};
  std::vector<std::string> outputs;
  collect_files(program, inputs, outputs);
  for (const auto* name : kInputVariables) {
    if (const char* const path = std::getenv(name)) {
      inputs.emplace_back(path);
    }
  }
  Result<void> kept;
  for (const auto& output : outputs) {
    if (std::error_code ignored; kept && std::filesystem::is_regular_file(output, ignored)) {
      kept = check_keeps_inputs(output, inputs);
    }
  }
  return kept;
}

}  // namespace kvorum::app
