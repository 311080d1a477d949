// Descriptor members that suit most collections, and parts for the others.
#pragma once

#include "kv/types/descriptor.h"

namespace kvorum::kv {

// Whether Redis would have left its compact encoding for this collection.
bool outgrew_compact_encoding(const Table& table, const Row& row);

NominalBytes plain_nominal_bytes(const Large& value);

// Replies with an array of the elements' names.
void reply_element_names(const Table& table, const Row& row, ReplyWriter& writer,
                         ScoreFormatter format);

// Reserves space for the RDB form of a value in chunks.
void reserve_rdb_output(Bytes& out, const Elements& value);
bool has_duplicate_names(const Elements& elements);

// The RDB form that is a count and the items, for the type's rdb_kind.
rdb::Encoding plain_rdb_encoding(const Elements& value);
void write_rdb_items(Bytes& out, const Elements& value, ClockOffset offset);
// Keeps the order of the input.
std::optional<RestoredValue> read_rdb_items(Type type, const RdbInput& input);

}  // namespace kvorum::kv
