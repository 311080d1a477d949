// The interactive shell: line editing, history, completion.
#pragma once

#include "app/common/shell/cli_session.h"

namespace kvorum::app {

enum class ShellEnd : unsigned char { kExit, kEndOfInput };

ShellEnd run_shell(CliSession& session);

}  // namespace kvorum::app
