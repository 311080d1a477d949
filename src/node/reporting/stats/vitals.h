// Measures what this node adds to its summary for the health reports of the others.
#pragma once

#include <optional>
#include <string>

#include "health/health_facts.h"
#include "node/base/cluster/module.h"
#include "node/base/session/sessions.h"
#include "node/features/admission/workers.h"
#include "node/reporting/stats/catch_up_meter.h"
#include "node/reporting/stats/readiness.h"
#include "node/reporting/stats/slow_log.h"

namespace kvorum::node {

// The status's note about a file of the node's WriteArchive.
std::string saved_file_note(NodeId node, ByteView file);

class VitalsSampler {
 public:
  struct Deps {
    const Runtime& runtime;
    Sessions& sessions;
    const ClusterModule& cluster;
    const Readiness& readiness;
    const SlowLog& slow_log;
    CatchUpMeter& catch_ups;
    const Workers& workers;
  };

  explicit VitalsSampler(const Deps& deps) : deps_(deps) {}

  // Only the redundancy and the lists, unless the node runs in a process of its own.
  std::string encode();
  void begin_shutdown() { is_stopping_ = true; }

 private:
  void sample();
  void add_peers();
  void add_lists();

  Deps deps_;
  status::NodeVitals vitals_;
  Instant sampled_at_ = deps_.runtime.started();
  std::optional<std::uint64_t> cpu_usec_;
  std::uint64_t errors_ = 0;
  std::int64_t next_slow_id_ = 0;
  bool is_stopping_ = false;
};

}  // namespace kvorum::node
