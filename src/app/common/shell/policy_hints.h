// What the shell adds to the replies of KV.POLICY about prefixes that end with a *.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "app/common/shell/cli_sender.h"

namespace kvorum::app {

// Lines for standard error; none for other commands. After a SET, it asks the node what was stored.
std::vector<std::string> policy_hints(std::span<const ByteView> args, const wire::Reply& reply,
                                      CliSender& sender);

}  // namespace kvorum::app
