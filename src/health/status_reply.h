// What ReplyWriter::report() takes.
#pragma once

#include <variant>

#include "health/info.h"
#include "health/node_status.h"

namespace kvorum {

struct StatusReply {
  std::variant<status::NodeStatus, status::Info, status::Readiness> content;
};

}  // namespace kvorum
