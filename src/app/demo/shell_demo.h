// Runs the steps of a demonstration in shells, as a person would type them.
#pragma once

#include "app/common/stage/process_stage.h"
#include "app/demo/demos.h"

namespace kvorum::app {

// Fails at the first step whose outcome does not occur. Returns false if anti-entropy may have
// prevented that outcome, so that another attempt is worthwhile.
Result<bool> run_shell_steps(const Demo& demo, ProcessStage& stage);

}  // namespace kvorum::app
