// Encodes and decodes a peer message from one list of its fields (docs/internals/wire.md). The
// message's static each_field(self, field) passes its members to `field` in their order on the
// wire. A message that is a whole Query::command also has its opcode in the constant `kOp`.
//
// `field` is a FieldEncoder or a FieldDecoder. The type of a field determines its format:
//
//   integer, bool, enum, id   a varint; a value that does not fit the type is malformed
//   Duration                  a varint of nanoseconds, clamped to 0..kMaxEncodedDuration
//   Bytes, ByteView           the length, then the bytes; a decoded view borrows from the input
//   vector, set, map          the count, then the items
//   optional                  0, or 1 and the value
//   struct, pair              its fields
//   lambda                    the length, then the fields that the lambda lists
#pragma once

#include <algorithm>
#include <concepts>
#include <cstdint>
#include <optional>
#include <ranges>
#include <type_traits>
#include <utility>

#include "base/codec.h"
#include "base/ids.h"
#include "base/time.h"

namespace kvorum {

// About 36 years. Sums of a few such durations cannot overflow.
inline constexpr Duration kMaxEncodedDuration{std::int64_t{1} << 60};

namespace codec_detail {

template <class T>
concept Number = std::integral<T> || std::is_enum_v<T> || requires(T id) { T(id.next().value()); };
template <class T>
inline constexpr bool kIsText = std::same_as<T, Bytes> || std::same_as<T, ByteView>;
template <class T>
concept Optional = requires(T optional) { optional.has_value(); };
template <class T>
concept Pair = requires { typename T::second_type; };
template <class T>
concept HasOpcode = requires { T::kOp; };

template <Number T>
std::uint64_t to_integer(T value) {
  if constexpr (std::is_class_v<T>) {
    return static_cast<std::uint64_t>(value.value());
  } else {
    return static_cast<std::uint64_t>(value);
  }
}

}  // namespace codec_detail

class FieldEncoder {
 public:
  explicit FieldEncoder(Bytes& out) : out_(out) {}

  void operator()(const auto&... values) { (put(values), ...); }
  // Numbers in little-endian order at their full width. A list has its count first.
  void fixed(const auto&... values) { (put_full_width(values), ...); }
  // Everything up to the end, without a length or count: bytes, or the items of a list.
  template <class T>
  void rest(const T& items) {
    if constexpr (codec_detail::kIsText<T>) {
      out_.append(items);
    } else {
      for (const auto& item : items) {
        put(item);
      }
    }
  }
  void fixed_rest(const auto& items) {
    for (const auto item : items) {
      put_fixed(out_, item);
    }
  }
  // Whether the fields follow that a later release has appended. The decoder ignores the argument.
  bool has_tail(bool is_needed) const { return is_needed; }
  // An optional without a flag. It must be the last field.
  void tail(const auto& optional) {
    if (optional) {
      put(*optional);
    }
  }
  // A value with a codec of its own. `decode` returns an optional.
  void converted(const auto& value, const auto& encode, const auto& /*decode*/) {
    put(encode(value));
  }

  // Most messages have the layout of a Command without flags: this header, then arguments().
  template <class First = int, class Second = int>
  void command_header(First first = {}, Second second = {}) {
    put(0U);
    for (const auto n : {codec_detail::to_integer(first), codec_detail::to_integer(second)}) {
      put((n << 1) ^ (0 - (n >> 63)));  // zigzag
    }
  }
  // Each is a byte string or a lambda.
  void arguments(const auto&... values) { (*this)(sizeof...(values), values...); }

  // The decoder rejects the message unless the condition holds.
  void require(bool /*condition*/) const {}
  // The decoder calls `adjust(value)`, for example to clamp or sort it.
  void on_decoded(const auto& /*value*/, const auto& /*adjust*/) const {}

 private:
  template <class T>
  void put(const T& value) {
    if constexpr (codec_detail::Number<T>) {
      put_varint(out_, codec_detail::to_integer(value));
    } else if constexpr (std::same_as<T, Duration>) {
      put(std::max(value, Duration()).count());
    } else if constexpr (codec_detail::kIsText<T>) {
      put_bytes(out_, value);
    } else if constexpr (std::ranges::range<T>) {
      put(value.size());
      rest(value);
    } else if constexpr (codec_detail::Optional<T>) {
      put(value.has_value());
      tail(value);
    } else if constexpr (codec_detail::Pair<T>) {
      (*this)(value.first, value.second);
    } else if constexpr (std::invocable<T>) {
      const auto start = out_.size();
      value();
      Bytes length;
      put_varint(length, out_.size() - start);
      out_.insert(start, length);
    } else {
      T::each_field(value, *this);
    }
  }

  template <class T>
  void put_full_width(const T& value) {
    if constexpr (codec_detail::Number<T>) {
      put_fixed(out_, value);
    } else {
      put(value.size());
      fixed_rest(value);
    }
  }

  Bytes& out_;
};

// The counterpart of FieldEncoder. After the first error the reader has failed, all further fields
// are zero or empty, and every loop ends. A count therefore never allocates more items than the
// input has bytes.
class FieldDecoder {
 public:
  explicit FieldDecoder(Reader& reader) : reader_(reader) {}

  void operator()(auto&&... values) { (get(values), ...); }
  void fixed(auto&... values) { (get_full_width(values), ...); }
  template <class T>
  void rest(T& items) {
    if constexpr (codec_detail::kIsText<T>) {
      items = reader_.take(reader_.rest().size());
    } else {
      while (has_tail(true)) {
        get_item(items);
      }
    }
  }
  void fixed_rest(auto& items) {
    while (has_tail(true)) {
      get_full_width(items.emplace_back());
    }
  }
  bool has_tail(bool /*is_needed*/) const { return !reader_.rest().empty(); }
  template <class T>
  void tail(std::optional<T>& optional) {
    if (has_tail(true)) {
      get(optional.emplace(T{}));
    }
  }
  void converted(auto& value, const auto& encode, const auto& decode) {
    std::remove_cvref_t<decltype(encode(value))> encoded{};
    get(encoded);
    auto decoded = decode(encoded);
    require(decoded.has_value());
    if (decoded) {
      value = std::move(*decoded);
    }
  }

  template <class First = std::int64_t, class Second = std::int64_t>
  void command_header(First&& first = {}, Second&& second = {}) {
    reader_.varint();  // the flags, which no peer message uses
    assign(first, unzigzag(reader_.varint()));
    assign(second, unzigzag(reader_.varint()));
  }
  void arguments(auto&&... values) {
    require(reader_.varint() == sizeof...(values));
    (get(values), ...);
  }

  void require(bool condition) {
    if (!condition) {
      reader_.fail();
    }
  }
  void on_decoded(auto& value, const auto& adjust) const { adjust(value); }

 private:
  static std::uint64_t unzigzag(std::uint64_t n) { return (n >> 1) ^ (0 - (n & 1)); }

  template <codec_detail::Number T>
  void assign(T& value, std::uint64_t integer) {
    if constexpr (std::is_class_v<T>) {
      value = T(static_cast<typename T::rep>(integer));
    } else {
      value = static_cast<T>(integer);
    }
    require(std::same_as<T, bool> || codec_detail::to_integer(value) == integer);
  }

  template <class T>
  void get(T& value) {
    if constexpr (codec_detail::Number<T>) {
      assign(value, reader_.varint());
    } else if constexpr (std::same_as<T, Duration>) {
      value = Duration(static_cast<Duration::rep>(
          std::min<std::uint64_t>(reader_.varint(), kMaxEncodedDuration.count())));
    } else if constexpr (codec_detail::kIsText<T>) {
      value = reader_.bytes();
    } else if constexpr (std::ranges::range<T>) {
      for (auto left = reader_.varint(); left > 0 && reader_.ok(); --left) {
        get_item(value);
      }
    } else if constexpr (codec_detail::Optional<T>) {
      if (reader_.varint() != 0) {
        get(value.emplace(typename T::value_type{}));
      }
    } else if constexpr (codec_detail::Pair<T>) {
      (*this)(value.first, value.second);
    } else if constexpr (std::invocable<T>) {
      const auto group = reader_.bytes();
      const auto outer = std::exchange(reader_, Reader(group));
      value();
      require(std::exchange(reader_, outer).done());
    } else {
      T::each_field(value, *this);
    }
  }

  template <class T>
  void get_item(T& items) {
    if constexpr (requires { typename T::mapped_type; }) {
      typename T::key_type key{};
      get(key);
      get(items[std::move(key)] = typename T::mapped_type{});
    } else {
      typename T::value_type item{};
      get(item);
      items.insert(items.end(), std::move(item));
    }
  }

  template <class T>
  void get_full_width(T& value) {
    if constexpr (codec_detail::Number<T>) {
      static_assert(!std::same_as<T, bool>, "not every byte is a valid bool");
      if constexpr (std::is_class_v<T>) {
        value = T(reader_.fixed<typename T::rep>());
      } else {
        value = reader_.fixed<T>();
      }
    } else {
      for (auto left = reader_.varint(); left > 0 && reader_.ok(); --left) {
        get_full_width(value.emplace_back());
      }
    }
  }

  Reader& reader_;
};

template <class Message>
Bytes encode_message(const Message& message) {
  Bytes out;
  if constexpr (codec_detail::HasOpcode<Message>) {
    put_fixed(out, Message::kOp);
  }
  FieldEncoder field(out);
  Message::each_field(message, field);
  return out;
}

// Empty if the bytes are malformed, are longer than the message, or have another opcode.
template <class Message>
std::optional<Message> decode_message(ByteView bytes) {
  Reader reader(bytes);
  if constexpr (codec_detail::HasOpcode<Message>) {
    if (reader.fixed<std::remove_const_t<decltype(Message::kOp)>>() != Message::kOp) {
      return std::nullopt;
    }
  }
  Message message{};
  FieldDecoder field(reader);
  Message::each_field(message, field);
  return reader.done() ? std::optional(std::move(message)) : std::nullopt;
}

}  // namespace kvorum
