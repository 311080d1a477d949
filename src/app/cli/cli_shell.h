// The interactive shell: line editing, history, completion.
#pragma once

#include "app/common/shell/cli_session.h"

namespace kvorum::app {

int run_shell(CliSession& session);

}  // namespace kvorum::app
