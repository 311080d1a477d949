// One write to a mergeable record, element by element, and the delta that describes it.
#pragma once

#include <boost/container/small_vector.hpp>

#include "dynamo/merge/record.h"

namespace kvorum::dynamo {

class MergeRecord::Change {
 public:
  // `delta` may be null.
  Change(MergeRecord& record, const Writer& writer, Bytes* delta)
      : record_(record), writer_(writer), delta_(delta) {}

  void apply(const Edit& edit, WallMs now);
  // Makes the record readable, so that another edit can follow.
  void settle();

  // The value gets the write's dot and timestamp.
  void put(ByteView key, const Entry& value);
  void add(ByteView key, const Amount& amount, const Lifetime& lifetime);
  void remove(ByteView key);
  void replace(ByteView key, const Entries& before, const Entries& after);
  // Removes all elements, or all that lost a conflict of types. The write then has no delta.
  void remove_all(bool keeps_own_type);
  // Removes the entries that have expired in a key that exists. The write then has no delta.
  void remove_hidden();
  // The same for fields and members that have ended. `key_expiry` is from before the write.
  void remove_ended_elements(const KeyExpiry& key_expiry, WallMs now);

  // `retired` leave the context.
  void finish(const Context& retired = {});

 private:
  void put(ByteView key, const Entries& before, Entry value);
  void apply_steps(const Edit& edit, bool is_new, const KeyExpiry& key_expiry);
  void update_expiry(const ExpiryChange& change);

  // change_collection.cc
  Lifetime lifetime_of_elements(bool is_new, const KeyExpiry& key_expiry);
  void renew_elements(EndTime end);
  void retire_renewals();  // if no field or member is left
  void summarize_renewals(std::span<const ElementLifetimes::Renewal> forgotten);

  // change_string.cc. `key_expiry` is from before the edit.
  void write_string(const Edit& edit, bool is_new, const KeyExpiry& key_expiry);
  void delete_string();
  void renew(EndTime end, const KeyExpiry& key_expiry, WallMs now);
  void remove_ended(const KeyExpiry& key_expiry, WallMs now);
  Lifetime lifetime_to_join(Entry::Kind kind, const Entries& string,
                            const KeyExpiry& key_expiry) const;
  // A winning value that is removed leaves a tombstone, so that older values stay hidden.
  Entries without(const Entries& entries, const EntryFilter& is_removed) const;
  // It replaces all values and tombstones.
  void add_tombstone(Entries& entries, HybridTime stamp, const Dot& origin) const;

  MergeRecord& record_;
  const Writer& writer_;
  Bytes* delta_;
  boost::container::small_vector<Bytes, 2> keys_;
};

// Adds the replicas that these values of kRetiredKey name.
void add_retired(const Entries& markers, Context& retired);

}  // namespace kvorum::dynamo
