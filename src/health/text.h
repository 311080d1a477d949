// The text form of a status, which Redis clients and other nodes receive. decode.h reads it.
#pragma once

#include <span>
#include <string>

#include "health/info.h"
#include "health/node_status.h"

namespace kvorum::status {

std::string to_text(const Value& value);
std::string to_text(const NodeStatus& status);
std::string to_text(const Readiness& readiness);
std::string to_text(const Info& info);
std::string to_text(std::span<const Record> records);
// Part of the peer protocol: the end of the node's record, then its links and fault rules.
std::string to_text(const NodeSummary& summary);

}  // namespace kvorum::status
