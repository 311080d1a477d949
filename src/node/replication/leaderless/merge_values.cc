#include "node/replication/leaderless/merge_values.h"

#include <bit>
#include <cmath>
#include <utility>
#include <vector>

#include "base/codec.h"
#include "kv/base/number.h"
#include "kv/commands/call.h"
#include "kv/commands/strings/hll.h"

namespace kvorum::node {
namespace {

// Empty if INCRBYFLOAT would not take the text.
std::optional<dynamo::Amount> exact_number(ByteView text) {
  if (const auto integer = kv::parse_integer(text)) {
    return dynamo::Amount(*integer);
  }
  const auto number = kv::parse_float(text);
  if (!number || std::isinf(*number)) {
    return std::nullopt;
  }
  auto decimal = dynamo::Amount::from_decimal(text);
  return decimal ? decimal : dynamo::Amount::from_decimal(kv::format_float(*number));
}

std::optional<dynamo::Amount> exact_text(const dynamo::ElementValue& value) {
  auto total = value.base ? exact_number(*value.base) : dynamo::Amount();
  if (total && value.sum) {
    *total += *value.sum;
  }
  return total;
}

double base_score(const dynamo::ElementValue& value) {
  const auto score = value.base ? Reader(*value.base).fixed<double>() : 0.0;
  return std::isnan(score) ? 0.0 : score;  // a sorted set could not order it
}

std::optional<dynamo::Amount> exact_score(const dynamo::ElementValue& value) {
  const auto base = base_score(value);
  if (std::isinf(base)) {
    return std::nullopt;
  }
  auto total = dynamo::Amount::from_double(base);
  if (value.sum) {
    total += *value.sum;
  }
  return total;
}

// each(visit) passes the elements. Their names must outlast the call.
template <class Each>
kv::Packed pack_visited(kv::Type type, const Each& each) {
  kv::Packed packed(type);
  std::vector<kv::Scored> members;
  Bytes storage;
  each([&](ByteView name, const dynamo::ElementValue& value) {
    if (kv::has_scores(type)) {
      members.emplace_back(score_of(value), name);
    } else {
      packed.append(kv_element_of(type, name, value, storage));
    }
  });
  if (!members.empty()) {
    packed = kv::sorted(kv::Elements(type, {}), std::move(members));
  }
  return packed;
}

}  // namespace

Bytes text_of(const dynamo::ElementValue& value) {
  Bytes storage;
  return Bytes(text_of(value, storage));
}

ByteView text_of(const dynamo::ElementValue& value, Bytes& storage) {
  if (!value.united.empty()) {
    storage = kv::unite_sketches(value.base.value_or(""), value.united);
    return storage;
  }
  const auto total = value.sum ? exact_text(value) : std::nullopt;
  if (!total) {
    return value.base.value_or("");
  }
  storage = total->to_decimal();
  return storage;
}

double score_of(const dynamo::ElementValue& value) {
  const auto total = value.sum ? exact_score(value) : std::nullopt;
  return total ? total->to_double() : base_score(value);
}

Bytes encode_score(double score) {
  Bytes bytes;
  put_fixed(bytes, score);
  return bytes;
}

std::optional<dynamo::Amount> increment_to(ByteView text, const dynamo::ElementValue& old) {
  auto amount = dynamo::Amount::from_decimal(text);
  const auto before = exact_text(old);
  if (!amount || !before || amount->to_decimal() != text) {
    return std::nullopt;
  }
  *amount -= *before;
  return amount;
}

std::optional<dynamo::Amount> increment_to(double score, const dynamo::ElementValue& old) {
  const auto before = exact_score(old);
  if (!before || std::isinf(score)) {
    return std::nullopt;
  }
  auto amount = dynamo::Amount::from_double(score);
  if (std::bit_cast<std::uint64_t>(amount.to_double()) != std::bit_cast<std::uint64_t>(score)) {
    return std::nullopt;  // a negative zero
  }
  amount -= *before;
  return amount;
}

kv::Type kv_type_of(dynamo::ValueType type) {
  switch (type) {
    case dynamo::ValueType::kHash:
      return kv::Type::kHash;
    case dynamo::ValueType::kSet:
      return kv::Type::kSet;
    case dynamo::ValueType::kSortedSet:
      return kv::Type::kZset;
    default:
      return kv::Type::kString;
  }
}

dynamo::ValueType merge_type_of(kv::Type type) {
  using enum dynamo::ValueType;
  for (const auto own : {kString, kHash, kSet, kSortedSet}) {
    if (kv_type_of(own) == type) {
      return own;
    }
  }
  return kNone;
}

kv::Element kv_element_of(kv::Type type, ByteView name, const dynamo::ElementValue& value,
                          Bytes& storage) {
  return {name, kv::is_map(type) ? text_of(value, storage) : ByteView(),
          kv::has_scores(type) ? score_of(value) : 0};
}

kv::Packed pack_elements(const dynamo::MergeRecord& record) {
  return pack_visited(kv_type_of(record.type()), [&](const auto& visit) { record.each(visit); });
}

kv::Packed pack_elements(const dynamo::MergeRecord& record, std::span<const ByteView> names) {
  return pack_visited(kv_type_of(record.type()), [&](const auto& visit) {
    for (const auto name : names) {
      if (const auto value = record.find(name)) {
        visit(name, *value);
      }
    }
  });
}

}  // namespace kvorum::node
