// The only place where a node looks into a value. If Celery's producers and workers share a user
// and an address, nothing else distinguishes a retry, which exists nowhere else, from a new job. A
// match can only admit a write, so a mistake gives no wrong result.
#pragma once

#include "base/bytes.h"

namespace kvorum::node {

inline bool is_celery_retry(ByteView message) {
  const auto has_field = [message](ByteView name, ByteView value = {}) {
    return message.contains('"' + Bytes(name) + '"' + ": " + Bytes(value));
  };
  return message.starts_with('{') && has_field("retries") && !has_field("retries", "0") &&
         has_field("delivery_tag") && has_field("root_id");
}

}  // namespace kvorum::node
