// The settings that only a bootstrap reads. A node whose configuration changes one of them stops,
// unless the cluster already has the new value.
#pragma once

#include "base/error.h"
#include "node/base/cluster/metadata.h"
#include "node/base/cluster/metadata_group.h"
#include "node/base/runtime.h"
#include "store/store.h"

namespace kvorum::node {

class BootstrapSettings {
 public:
  BootstrapSettings(Runtime& runtime, const Metadata& metadata, MetadataGroup& meta)
      : runtime_(runtime), metadata_(metadata), meta_(meta) {}
  // Call once the metadata is read. Fails for a change that no command could have made.
  Result<void> open(const store::Store& store);

  // Compares the other changes, once group 0 has caught up.
  void synchronize() {
    if (!knows_value_limit_) {
      learn_value_limit();
    }
    if (!changed_.empty()) {
      compare();
    }
  }
  void persist(store::Batch& batch);

 private:
  void compare();
  Result<void> check_value_limit() const;
  void learn_value_limit();
  // Accepts the changes that the cluster has.
  Result<void> check(bool has_caught_up);

  Runtime& runtime_;
  const Metadata& metadata_;
  MetadataGroup& meta_;
  SettingValues accepted_;  // by this data directory
  SettingValues changed_;   // since, and not compared yet
  bool is_due_ = false;     // `accepted_` is not on disk
  bool knows_value_limit_ = false;
};

}  // namespace kvorum::node
