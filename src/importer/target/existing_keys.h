// The keys of a source that a live destination already has.
#pragma once

#include <cstdint>
#include <unordered_set>
#include <vector>

#include "importer/source/dataset.h"

namespace kvorum::app::importer {

class ExistingKeys {
 public:
  // Asks the target for each key. Fails with kConfig unless all destinations are ordered and open.
  static Result<ExistingKeys> find(const Dataset& dataset, Target& target, const TargetInfo& info,
                                   Console& console);

  // A client has created the key since find().
  void add(std::uint64_t database, ByteView name) { added_.insert(key_hash(database, name)); }
  bool contains(const rdb::Key& key) const;

 private:
  std::vector<std::uint64_t> found_;  // sorted hashes
  std::unordered_set<std::uint64_t> added_;
};

}  // namespace kvorum::app::importer
