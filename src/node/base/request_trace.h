// Follows a client's arguments to their reply, for an Observer. Unlike a ReplyProbe, it also sees
// requests that are refused before they are routed.
#pragma once

#include <optional>

#include "base/error.h"

namespace kvorum::node {

struct Pending;
struct Session;

class RequestTrace {
 public:
  virtual ~RequestTrace() = default;
  virtual void on_replied(const Session&, const Pending&, std::optional<ErrorCode> error) = 0;
};

}  // namespace kvorum::node
