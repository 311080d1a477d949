// The JSON form of the cluster's health, for the HTTP API and for the --json flags of the tools.
#pragma once

#include <nlohmann/json.hpp>
#include <string>

#include "health/health.h"

namespace kvorum::front {

nlohmann::ordered_json health_json(const status::Health& health);
nlohmann::ordered_json events_json(const status::RecentEvents& recent);
// Ends with a newline. Bytes that are not UTF-8 are replaced.
std::string json_line(const nlohmann::ordered_json& document);

}  // namespace kvorum::front
