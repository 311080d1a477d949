// CONFIG SET of the time and memory limits of scripts and commands, and of the batches of stream
// trimming. It changes the node's options. The value `default` returns each node to the limit that
// it started with.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "node/cluster/settings.h"
#include "node/cluster/version_gate.h"
#include "node/options.h"

namespace kvorum::node {

class LimitSettings {
 public:
  LimitSettings(Options& options, ClusterSettings& settings, const VersionGate& version);
  LimitSettings(const LimitSettings&) = delete;
  LimitSettings& operator=(const LimitSettings&) = delete;

 private:
  // Milliseconds, bytes or entries.
  struct Limit {
    ByteView name;
    std::function<Result<std::uint64_t>(ByteView)> parse;
    std::function<void(std::optional<std::uint64_t>)> set;  // nothing: as at the start
    std::function<std::uint64_t()> get;
  };

  void define_time_limits();
  void define_memory_limits();
  void define_trim_batch();
  void define(const Limit& limit);

  Options& options_;
  ClusterSettings& settings_;
  const VersionGate& version_;
};

}  // namespace kvorum::node
