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
#include <optional>
#include <string>
#include <vector>

#include "app/cli/cli_shell.h"
#include "app/cli/random_requests.h"
#include "app/common/address_flags.h"
#include "app/common/admin/admin.h"
#include "app/common/config/config.h"
#include "app/common/config/trust.h"
#include "app/common/local_cluster/cluster_links.h"
#include "app/common/shell/cli_session.h"
#include "app/common/verbs.h"
#include "base/parse.h"

namespace kvorum::app {
namespace {

struct CliFlags {
  ClusterAddress address;
  std::optional<std::uint32_t> server;  // the id of a course server
  std::string database;
  std::string level;
  std::string record;
  std::string file;
  std::string rules;
  bool json = false;
  bool table = false;
  bool random = false;
};

std::string number_of(const std::string& host) { return host == "localhost" ? "127.0.0.1" : host; }

// The node at this position, and then the others, from the next higher id on.
void choose_endpoints(ClusterConfig config, std::ptrdiff_t first, CliOptions& options) {
  options.wait_longer_than(config.request_timeout_ms * 1ms);
  std::ranges::rotate(config.nodes, config.nodes.begin() + first);
  options.endpoints.clear();
  for (const auto& node : config.nodes) {
    options.node_ids.push_back(node.id.value());
    options.endpoints.push_back({node.host, node.resp_port});
  }
}

// `kvorum cli 2`: the server that `kvorum server 2` has started in this directory.
Result<void> find_course_server(std::uint32_t id, CliOptions& options) {
  const auto path = find_server_file();
  const auto links = path.empty() ? ClusterLinks::default_servers(std::min(id, kMaxNodes))
                                  : ClusterLinks::read(path, std::nullopt);
  return links.and_then([](const ClusterLinks& servers) { return servers.new_config({}); })
      .and_then([&](const ClusterConfig& config) -> Result<void> {
        std::error_code unreadable;
        const bool counts_from_zero =
            links->is_matrix() &&
            (id == 0 || std::filesystem::exists(course_server_directory(0), unreadable));
        const std::uint32_t first_id = counts_from_zero ? 0 : 1;
        if (id < first_id || id - first_id >= links->servers()) {
          return fail(ErrorCode::kConfig, "there is no server {}: {} {} to {}", id,
                      path.empty() ? "without a file, ids are" : path + " has the servers",
                      first_id, path.empty() ? kMaxNodes : links->servers() + first_id - 1);
        }
        choose_endpoints(config, id - first_id, options);
        return trust_environment(Environment(process_variables()));
      });
}

// The node asked for, and behind it the others of its cluster, if a cluster.toml names it: from the
// next higher id on, and round.
Result<void> find_nodes(ClusterAddress& address, CliOptions& options) {
  const auto path = address.config_path();
  const auto config = load_config(path.empty() ? "./kvorum-data/cluster.toml" : path);
  const bool names_node = address.has_host || address.has_port || !address.url.empty();
  if (config) {
    trust_nodes(*config);
  } else if (!address.config.empty() || (!address.data.empty() && !names_node)) {
    return std::unexpected(config.error());
  }
  if (auto applied = trust_environment(Environment(process_variables())).and_then([&] {
        return apply_url(address);
      });
      !applied) {
    return applied;
  }
  if (!names_node) {
    select_node(address);
  }
  options.endpoints = {address.endpoint};
  if (!config) {
    return {};
  }
  const auto& nodes = config->nodes;
  const auto asked = std::find_if(nodes.begin(), nodes.end(), [&address](const NodeConfig& node) {
    return node.resp_port == address.endpoint.port &&
           number_of(node.host) == number_of(address.endpoint.host);
  });
  if (asked == nodes.end()) {
    return {};
  }
  choose_endpoints(*config, asked - nodes.begin(), options);
  options.endpoints.front() = address.endpoint;
  return {};
}

int run_file(CliSession& session, const std::string& path) {
  if (std::error_code ignored; std::filesystem::is_directory(path, ignored)) {
    return complain(kBadInput, path + ": it is a directory");
  }
  auto* in = std::fopen(path.c_str(), "r");
  if (in == nullptr) {
    return complain(kBadInput, fmt::format("{}: {}", path, std::strerror(errno)));
  }
  const int exit_code = session.run_script(in, path);
  std::fclose(in);
  return exit_code;
}

int run_commands(CliSession& session, const CliFlags& flags,
                 const std::vector<std::string>& command) {
  if (!command.empty()) {
    const std::vector<ByteView> args(command.begin(), command.end());
    const auto result = session.run_command(args, {});
    return result == LineResult::kDone || result == LineResult::kLeave ? kOk : kFailed;
  }
  if (!flags.file.empty()) {
    return run_file(session, flags.file);
  }
  if (flags.random) {
    return run_random_requests(session);
  }
  if (::isatty(STDIN_FILENO) != 1) {
    return session.run_script(stdin, "standard input");
  }
  run_shell(session);
  return kOk;
}

int run_cli(CliFlags& flags, const std::vector<std::string>& command) {
  CliOptions options;
  if (const auto found = flags.server ? find_course_server(*flags.server, options)
                                      : find_nodes(flags.address, options);
      !found) {
    return complain(kBadInput, found.error().detail);
  }
  if ((flags.random || !flags.file.empty()) && !command.empty()) {
    return complain(kBadInput, fmt::format("{} and a command exclude each other",
                                           flags.random ? "--random" : "--file"));
  }
  use_local_server_password({options.endpoints.front()});
  options.discovers_members = command.empty();
  options.json = flags.json;
  options.rules = flags.rules.empty() ? Rules::kPlain : Rules::k2015;
  options.terminal = ::isatty(STDOUT_FILENO) == 1;
  options.tables = options.terminal || flags.table;
  options.colour = !flags.json && options.terminal && std::getenv("NO_COLOR") == nullptr;
  std::unique_ptr<ShellRecorder> recorder;
  CliSession session(options, stdout, stderr);
  const auto& database = flags.database.empty() ? flags.address.database : flags.database;
  auto preset = database.empty() ? Result<void>() : session.preset("SELECT", database);
  const auto level = level_word(flags.level, options.rules);
  if (!flags.level.empty() && !level) {
    return complain(kBadInput,
                    fmt::format("--level: '{}' is not a consistency level; {}", flags.level,
                                bound_hint(flags.level).value_or(session.level_suggestions())));
  }
  if (!flags.record.empty()) {
    auto opened = open_shell_recorder(flags.record);
    if (!opened) {
      return complain(kBadInput, opened.error().detail);
    }
    recorder = std::move(*opened);
    session.set_recorder(*recorder);
  }
  if (preset && level) {
    preset = session.preset("KV.LEVEL", *level);
  }
  if (!preset) {
    return report(preset.error());
  }
  const int exit_code = run_commands(session, flags, command);
  return exit_code == kOk && recorder && recorder->failed() ? kFailed : exit_code;
}

}  // namespace

void add_cli_verb(CLI::App& app, int& exit_code) {
  const auto flags = std::make_shared<CliFlags>();
  auto* cli = app.add_subcommand(
      "cli", "Run commands: in a shell, from stdin, or the one after the options");
  flags->address.config_selects_node = false;
  flags->address.takes_database = true;
  add_address_flags(cli, flags->address);
  cli->get_option("--config")
      ->description("A cluster.toml with the TLS certificates, and the nodes to fail over to");
  cli->add_option("ID", flags->server,
                  "Connect to the server that `kvorum server ID` has started in this directory")
      ->check([](const std::string& word) {
        return parse_number<std::uint32_t>(word) ? "" : "must be a number";
      })
      ->excludes("--host", "--port", "--url", "--data", "--config");
  cli->validate_positionals();  // any other argument begins the command
  cli->add_option("-n,--keyspace", flags->database, "Database number or keyspace name (SELECT)");
  cli->add_option("--level", flags->level, "Consistency level of all requests (KV.LEVEL)");
  cli->add_flag("--json", flags->json, "Print every reply as one JSON value");
  cli->add_flag("--table", flags->table,
                "Print `search`, `dump` and maps as tables, as on a terminal, also into a pipe")
      ->excludes("--json");
  cli->add_option("--file", flags->file, "Run the commands in this file, one per line, and exit");
  cli->add_flag("--random", flags->random,
                "Send ten random reads and writes of the keys a to d, about a second apart")
      ->excludes("--file", "--json");
  cli->add_option("--record", flags->record,
                  "Append the operations on strings to this history for `kvorum check`: CSV if the "
                  "name ends in .csv or .txt, otherwise JSON Lines");
  cli->add_option("--rules", flags->rules,
                  "2015: level 1 is linearizable, 2 sequential, 3 w=1,r=1 and 4 w=2,r=2, and "
                  "`Send Hello B` sends to node 2")
      ->check(CLI::IsMember({"2015"}));
  cli->footer(
      "The first argument that is neither an option nor ID begins the command. A shell or script "
      "fails over to the members that its node lists. If that node is down from the start, the "
      "client tries those in --data, which is ./kvorum-data by default.");
  cli->prefix_command();
  cli->callback([flags, cli, &exit_code] {
    // The parser leaves unknown options in front of the command.
    const auto command = cli->remaining();
    if (!command.empty() &&
        (command[0].starts_with('-') || command[0].find("://") != std::string::npos)) {
      throw CLI::ExtrasError(command);
    }
    exit_code = run_cli(*flags, command);
  });
}

}  // namespace kvorum::app
