#include "app/kept_inputs.h"

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>

#include "base/bytes.h"

namespace kvorum::app {
namespace {

// As CLI11 names them. The options whose values are directories check their contents themselves.
constexpr std::array<ByteView, 5> kOutputOptions = {"FILE", "--out", "--html", "--json",
                                                    "--record"};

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
  for (auto* const* variable = environ; *variable != nullptr; ++variable) {
    if (const ByteView text = *variable; text.starts_with("KVORUM_")) {
      inputs.emplace_back(text.substr(text.find('=') + 1));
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
