// The numbers and storage layouts of the data types. All else about a type is in its descriptor
// (kv/types/descriptor.h).
#pragma once

#include <cstdint>
#include <optional>

namespace kvorum::kv {

enum class Type : std::uint8_t {
#define KVORUM_TYPE(name, number, ...) name = number,
#include "kv/base/types.def"
#undef KVORUM_TYPE
};

inline constexpr Type kAllTypes[] = {
#define KVORUM_TYPE(name, ...) Type::name,
#include "kv/base/types.def"
#undef KVORUM_TYPE
};

// Two numbers are not types. The first marks a row in memory whose type needs more than three bits
// (kv/storage/rows.h). The second marks a paged string, also on disk (kv/storage/string_value.h).
inline constexpr Type kWideTypeEscape{6};
inline constexpr Type kPagedString{7};
// A record on disk has six bits for its type.
inline constexpr Type kMaxType{63};

// Empty if this program has no type with that number.
constexpr std::optional<Type> type_from_number(std::uint8_t number) {
  switch (static_cast<Type>(number)) {
#define KVORUM_TYPE(name, ...) case Type::name:
#include "kv/base/types.def"
#undef KVORUM_TYPE
    return static_cast<Type>(number);
  }
  return std::nullopt;
}

// How kv/storage keeps a value. The layout determines its bytes, its digest and its memory use,
// and how it is copied, scanned, evicted and freed. Any number of types can share a collection
// layout.
enum class Layout : std::uint8_t {
  kBytes,      // not a collection; only for strings
  kSequence,   // names in insertion order, which may repeat
  kSet,        // unique names
  kMap,        // unique names, each with a value and an optional TTL
  kScoredSet,  // unique names, ordered by a score
  kStream,     // two maps sorted by name, always in chunks (kv/storage/stream.h)
};

// Runs for every element of a collection. It therefore compiles to one comparison for each type
// that has the layout, and needs neither a table nor an indirect call.
template <Layout wanted>
[[gnu::always_inline]] constexpr bool has_layout(Type type) {
#define KVORUM_TYPE(name, number, layout, ...) \
  if constexpr (Layout::layout == wanted) {    \
    if (type == Type::name) {                  \
      return true;                             \
    }                                          \
  }
#include "kv/base/types.def"
#undef KVORUM_TYPE
  return false;
}

constexpr bool is_sequence(Type type) { return has_layout<Layout::kSequence>(type); }
constexpr bool is_plain_set(Type type) { return has_layout<Layout::kSet>(type); }
constexpr bool is_map(Type type) { return has_layout<Layout::kMap>(type); }
constexpr bool has_scores(Type type) { return has_layout<Layout::kScoredSet>(type); }
constexpr bool has_stream_layout(Type type) { return has_layout<Layout::kStream>(type); }
constexpr bool has_values(Type type) { return is_map(type) || has_stream_layout(type); }

// Every chunk on disk names the format of its elements by a type. These are the formats of chunks
// that do not hold the elements of their key's own type.
inline constexpr Type kPageChunk = Type::kList;         // the pages of a string
inline constexpr Type kScoreIndexChunk = Type::kHash;   // the scores of a scored set, by name
inline constexpr Type kSortedMapChunk = Type::kStream;  // kv/storage/sorted_chunks.h

// The type of the large collection that holds a value with this stored type. Large::load()
// recognizes a sparse string by its marks.
constexpr Type collection_type(Type stored) { return stored == kPagedString ? kPageChunk : stored; }

#define KVORUM_TYPE(name, number, layout, ...)                                               \
  static_assert(                                                                             \
      Type::name <= kMaxType && Type::name != kWideTypeEscape && Type::name != kPagedString, \
      "a new type needs a number from 8 to 63");                                             \
  static_assert((Layout::layout == Layout::kBytes) == (Type::name == Type::kString),         \
                "every type but the string is a collection");
#include "kv/base/types.def"
#undef KVORUM_TYPE

}  // namespace kvorum::kv
