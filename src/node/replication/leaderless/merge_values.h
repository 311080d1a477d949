// What the elements of a mergeable record read as, and how an increment changes them.
#pragma once

#include <optional>
#include <span>

#include "base/bytes.h"
#include "dynamo/merge/record.h"
#include "kv/base/type.h"
#include "kv/storage/packed.h"

namespace kvorum::node {

// Of a string or a field. Increments on top of a text that is not a number are not shown.
Bytes text_of(const dynamo::ElementValue& value);
// The same, borrowed from the record or from `storage`.
ByteView text_of(const dynamo::ElementValue& value, Bytes& storage);
double score_of(const dynamo::ElementValue& value);
// As a record stores it.
Bytes encode_score(double score);

// The increment after which the element reads as `text` or `score`. Empty if there is none, as for
// an infinity. An absent element is an empty ElementValue.
std::optional<dynamo::Amount> increment_to(ByteView text, const dynamo::ElementValue& old);
std::optional<dynamo::Amount> increment_to(double score, const dynamo::ElementValue& old);

// kNone counts as a string.
kv::Type kv_type_of(dynamo::ValueType type);
// kNone if the type does not merge.
dynamo::ValueType merge_type_of(kv::Type type);

// Borrows the name, and a field's value from the record or from `storage`.
kv::Element kv_element_of(kv::Type type, ByteView name, const dynamo::ElementValue& value,
                          Bytes& storage);
// The elements of a collection.
kv::Packed pack_elements(const dynamo::MergeRecord& record);
// Only those with these names, which must be distinct.
kv::Packed pack_elements(const dynamo::MergeRecord& record, std::span<const ByteView> names);

}  // namespace kvorum::node
