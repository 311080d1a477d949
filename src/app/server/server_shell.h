// The shell in a course server's own terminal. It is an ordinary client, on a thread of its own.
#pragma once

#include <string_view>

#include "base/time.h"
#include "client/connection.h"

namespace kvorum::app {

class ServerShell {
 public:
  static constexpr std::string_view kClientName = "server-terminal";

  // Whether the process may prompt. A background job that reads its terminal would be stopped.
  static bool has_terminal();

  // `exit` stops the process, as SIGTERM does. The end of the input only ends the shell.
  ServerShell(const client::Endpoint& server, Duration request_timeout);
  // Restores the terminal's modes. The thread may wait for a key until the process exits.
  ~ServerShell();
  ServerShell(const ServerShell&) = delete;
  ServerShell& operator=(const ServerShell&) = delete;
};

}  // namespace kvorum::app
