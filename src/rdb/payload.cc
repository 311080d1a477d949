#include "rdb/payload.h"

#include "base/work.h"
#include "rdb/input.h"
#include "rdb/writer.h"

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

struct PayloadBody {
  unsigned version = 0;
  ByteView bytes;
};

std::optional<PayloadBody> checked_body(ByteView payload, ZeroChecksum zero, Versions versions) {
  constexpr auto kFooterBytes = sizeof(std::uint16_t) + sizeof(std::uint64_t);
  if (payload.size() < kFooterBytes) {
    return std::nullopt;
  }
  Reader footer(payload.substr(payload.size() - kFooterBytes));
  const auto version = footer.fixed<std::uint16_t>();
  const auto summed = payload.substr(0, payload.size() - sizeof(std::uint64_t));
  const auto sum = footer.fixed<std::uint64_t>();
  const bool has_sum = sum != 0 || zero == ZeroChecksum::kRefuse;
  const bool is_accepted =
      version != 0 && (versions == Versions::kAll || version <= 14 || version == kValkeyVersion);
  if (!is_accepted || (has_sum && sum != payload_checksum(summed))) {
    return std::nullopt;
  }
  return PayloadBody{version, payload.substr(0, payload.size() - kFooterBytes)};
}

}  // namespace

std::optional<EncodedValue> open_payload(ByteView payload, ZeroChecksum zero, Versions versions) {
  const auto body = checked_body(payload, zero, versions);
  if (!body || body->bytes.empty()) {
    return std::nullopt;
  }
  return EncodedValue{static_cast<Encoding>(payload.front()), body->version, body->bytes.substr(1)};
}

Bytes library_payload(const std::vector<ByteView>& texts) {
  constexpr std::uint16_t kFirstVersionWithFunctions = 10;
  Bytes payload;
  for (const auto text : texts) {
    put_fixed(payload, Opcode::kLibrary);
    put_string(payload, text);
  }
  put_fixed(payload, kFirstVersionWithFunctions);
  put_fixed(payload, payload_checksum(payload));
  return payload;
}

Result<std::vector<Bytes>> open_library_payload(ByteView payload, std::size_t max_text_bytes) {
  const auto body = checked_body(payload, ZeroChecksum::kRefuse, Versions::kAll);
  if (!body) {
    return fail(ErrorCode::kGeneric, "payload version or checksum are wrong");
  }
  const ReadOptions options{max_text_bytes};
  Input input(body->bytes, options);
  std::vector<Bytes> texts;
  for (ValueInfo all; !input.rest().empty();) {
    if (input.fixed<Opcode>() != Opcode::kLibrary) {
      return fail(ErrorCode::kGeneric, "given type is not a function");
    }
    Bytes buffer;
    input.count(all, texts.emplace_back(input.string(buffer)).size());
    if (!input.ok()) {
      return input.error().code == ErrorCode::kTooLong
                 ? fail(ErrorCode::kTooLong)
                 : fail(ErrorCode::kGeneric, "can not read payload");
    }
  }
  return texts;
}

void seal_payload(Bytes& payload) {
  const auto encoding = static_cast<Encoding>(payload.front());
  const std::uint16_t version = encoding == Encoding::kHashWithTtls            ? 12
                                : encoding == Encoding::kStreamWithActiveTimes ? 11
                                : encoding == Encoding::kStreamWithCounters    ? 10
                                                                               : 9;
  put_fixed(payload, version);
  put_fixed(payload, payload_checksum(payload));
}

}  // namespace kvorum::rdb
