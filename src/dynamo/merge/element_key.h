// The keys of a mergeable record's ElementMap: an element's type as one byte, then its name. The
// type kNone holds the record's own state.
#pragma once

#include "base/bytes.h"
#include "base/codec.h"
#include "dynamo/merge/record.h"

namespace kvorum::dynamo {

// Each value is an encoded Expiry.
inline constexpr ByteView kExpiryKey{"\0e", 2};
// Each value is a list of renewals of the string's lifetimes (lifetimes.h).
inline constexpr ByteView kRenewalsKey{"\0l", 2};
// Each value is an encoded Context of retired replicas that have no entry any more. Removing the
// value removes them from the record's context.
inline constexpr ByteView kRetiredKey{"\0r", 2};
// With a lifetime's id: each value is an encoded ElementRenewal.
inline constexpr ByteView kRenewalPrefix{"\0t", 2};
inline constexpr ByteView kStringKey{"\1", 1};

inline ValueType type_in(ByteView key) { return static_cast<ValueType>(key.front()); }

inline Bytes element_key(ValueType type, ByteView name) {
  Bytes key(1, static_cast<char>(type));
  key.append(name);
  return key;
}

inline Bytes renewal_key(std::uint64_t lifetime) {
  Bytes key(kRenewalPrefix);
  put_fixed(key, lifetime);
  return key;
}

// A write puts at most two summaries of forgotten renewals: one that has passed, and one that has
// not. It takes its own keys for them, so that concurrent summaries do not compete.
inline Bytes summary_key(const Dot& write, bool has_passed) {
  return renewal_key(lifetime_id({write.replica, ~(2 * write.counter + (has_passed ? 0 : 1))}));
}

// Zero unless the key is a renewal_key().
inline std::uint64_t lifetime_in(ByteView key) {
  return key.size() == kRenewalPrefix.size() + sizeof(std::uint64_t) &&
                 key.starts_with(kRenewalPrefix)
             ? Reader(key.substr(kRenewalPrefix.size())).fixed<std::uint64_t>()
             : 0;
}

// Decodes an element that came from outside. False unless it is valid and `context` covers it.
bool decode_element(ByteView key, ByteView bytes, const Context& context, Entries& entries);

}  // namespace kvorum::dynamo
