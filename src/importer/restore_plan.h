// An import with --only-db: the checks before it deletes anything, and the order of its writes.
#pragma once

#include <optional>
#include <utility>

#include "importer/replay/replayer.h"
#include "importer/target/fit.h"
#include "importer/target/loader.h"
#include "model/keyspaces/keyspace.h"

namespace kvorum::app::importer {

class RestorePlan {
 public:
  struct Options {
    client::Endpoint endpoint;
    std::optional<Keyspace> original;  // if the source is a backup
    bool replaces = false;
    bool has_later_commands = false;  // whose size is unknown
    // Of a live destination. It keeps its keys, so only the others need space.
    const ExistingKeys* existing = nullptr;
  };

  // Changes nothing. Fails with kConfig if the source does not fit, or if the user may not write
  // it.
  static Result<RestorePlan> make(const Dataset& dataset, const Destination& to,
                                  const Options& options);

  // The destination must exist, and be empty unless it is live.
  Result<void> load(const Dataset& dataset, Loader& loader) const;

 private:
  RestorePlan(const Destination& to, std::uint64_t database, Footprint source)
      : to_(to), database_(database), source_(std::move(source)) {}

  Result<void> check_nodes(Capacity& capacity, bool keeps_keys) const;
  Result<void> await_release() const;
  Result<void> load_with_transaction(const Dataset& dataset, Loader& loader) const;

  Destination to_;
  std::uint64_t database_;
  Footprint source_;
  LastWrite last_write_;
  bool awaits_release_ = false;
};

}  // namespace kvorum::app::importer
