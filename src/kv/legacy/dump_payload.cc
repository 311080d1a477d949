#include "kv/legacy/dump_payload.h"

#include <cmath>
#include <utility>

#include "base/checksum.h"
#include "base/codec.h"
#include "base/work_containers.h"
#include "kv/storage/string_value.h"

namespace kvorum::kv::legacy {
namespace {

constexpr ByteView kPayloadMark = "kv1";
constexpr std::size_t kPayloadTailBytes = kPayloadMark.size() + sizeof(std::uint64_t);

}  // namespace

Bytes make_payload(const Table& table, const Row& row) {
  Bytes dumped(1, static_cast<char>(row.type()));
  if (row.is_paged()) {
    dumped += StringValue(table, &row).read();
  } else if (const auto* const large = table.large(row)) {
    const Elements elements(*large);
    auto whole = Packed::emptied(elements);
    whole.reserve(large->value_bytes() + Elements::kHeadBytes);
    for (const auto& element : elements) {
      whole.append(element);
    }
    dumped.reserve(1 + whole.bytes().size() + kPayloadTailBytes);
    work::in_steps(whole.bytes(), [&dumped](ByteView piece) { dumped += piece; });
  } else {
    dumped += row.value();
  }
  dumped += kPayloadMark;
  put_fixed(dumped, checksum(dumped));
  return dumped;
}

std::optional<Packed> read_collection(Type type, ByteView bytes) {
  Reader reader(bytes);
  const auto count = reader.fixed<std::uint32_t>();
  reader.fixed<std::uint8_t>();
  Packed value(type);
  work::Set<ByteView> names;
  double last = -INFINITY;
  for (std::uint32_t i = 0; i < count && reader.ok(); ++i) {
    const auto score = type == Type::kZset ? reader.fixed<double>() : 0;
    const auto name = reader.bytes();
    if (type == Type::kZset) {
      if (!(score >= last)) {
        return std::nullopt;
      }
      last = score;
      value.append(Element{name, {}, score});
    } else {
      value.append(name, type == Type::kHash ? reader.bytes() : ByteView());
    }
    if (type != Type::kList && !names.insert(name).second) {
      return std::nullopt;
    }
  }
  return reader.done() && count > 0 ? std::optional(std::move(value)) : std::nullopt;
}

std::optional<ByteView> open_payload(ByteView payload) {
  if (payload.size() <= kPayloadTailBytes) {
    return std::nullopt;
  }
  const auto summed = payload.substr(0, payload.size() - sizeof(std::uint64_t));
  const bool intact =
      summed.ends_with(kPayloadMark) &&
      Reader(payload.substr(summed.size())).fixed<std::uint64_t>() == checksum(summed) &&
      has_payload(static_cast<Type>(payload.front()));
  return intact ? std::optional(payload.substr(0, payload.size() - kPayloadTailBytes))
                : std::nullopt;
}

}  // namespace kvorum::kv::legacy
