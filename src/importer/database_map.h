// Which database of the target receives each database of the source (--map-db, --only-db), and
// which keys (--match).
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "base/error.h"
#include "kv/base/glob.h"

namespace kvorum::app::importer {

class DatabaseMap {
 public:
  // Fails if another database is already mapped to `to`.
  Result<void> add(std::uint64_t from, std::uint64_t to) {
    if (const auto [other, is_new] = sources_.emplace(to, from); !is_new) {
      return fail(ErrorCode::kConfig, "--map-db: databases {} and {} have the same destination",
                  other->second, from);
    }
    targets_[from] = to;
    return {};
  }

  // A database that is not mapped keeps its number, unless another one is mapped to that.
  Result<std::uint64_t> target_of(std::uint64_t from) const {
    if (const auto found = targets_.find(from); found != targets_.end()) {
      return found->second;
    }
    if (const auto other = sources_.find(from); other != sources_.end()) {
      return fail(ErrorCode::kConfig,
                  "the source uses database {0}, which --map-db makes the destination of database "
                  "{1}; map database {0} too",
                  from, other->second);
    }
    return from;
  }

  // Leaves out the other databases of the source, and its functions.
  void restrict_to(std::uint64_t from) { only_ = from; }
  std::optional<std::uint64_t> only() const { return only_; }
  bool includes(std::uint64_t from) const { return only_.value_or(from) == from; }
  bool includes_functions() const { return !only_ && !pattern_; }

  // Leaves out the keys that do not match, and the functions.
  void restrict_to_keys(ByteView pattern) { pattern_.emplace(pattern); }
  bool includes_key(ByteView name) const { return !pattern_ || pattern_->matches(name); }

 private:
  std::optional<std::uint64_t> only_;
  std::optional<kv::Glob> pattern_;
  std::map<std::uint64_t, std::uint64_t> targets_;  // by source
  std::map<std::uint64_t, std::uint64_t> sources_;  // by target
};

}  // namespace kvorum::app::importer
