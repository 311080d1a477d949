// Appends the parts of an RDB file or payload. Nothing is compressed, so the output depends only on
// the arguments.
#pragma once

#include <cstdint>

#include "base/bytes.h"
#include "rdb/format.h"
#include "rdb/value.h"

namespace kvorum::rdb {

// Version 10 is the oldest that has functions. Redis 7.0 and later, and Valkey, read it.
inline constexpr ByteView kFileSignature = "REDIS0010";
// Names data that an export may lack. Redis logs a property whose name begins with a percent sign.
inline constexpr ByteView kWarningProperty = "%kvorum-warning";
// With a text appended: what could not be checked, in an export that counts as complete. Its value
// is empty, for the reason below.
inline constexpr ByteView kNoteProperty = "%kvorum-note:";
// With the name of a keyspace appended, it says that an export omits that keyspace, which has
// keys. Its value is empty, so that no release of `kvorum import` takes it for data that it cannot
// import.
inline constexpr ByteView kOmittedProperty = "%kvorum-omitted-keyspace:";
// The same for a change feed, with its key appended.
inline constexpr ByteView kOmittedFeedProperty = "%kvorum-omitted-feed:";
// The same for a detail of keys that the format cannot hold, with a sentence appended.
inline constexpr ByteView kOmittedDetailProperty = "%kvorum-omitted-detail:";
inline constexpr ByteView kOmittedFlagsProperty =
    "%kvorum-omitted-detail:the memcached flags of some keys, which Redis does not have";
// After REPLCONF capa: the client reports the properties above to its user.
inline constexpr ByteView kOmissionsCapability = "kvorum-omissions";
// Followed by DATABASE=COUNT, for an ordered keyspace that has keys. The value is empty, because
// earlier releases refuse to ignore an unknown field that has one.
inline constexpr ByteView kKeyCountProperty = "kvorum-keys:";

void put_length(Bytes& out, std::uint64_t length);
void put_string(Bytes& out, ByteView text);
void put_property(Bytes& out, ByteView name, ByteView value = {});

// The encoding that put_item() or StreamWriter writes for a kind other than kForeign.
Encoding plain_encoding(Kind kind);
// A collection is its number of items, and then the items.
void put_item(Bytes& out, Kind kind, const Item& item);

}  // namespace kvorum::rdb
