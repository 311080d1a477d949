// Finds the replayed commands whose result in kvorum can differ from that in the source.
#pragma once

#include "importer/target/target.h"

namespace kvorum::app::importer {

// The result depends on the order of equal elements, on rounding or on the source's encoding.
bool may_have_other_result(Arguments command);

// EVAL or EVALSHA. Redis 7 and later replicate the effects of a script instead.
bool is_script(Arguments command);
// False only if neither the code nor the arguments name anything that depends on the time, on
// random numbers or on the order of a hash table. The code of EVALSHA is unknown.
bool may_be_nondeterministic(Arguments script);

}  // namespace kvorum::app::importer
