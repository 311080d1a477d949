// The command line of `kvorum cli`.
#include <fmt/format.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "app/address_flags.h"
#include "app/cli/cli_session.h"
#include "app/cli/cli_shell.h"
#include "app/config.h"
#include "app/files.h"
#include "app/trust.h"
#include "app/verbs.h"

namespace kvorum::app {
namespace {

struct CliFlags {
  client::Endpoint endpoint;
  std::string data = "./kvorum-data";
  std::string config;
  std::string file;
  std::string rules;
  bool json = false;
};

std::string number_of(const std::string& host) { return host == "localhost" ? "127.0.0.1" : host; }

// The node asked for, and behind it the others of its cluster, if a cluster.toml names it: from the
// next higher id on, and round.
Result<void> find_nodes(const CliFlags& flags, CliOptions& options) {
  options.endpoints = {flags.endpoint};
  const Environment environment(process_variables());
  const auto config =
      load_config(flags.config.empty() ? flags.data + "/cluster.toml" : flags.config);
  if (!config) {
    return flags.config.empty() ? trust_environment(environment) : tl::unexpected(config.error());
  }
  trust_nodes(*config);
  if (auto trusted = trust_environment(environment); !trusted) {
    return trusted;
  }
  auto nodes = config->nodes;
  const auto asked = std::find_if(nodes.begin(), nodes.end(), [&flags](const NodeConfig& node) {
    return node.resp_port == flags.endpoint.port &&
           number_of(node.host) == number_of(flags.endpoint.host);
  });
  if (asked == nodes.end()) {
    return {};
  }
  std::rotate(nodes.begin(), asked, nodes.end());
  for (const auto& node : nodes) {
    options.node_ids.push_back(node.id.value());
    if (options.node_ids.size() > 1) {
      options.endpoints.push_back({node.host, node.resp_port});
    }
  }
  return {};
}

// A file is read as a whole, in whatever encoding; of a pipe each line is run as it comes.
int run_file(CliSession& session, const std::string& path) {
  std::error_code ignored;
  const bool pipe = std::filesystem::is_fifo(path, ignored);
  auto text = pipe ? Result<std::string>() : read_file(path);
  if (!text) {
    return complain(kBadInput, text.error().detail);
  }
  auto* in = pipe ? std::fopen(path.c_str(), "r") : ::fmemopen(text->data(), text->size(), "r");
  if (in == nullptr) {
    return complain(kBadInput, fmt::format("{}: {}", path, std::strerror(errno)));
  }
  const int exit_code = session.run_script(in);
  std::fclose(in);
  return exit_code;
}

int run_cli(const CliFlags& flags, const std::vector<std::string>& command) {
  CliOptions options;
  if (const auto found = find_nodes(flags, options); !found) {
    return complain(kBadInput, found.error().detail);
  }
  if (!flags.file.empty() && !command.empty()) {
    return complain(kBadInput, "--file and a command exclude each other");
  }
  options.json = flags.json;
  options.rules = flags.rules.empty() ? Rules::kPlain : Rules::k2015;
  options.terminal = ::isatty(STDOUT_FILENO) == 1;
  options.colour = !flags.json && options.terminal && std::getenv("NO_COLOR") == nullptr;
  CliSession session(options, stdout, stderr);
  if (!command.empty()) {
    const std::vector<ByteView> args(command.begin(), command.end());
    const auto result = session.run_command(args, {});
    return result == LineResult::kDone || result == LineResult::kLeave ? kOk : kFailed;
  }
  if (!flags.file.empty()) {
    return run_file(session, flags.file);
  }
  return ::isatty(STDIN_FILENO) == 1 ? run_shell(session) : session.run_script(stdin);
}

}  // namespace

void add_cli_verb(CLI::App& app, int& exit_code) {
  const auto flags = std::make_shared<CliFlags>();
  auto* cli = app.add_subcommand(
      "cli", "Run commands: in a shell, from stdin, or the one after the options");
  add_address_flags(cli, flags->endpoint);
  cli->add_flag("--json", flags->json, "Print every reply as one JSON value");
  cli->add_option("--file", flags->file, "Run the commands in this file, one per line, and exit");
  cli->add_option("--rules", flags->rules,
                  "2015: level 1 is linearizable, 2 sequential, 3 w=1,r=1 and 4 w=2,r=2")
      ->check(CLI::IsMember({"2015"}));
  auto* data = cli->add_option("--data", flags->data,
                               "Directory of a local cluster; if the node is one of its nodes, the "
                               "client fails over to the others")
                   ->capture_default_str();
  cli->add_option("--config", flags->config, "Read the other nodes from this cluster.toml instead")
      ->excludes(data);
  cli->prefix_command();
  cli->callback([flags, cli, &exit_code] { exit_code = run_cli(*flags, cli->remaining()); });
}

}  // namespace kvorum::app
