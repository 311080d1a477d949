// What ReplyWriter::report() takes.
#pragma once

#include <variant>

#include "model/status/info.h"
#include "model/status/node_status.h"

namespace kvorum {

struct StatusReply {
  std::variant<status::NodeStatus, status::Info, status::Readiness> content;
};

}  // namespace kvorum
