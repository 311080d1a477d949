// What code that handles keys of any type needs from each type. Every type defines its descriptor
// in its own file in this directory, and has a row in types.def.
#pragma once

#include <cstddef>
#include <optional>
#include <variant>

#include "kv/base/type.h"
#include "kv/storage/table.h"
#include "model/reply.h"
#include "rdb/format.h"
#include "rdb/value_reader.h"

namespace kvorum::kv {

// What a value in chunks adds to its nominal size (kv/commands/nominal_size.h).
struct NominalBytes {
  std::size_t elements = 0;
  std::size_t metadata = 0;
};

using ScoreFormatter = Bytes (*)(double);

// A value in Redis' RDB format. `info` is what rdb::read_value() has returned for it, and has
// nothing unsupported.
struct RdbInput {
  const rdb::EncodedValue& value;
  const rdb::ValueInfo& info;
  WallMs now;
  bool estimates_entries_read = true;  // of the groups of a stream without counters
};

// A string, a collection in one buffer, or one that needs chunks whatever its size.
using RestoredValue = std::variant<Bytes, Packed, Large>;

// No member has a default, so a descriptor that omits one does not compile.
struct TypeDescriptor {
  template <class Value>
  class Constant {
   public:
    template <class From>
    constexpr Constant(const From& value) : value_(value) {}
    constexpr Value operator()() const { return value_; }

   private:
    Value value_;
  };

  // For TYPE and SCAN.
  Constant<ByteView> name;
  // For OBJECT ENCODING: what Redis 7.0 would use.
  ByteView (&object_encoding)(const Table& table, const Row& row);
  NominalBytes (&nominal_bytes)(const Large& value);
  // Replies with the whole value.
  void (&reply)(const Table& table, const Row& row, ReplyWriter& writer, ScoreFormatter format);
  // Whether SORT accepts the names of its elements.
  Constant<bool> is_sortable;

  // For DUMP, RESTORE and snapshot files. If types share a kind, RESTORE makes the first of them.
  Constant<rdb::Kind> rdb_kind;
  // The encoding that write_rdb() uses.
  rdb::Encoding (&rdb_encoding)(const Elements& value);
  // Appends the value without the byte of its encoding.
  void (&write_rdb)(Bytes& out, const Elements& value, ClockOffset offset);
  // Empty if the value is malformed, has no elements or has duplicates.
  std::optional<RestoredValue> (&read_rdb)(Table& table, const RdbInput& input);
};

#define KVORUM_TYPE(name, number, layout, descriptor) extern const TypeDescriptor descriptor;
#include "kv/base/types.def"
#undef KVORUM_TYPE

// The type must be registered. Check numbers from outside with type_from_number().
inline const TypeDescriptor& descriptor_of(Type type) {
  switch (type) {
#define KVORUM_TYPE(name, number, layout, descriptor) \
  case Type::name:                                    \
    return descriptor;
#include "kv/base/types.def"
#undef KVORUM_TYPE
  }
  CHECK(false, "a value has the unknown type {}", static_cast<unsigned>(type));
  return kStringType;
}

// Ignores case.
std::optional<Type> type_from_name(ByteView name);

// Builds a value of the type that has the input's kind. Empty if it is malformed, or no type has.
std::optional<RestoredValue> read_rdb_value(Table& table, const RdbInput& input);

}  // namespace kvorum::kv
