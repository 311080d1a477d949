// The only place where a node looks into a value. If Celery's producers and workers share a user
// and an address, nothing else distinguishes a retry, which exists nowhere else, from a new job. A
// match can only admit a write, so a mistake gives no wrong result.
#pragma once

#include "base/bytes.h"

namespace kvorum::node {

inline bool is_celery_retry(ByteView message) {
  return message.starts_with('{') && message.contains(R"("retries": )") &&
         !message.contains(R"("retries": 0)") && message.contains(R"("delivery_tag":)") &&
         message.contains(R"("root_id":)");
}

}  // namespace kvorum::node
