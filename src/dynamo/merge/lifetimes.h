// When each part of a mergeable string or counter expires (docs/internals/merging.md#lifetimes).
//
// SET, or a write that creates the string, begins a lifetime, and each lifetime has its own
// deadline. The deadlines follow from the entries alone, so merging reads no clock.
#pragma once

#include <boost/container/small_vector.hpp>
#include <cstdint>
#include <optional>
#include <span>

#include "dynamo/merge/end_time.h"
#include "dynamo/merge/entry.h"

namespace kvorum::dynamo {

// The lifetime that the write with this dot begins. Never zero.
std::uint64_t lifetime_id(const Dot& dot);

// What SET, EXPIRE or PERSIST has decided for one lifetime. An entry of kRenewalsKey has one for
// each lifetime that its write saw.
struct Renewal {
  std::uint64_t lifetime = 0;
  HybridTime stamp;
  EndTime end;
  std::uint64_t duration_ms = 0;
  // The longest interval between two renewals since a value was written. Empty if the lifetime has
  // only increments.
  std::optional<std::uint64_t> gap_ms;
};
using Renewals = boost::container::small_vector<Renewal, 2>;

// Appends the renewals of the entry. False if it is malformed.
bool decode(const Entry& entry, Renewals& renewals);
// Whether a valid entry of kRenewalsKey removes the deadline.
inline bool is_persistent(const Entry& entry) { return entry.value.front() == 0; }

// The expiry of entries without a lifetime, which earlier releases have written (expiry.h).
struct KeyExpiry {
  std::optional<WallMs> deadline;
  HybridTime hidden_before;
};

class Lifetimes {
 public:
  // An entry that a reader sees until `end`: the winning value, one that is united with it, or a
  // live total.
  struct Part {
    const Entry* entry = nullptr;
    EndTime end;
    const Renewal* renewal = nullptr;  // the one that it follows
  };

  // Borrows `string`.
  Lifetimes(const Entries& string, const Entries& renewals, const KeyExpiry& key_expiry);
  Lifetimes(const Lifetimes&) = delete;
  Lifetimes& operator=(const Lifetimes&) = delete;

  std::span<const Part> parts() const { return {parts_.data(), parts_.size()}; }
  // Of an entry of `string`. A value that has lost ends with the winner.
  EndTime end_of(const Entry& entry) const;

  // These two are for a string whose ended parts have been removed.
  // The lifetime that a new value or total of this replica joins: the one that ends last.
  Lifetime to_join(Entry::Kind kind, ReplicaId replica) const;
  // The value of an entry of kRenewalsKey that gives all lifetimes this end. Empty if there is
  // none.
  Bytes renew(EndTime end, HybridTime stamp, WallMs now) const;

 private:
  const Renewal* renewal_for(const Entry& entry) const;
  Part part_of(const Entry& entry) const;
  const Renewal* extension_of(const Part& value) const;

  KeyExpiry key_expiry_;
  Renewals renewals_;
  boost::container::small_vector<Part, 4> parts_;  // the winning value comes first
};

}  // namespace kvorum::dynamo
