// The script flag no-cluster, which concerns the client's port and not the run.
#pragma once

#include "base/bytes.h"

namespace kvorum::script {

// Whether the script's first line has the flag.
bool declares_no_cluster(ByteView text);

}  // namespace kvorum::script
