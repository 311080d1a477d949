// A collection as one buffer, in memory and on disk: how many elements it has (u32), its marks
// (u8), then the elements. Of a list and a set each is a length and bytes, of a hash two such
// pieces, of a sorted set a score (8 bytes) before the piece, ascending by score, then by bytes.
// Everything takes time in proportion to the buffer; long collections are kept otherwise
// (kv/storage/large.h), and Elements reads both.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <iterator>
#include <optional>
#include <type_traits>

#include "base/bytes.h"
#include "base/codec.h"
#include "base/work.h"
#include "kv/storage/rows.h"

namespace kvorum::kv {

class Large;

struct Element {
  ByteView name;   // the field, the member, or the element itself
  ByteView value;  // if the type has_values()
  double score = 0;
  std::size_t begin = 0;  // where it lies: a buffer's bytes, or its place among a large one's
  std::size_t end = 0;
};

[[noreturn]] void on_damaged_element();  // stops the process

inline constexpr std::int64_t kElementDecodeNs = 15;

// A piece is a name or a value. These return the one whose length is at `at`.
ByteView read_long_piece(const char* at, const char* end);
[[gnu::always_inline]] inline ByteView read_piece(const char* at, const char* end) {
  if (at < end) [[likely]] {
    const std::ptrdiff_t size = static_cast<unsigned char>(*at);
    if (size < 0x80 && size < end - at) [[likely]] {
      return {at + 1, static_cast<std::size_t>(size)};
    }
  }
  return read_long_piece(at, end);
}

// The one that begins at the byte `at` of packed elements; borrows them. Reports no work.
[[gnu::always_inline]] inline Element decode_element(Type type, ByteView elements, std::size_t at) {
  const char* const end = elements.data() + elements.size();
  Element element;
  element.begin = at;
  if (has_scores(type)) {
    if (at + sizeof element.score > elements.size()) [[unlikely]] {
      on_damaged_element();
    }
    double score = 0;
    std::memcpy(&score, elements.data() + at, sizeof score);
    element.score = score;
    at += sizeof score;
  }
  auto last = element.name = read_piece(elements.data() + at, end);
  if (has_values(type)) {
    last = element.value = read_piece(last.data() + last.size(), end);
  }
  element.end = static_cast<std::size_t>(last.data() + last.size() - elements.data());
  return element;
}
// The same, and reports its work.
[[gnu::always_inline]] inline Element read_element(Type type, ByteView elements, std::size_t at) {
  auto element = decode_element(type, elements, at);
  work::charge(kElementDecodeNs + static_cast<std::int64_t>((element.end - at) / 2));
  return element;
}
// Calls loop(format) with a constant of the type's format, so that a loop over elements does not
// test the type for each of them.
template <class Loop>
auto with_element_format(Type type, const Loop& loop) {
  return has_scores(type)   ? loop(std::integral_constant<Type, Type::kZset>())
         : has_values(type) ? loop(std::integral_constant<Type, Type::kHash>())
                            : loop(std::integral_constant<Type, Type::kList>());
}
// The offset after `count` elements from `offset` on, or the end if there are fewer.
std::size_t skip_elements(Type type, ByteView elements, std::size_t offset, std::size_t count);

void put_element(Bytes& out, Type type, const Element& element);

// One packed element. A short one needs no allocation.
class PackedElement {
 public:
  static constexpr std::size_t kMaxShortBytes = 127;  // so that a length takes one byte

  PackedElement(Type type, const Element& element);

  ByteView bytes() const { return long_.empty() ? ByteView(short_.data(), size_) : long_; }

 private:
  std::array<char, sizeof(double) + 2 * (1 + kMaxShortBytes)> short_;
  std::size_t size_ = 0;
  Bytes long_;
};

// Places of elements, first and behind the last.
struct Span {
  std::size_t first = 0;
  std::size_t end = 0;

  std::size_t size() const { return end - first; }
};

// Reads a collection; borrows it. No bytes: no elements.
class Elements {
 public:
  static constexpr std::size_t kHeadBytes = 5;

  Elements(Type type, ByteView bytes) : type_(type), bytes_(bytes) {}
  explicit Elements(const Large& large);

  class Iterator {
   public:
    using value_type = Element;
    using difference_type = std::ptrdiff_t;
    // `next` is the byte where the next element begins, `place` its place in a large one.
    Iterator(Type type, const Large* large, ByteView bytes, std::size_t next, std::size_t place);
    const Element& operator*() const { return element_; }
    const Element* operator->() const { return &element_; }
    [[gnu::always_inline]] inline Iterator& operator++();
    bool operator==(std::default_sentinel_t) const { return done_; }

   private:
    bool enter_next_chunk();  // false: there is none

    Type type_;
    const Large* large_;
    ByteView bytes_;
    std::size_t next_;
    Element element_;
    bool done_ = false;
  };
  Iterator begin() const { return from(0); }
  std::default_sentinel_t end() const { return {}; }
  Iterator from(std::size_t place) const;
  // The place of the first one, from `first` on, that `is_before` does not hold for. `score`: it
  // holds for lower ones, and for none that is higher.
  template <class Before>
  std::size_t lower(std::optional<double> score, const Before& is_before,
                    std::size_t first = 0) const;

  Type type() const { return type_; }
  const Large* large() const { return large_; }
  ByteView bytes() const { return bytes_; }  // not of a large one
  std::size_t size() const;
  std::uint8_t marks() const;
  std::optional<Element> find(ByteView name) const;  // not in a list

 private:
  Type type_;
  ByteView bytes_;
  const Large* large_ = nullptr;
};

inline Elements::Iterator& Elements::Iterator::operator++() {
  constexpr std::int64_t kVisitNs = 60;
  if (next_ == bytes_.size() && !enter_next_chunk()) {
    done_ = true;
    return *this;
  }
  const auto place = element_.end;
  const auto begin = next_;
  auto decoded = decode_element(type_, bytes_, begin);
  next_ = decoded.end;
  element_.name = decoded.name;
  element_.value = decoded.value;
  element_.score = decoded.score;
  element_.begin = large_ != nullptr ? place : begin;
  element_.end = large_ != nullptr ? place + 1 : next_;
  work::charge(kVisitNs + kElementDecodeNs + static_cast<std::int64_t>((next_ - begin) / 2));
  return *this;
}

// Changes one that is a buffer, or makes it.
class Packed {
 public:
  // What OBJECT ENCODING tells, as Redis would have it: once set, they stay.
  static constexpr std::uint8_t kBig = 1;    // too many elements, or too long ones, for one buffer
  static constexpr std::uint8_t kTexts = 2;  // of a set: not integers alone
  // Of a row's value: it names a large collection instead (kv/storage/large.h).
  static constexpr std::uint8_t kLarge = 4;
  // Of a large list: it holds the pages of a string (kv/storage/string_value.h).
  static constexpr std::uint8_t kPages = 128;
  // Of a sorted map: it holds those of a sparse string (kv/storage/sparse_string.h).
  static constexpr std::uint8_t kSparsePages = kPages | 64;
  // Those of a collection that has `count` elements now that this one came.
  static std::uint8_t marks_with(Type type, std::uint8_t marks, std::size_t count,
                                 const Element& added);

  explicit Packed(Type type, ByteView bytes = {}) : type_(type), bytes_(bytes) {}

  // Without its elements; the marks stay.
  static Packed emptied(const Elements& elements);

  Elements elements() const { return {type_, bytes_}; }
  std::size_t size() const { return elements().size(); }
  std::optional<Element> find(ByteView name) const { return elements().find(name); }
  const Bytes& bytes() const { return bytes_; }
  Type type() const { return type_; }

  // Copies a collection, with room for a short element more.
  void assign(ByteView bytes);
  void reserve(std::size_t bytes) { bytes_.reserve(bytes); }
  void append(ByteView name, ByteView value = {}) { append(Element{name, value}); }
  void append(const Element& element);     // of a sorted set: nothing there is behind it
  void append_rest(const Elements& list);  // all of it
  // Puts a piece before the one that begins at `at`; not for sorted sets.
  void insert(std::size_t at, ByteView name);
  void insert_scored(double score, ByteView name);  // at its place
  void set_value(const Element& element, ByteView value);
  void erase(const Element& element) { erase(element.begin, element.end, 1); }
  void erase(Span places);  // several in a row

 private:
  void open();
  void grown(const Element& added);
  void set_size(std::size_t size);
  void erase(std::size_t begin, std::size_t end, std::size_t count);

  Type type_;
  Bytes bytes_;
};

using Scored = std::pair<double, ByteView>;
void sort_scored(std::vector<Scored>& members);
// A sorted set of these members, in any order, with the marks of another one.
Packed sorted(const Elements& like, std::vector<Scored> members);

}  // namespace kvorum::kv
