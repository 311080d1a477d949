// What the shell adds to the reply of KV.POLICY LIST about prefixes that end with a *.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "client/client.h"

namespace kvorum::app {

// Lines for standard error; none for other commands.
std::vector<std::string> policy_hints(std::span<const ByteView> args, const wire::Reply& reply);

}  // namespace kvorum::app
