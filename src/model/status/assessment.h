// Decides whether the cluster is healthy. The result only informs: no guarantee depends on it.
#pragma once

#include "model/status/health.h"
#include "model/status/health_facts.h"

namespace kvorum::status {

Health assess(const HealthFacts& facts);

}  // namespace kvorum::status
