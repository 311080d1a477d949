// Environment variables for the flags of `kvorum server`.
#pragma once

#include "app/common/config/environment.h"

namespace CLI {
class App;
}

namespace kvorum::app {

// Makes each visible flag of `command` that the command line omits take its variable's value, and
// warns of variables that are neither a flag nor a setting. It ignores flags that are added later.
// Parsing removes from `environment` what the command line overrides, so it must outlive `command`.
void add_flag_variables(CLI::App* command, Environment& environment);

}  // namespace kvorum::app
