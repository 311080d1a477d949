// The JSON form of a node's status.
#pragma once

#include <string>

#include "model/status/info.h"
#include "model/status/node_status.h"

namespace kvorum::front {

// The body of /v1/status.
std::string status_json(const status::NodeStatus& node);
// An array with an object for each record of that kind. Its members are sorted by name.
std::string records_json(const status::Info& info, ByteView kind);
// The fields of one section, as an object.
std::string section_json(const status::Info& info, ByteView title);

}  // namespace kvorum::front
