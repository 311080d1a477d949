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

  void put(ByteView key, ByteView value, std::uint32_t tag = 0, Entry::Rule rule = {});
  void add(ByteView key, const Amount& amount);
  void remove(ByteView key);
  void replace(ByteView key, const Entries& before, const Entries& after);
  // Removes all elements, or all that lost a conflict of types. The write then has no delta.
  void remove_all(bool keeps_own_type);
  // Removes the entries that have expired in a key that exists. The write then has no delta.
  void remove_hidden();
  void update_expiry(const ExpiryChange& change);

  // `retired` leave the context.
  void finish(const Context& retired = {});

 private:
  MergeRecord& record_;
  const Writer& writer_;
  Bytes* delta_;
  boost::container::small_vector<Bytes, 2> keys_;
};

// Adds the replicas that these values of kRetiredKey name.
void add_retired(const Entries& markers, Context& retired);

}  // namespace kvorum::dynamo
