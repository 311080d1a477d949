#include "rdb/payload.h"

#include "base/work.h"

namespace kvorum::rdb {
namespace {

std::uint64_t payload_checksum(ByteView bytes) {
  Checksum checksum;
  work::in_steps(bytes, [&checksum](ByteView piece) {
    checksum.add(piece);
    work::charge_bytes(6 * piece.size());
  });
  return checksum.value();
}

}  // namespace

std::optional<EncodedValue> open_payload(ByteView payload) {
  constexpr auto kFooterBytes = sizeof(std::uint16_t) + sizeof(std::uint64_t);
  if (payload.size() <= kFooterBytes) {
    return std::nullopt;
  }
  Reader footer(payload.substr(payload.size() - kFooterBytes));
  const auto version = footer.fixed<std::uint16_t>();
  const auto summed = payload.substr(0, payload.size() - sizeof(std::uint64_t));
  if (!is_known_version(version) || footer.fixed<std::uint64_t>() != payload_checksum(summed)) {
    return std::nullopt;
  }
  return EncodedValue{static_cast<Encoding>(payload.front()), version,
                      payload.substr(1, payload.size() - 1 - kFooterBytes)};
}

void seal_payload(Bytes& payload) {
  const auto encoding = static_cast<Encoding>(payload.front());
  const std::uint16_t version = encoding == Encoding::kStreamWithActiveTimes ? 11
                                : encoding == Encoding::kStreamWithCounters  ? 10
                                                                             : 9;
  put_fixed(payload, version);
  put_fixed(payload, payload_checksum(payload));
}

}  // namespace kvorum::rdb
