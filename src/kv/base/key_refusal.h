// Tells a script that its partition has no memory for more keys.
#pragma once

#include "base/error.h"

namespace kvorum::kv {

struct KeyRefusal {
  Error error;
  // A script that also removes or moves data may add keys: a queue's worker needs a lock for the
  // job that it takes.
  bool spares_consumers = false;
};

}  // namespace kvorum::kv
