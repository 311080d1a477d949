// The cluster's health as text for a terminal.
#pragma once

#include <string>

#include "health/health.h"

namespace kvorum::app {

// The output of `kvorum status`. Unless `all_keyspaces`, it lists those that matter most.
std::string health_screen(const status::Health& health, bool all_keyspaces);
// Begins with an empty line. It is empty if no node is catching up.
std::string catch_up_table(const status::Health& health);
// The summary, the critical problems and any splits, to follow the table of another command.
std::string health_verdict(const status::Health& health);

}  // namespace kvorum::app
