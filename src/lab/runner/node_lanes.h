// The node lanes of the timeline: what each node held and when it led, from the nodes' events.
#pragma once

#include <vector>

#include "lab/runner/run_record.h"
#include "trace/event.h"

namespace kvorum::lab {

// Sets the trace, holdings and leadings of a finished run.
void add_trace(std::vector<trace::Event> events, RunRecord& record);

}  // namespace kvorum::lab
