// The JSON form of a node's status.
#pragma once

#include <string>

#include "health/info.h"
#include "health/node_status.h"
#include "text/json_writer.h"

namespace kvorum::front {

// The body of /v1/status.
std::string status_json(const status::NodeStatus& node);
// An array with an object for each record of that kind. Its members are sorted by name.
void write_records(const status::Info& info, ByteView kind, JsonWriter& json);
// The fields of one section, as an object.
void write_section(const status::Info& info, ByteView title, JsonWriter& json);

}  // namespace kvorum::front
