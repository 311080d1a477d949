// Decides whether the cluster is healthy. The result only informs: no guarantee depends on it.
#pragma once

#include "health/health.h"
#include "health/health_facts.h"

namespace kvorum::status {

Health assess(const HealthFacts& facts);

}  // namespace kvorum::status
