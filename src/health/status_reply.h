// The reply of INFO, KV.STATUS or KV.READY.
#pragma once

#include <variant>

#include "health/info.h"
#include "health/node_status.h"
#include "model/reply.h"

namespace kvorum {

struct StatusReply {
  std::variant<status::NodeStatus, status::Info, status::Readiness> content;
};

// Writes its text, unless the writer takes it as it is.
void write_report(ReplyWriter& writer, StatusReply reply);

}  // namespace kvorum
