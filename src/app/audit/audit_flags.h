// The command line of `kvorum audit`.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "app/common/address_flags.h"
#include "base/time.h"

namespace kvorum::app {

struct AuditOptions {
  Duration duration = 60s;
  std::string prefix;
  std::optional<std::uint64_t> sample;  // one of so many keys; empty: it follows the traffic
};

struct AuditFlags {
  ClusterAddress address;
  AuditOptions options;
  std::string out;
  bool json = false;
};

// Returns the exit code.
int run_audit(AuditFlags& flags);

}  // namespace kvorum::app
