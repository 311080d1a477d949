// The flags that describe a new cluster, for `kvorum cluster start` and `kvorum server`.
#pragma once

#include <optional>
#include <string>

#include "app/common/config/environment.h"
#include "base/time.h"
#include "model/main_words.h"

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace kvorum::app {

// Adds --level, -N, -W, -R and the other settings of the keyspace `main`. `main` must outlive
// `command`.
void add_main_flags(CLI::App* command, MainWords& main);
// Lets those that were given override their variables, and so the keys of cluster.toml.
void override_main_settings(const MainWords& main, Environment& environment);

// Adds --links, which it returns, and --unit. `path` and `unit` must outlive `command`.
CLI::Option* add_links_flags(CLI::App* command, std::string& path, std::optional<Duration>& unit);

}  // namespace kvorum::app
