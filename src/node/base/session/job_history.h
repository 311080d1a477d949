// What a connection has done with job queues. node/features/admission/workers.h maintains it.
#pragma once

#include <memory>

#include "base/time.h"
#include "kv/base/job_shape.h"

namespace kvorum::node {

struct PutBackCredit;

struct JobHistory {
  std::shared_ptr<PutBackCredit> credit;  // null until it has tried to take a job
  Instant noted_at;                       // when its user and address were last looked up
  bool has_popped = false;
  // A lane has only these two.
  kv::Writer writer = kv::Writer::kOther;  // of the call that its host is admitting
  kv::Taken taken;                         // by its first request
};

}  // namespace kvorum::node
