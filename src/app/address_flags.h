// Flags that take hosts: those of a server, and those of the subcommands that connect to one.
#pragma once

#include <initializer_list>
#include <string>

#include "client/connection.h"

namespace CLI {
class App;
}

namespace kvorum::app {

// Adds -h and -p, and leaves only --help for the help.
void add_address_flags(CLI::App* verb, client::Endpoint& endpoint);
// Lets these options take "[::1]" for "::1", and refuse a port.
void accept_bracketed_hosts(CLI::App* verb, std::initializer_list<const char*> options);
// Adds --config.
void add_config_flag(CLI::App* verb, std::string& config_path);

// Without -h, selects a node of the configuration that accepts connections, and prefers those on
// this machine. -p limits the choice to nodes with that port.
void select_node(const CLI::App& verb, const std::string& config_path, client::Endpoint& endpoint);

}  // namespace kvorum::app
