// When the fields and members of a mergeable collection expire
// (docs/internals/merging.md#lifetimes-of-collections). As in a string, each lifetime has its own
// deadline. The entries are counted in groups that end together, so that a write needs no scan.
#pragma once

#include <boost/container/small_vector.hpp>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>

#include "dynamo/merge/end_time.h"
#include "dynamo/merge/entry.h"

namespace kvorum::dynamo {

// The value of an entry of renewal_key().
struct ElementRenewal {
  EndTime end;
  bool is_fallback = false;  // the collection was removed before `end`
  // If not zero, this is a summary of forgotten renewals. It has no lifetime of its own, and ends
  // the entries before this timestamp that have no renewal.
  HybridTime reach = {};

  bool is_summary() const { return reach.packed != 0; }
};
Bytes encoded(const ElementRenewal& renewal);
bool decode(ByteView bytes, ElementRenewal& renewal);  // false if it is malformed

// Unless is_stale(), the groups count exactly the live entries that have a lifetime.
class ElementLifetimes {
 public:
  // The winning one of a lifetime.
  struct Renewal : ElementRenewal {
    std::uint64_t lifetime = 0;
    HybridTime stamp;
  };
  struct Group {
    ValueType type = ValueType::kNone;
    std::uint64_t lifetime = 0;
    std::uint64_t follows = 0;  // the lifetime whose renewal applies; 0: none
    EndTime end;
    std::size_t entries = 0;
    HybridTime latest = {};  // no entry is later
  };

  std::span<const Renewal> renewals() const { return {renewals_.data(), renewals_.size()}; }
  std::span<const Group> groups() const { return {groups_.data(), groups_.size()}; }
  EndTime end_of(const Entry& entry) const { return end_by(entry, renewal_for(entry)); }
  bool has_deadlines() const;
  bool is_used(std::uint64_t renewed_lifetime) const;
  bool has_unused_renewals() const;
  // The lifetime that a new entry joins: the one that ends last. Empty if there is none.
  std::optional<Lifetime> to_join() const;

  // Takes all entries of the lifetime's renewal_key().
  void set_renewals(std::uint64_t lifetime, const Entries& entries);
  void count(ValueType type, const Entry& entry, int sign);
  // Whether all entries must be counted again, after restart().
  bool is_stale() const { return is_stale_; }
  void restart();
  void clear();

 private:
  const Renewal* renewal_of(std::uint64_t lifetime) const;
  const Renewal* renewal_for(const Entry& entry) const;
  static EndTime end_by(const Entry& entry, const Renewal* renewal);
  bool regroup_by(const Renewal& renewal);

  boost::container::small_vector<Renewal, 1> renewals_;  // by lifetime
  boost::container::small_vector<Group, 1> groups_;
  bool is_stale_ = false;
};

}  // namespace kvorum::dynamo
