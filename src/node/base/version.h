// What the nodes of a cluster may log, send and store is numbered: the cluster's version is the
// newest one that all of them can read (docs/internals/cluster.md, Versions). Ask
// VersionGate::allows() before writing what an older one cannot read.
#pragma once

#include <cstdint>

#include "base/error.h"
#include "model/command.h"
#include "store/store.h"

namespace kvorum::node {

using kvorum::kNewestVersion;
using kvorum::kOldestVersion;

// The cluster version that introduced a feature. Define one constant of this type for each. Raising
// kOldestVersion to its number makes it a compile error, because every cluster then has the
// feature.
class FeatureVersion {
 public:
  consteval explicit FeatureVersion(std::uint32_t number) : number_(number) {
    if (number <= kOldestVersion) {
      delete_this_constant_and_its_gates();
    }
  }
  constexpr std::uint32_t number() const { return number_; }

 private:
  static void delete_this_constant_and_its_gates() {}  // not constexpr

  std::uint32_t number_;
};

// What this disk knows of its cluster's version; 0: nothing. kFormat: newer than this program.
Result<std::uint32_t> read_version(const store::Store& store);
store::Operation put_version(std::uint32_t version);

}  // namespace kvorum::node
