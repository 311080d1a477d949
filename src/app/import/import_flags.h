// The command line of `kvorum import`.
#pragma once

#include <string>
#include <vector>

#include "app/common/address_flags.h"
#include "importer/job_options.h"

namespace kvorum::app {

struct ImportFlags {
  importer::JobOptions job;
  std::vector<std::string> sources;
  std::vector<std::string> mappings;
  ClusterAddress address;
  client::Trust source_tls{"", "", "--source-cacert", "--source-cert"};
};

// Returns the exit code.
int run_import(ImportFlags& flags);

}  // namespace kvorum::app
