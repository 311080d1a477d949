// Records N, R and W in the history of a run, for the checker's quorum model.
#pragma once

#include "lab/runner/run_record.h"

namespace kvorum::lab {

// Needs the record's scenario and faults.
void record_quorums(RunRecord& record);

}  // namespace kvorum::lab
