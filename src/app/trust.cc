#include "app/trust.h"

#include "app/config.h"
#include "client/login.h"

namespace kvorum::app {

Result<void> trust_cluster(const std::string& config_path) {
  const auto config = load_config(config_path.empty() ? "./kvorum-data/cluster.toml" : config_path);
  if (config && !config->tls.empty()) {
    client::believe(config->tls);
  }
  return config || config_path.empty() ? Result<void>()
                                       : fail(ErrorCode::kConfig, "{}", config.error().detail);
}

}  // namespace kvorum::app
