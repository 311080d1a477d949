// Named, typed values: what the text, JSON and metrics renderers of a node's status work on.
#pragma once

#include <concepts>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "health/condition.h"

namespace kvorum::status {

struct Decimal {
  double value = 0;
  int digits = 0;  // that are shown after the point
};

// Durations. Each bucket includes the ones before it.
struct Histogram {
  struct Bucket {
    std::int64_t limit_usec = 0;
    std::uint64_t count = 0;
  };
  std::vector<Bucket> buckets;
  std::uint64_t count = 0;
  std::int64_t sum_usec = 0;
};

using Value = std::variant<std::uint64_t, std::int64_t, Decimal, std::string, Histogram>;

// The name must be a literal. A bool is stored as the number 0 or 1.
struct Field {
  template <std::unsigned_integral T>
  Field(ByteView key, T number) : name(key), value(static_cast<std::uint64_t>(number)) {}
  template <std::signed_integral T>
  Field(ByteView key, T number) : name(key), value(static_cast<std::int64_t>(number)) {}
  Field(ByteView key, Decimal number) : name(key), value(number) {}
  Field(ByteView key, ByteView text) : name(key), value(std::string(text)) {}
  Field(ByteView key, Condition condition) : Field(key, ByteView(to_string(condition))) {}
  Field(ByteView key, const Alarms& alarms) : name(key), value(to_string(alarms)) {}
  Field(ByteView key, Histogram histogram) : name(key), value(std::move(histogram)) {}

  ByteView name;
  Value value;
};

using Fields = std::vector<Field>;

// The structs of a status list their fields once, in `each_field(self, field)`, for the renderers
// and the decoder. `field(name, member)` is a value, which is omitted if it is an empty optional.
// `field(name, member, word)` is a bool that is shown as the word if it is set.
class FieldCollector {
 public:
  explicit FieldCollector(Fields& fields) : fields_(fields) {}

  template <class T>
  void operator()(ByteView name, const T& value) const {
    fields_.emplace_back(name, value);
  }
  template <class T>
  void operator()(ByteView name, const std::optional<T>& value) const {
    if (value) {
      fields_.emplace_back(name, *value);
    }
  }
  void operator()(ByteView name, bool is_set, ByteView word) const {
    if (is_set) {
      fields_.emplace_back(name, word);
    }
  }

 private:
  Fields& fields_;
};

template <class T>
Fields fields_of(const T& object) {
  constexpr std::size_t kUsualFields = 16;
  Fields fields;
  fields.reserve(kUsualFields);
  T::each_field(object, FieldCollector(fields));
  return fields;
}

}  // namespace kvorum::status
