#include "rdb/format.h"

#include <array>
#include <cstring>

namespace kvorum::rdb {
namespace {

constexpr std::size_t kCrc64Step = 16;  // bytes that are looked up at once

// The n-th table has the CRC of each byte with n zeros after it.
constexpr auto kCrc64Tables = [] {
  constexpr std::uint64_t kReflectedPolynomial = 0x95ac9329ac4bc9b5;
  std::array<std::array<std::uint64_t, 256>, kCrc64Step> tables{};
  for (std::size_t byte = 0; byte < 256; ++byte) {
    std::uint64_t crc = byte;
    for (auto& table : tables) {
      for (int bit = 0; bit < 8; ++bit) {
        crc = crc >> 1 ^ (crc & 1) * kReflectedPolynomial;
      }
      table[byte] = crc;
    }
  }
  return tables;
}();

}  // namespace

void Checksum::add(ByteView bytes) {
  auto crc = crc_;
  for (; bytes.size() >= kCrc64Step; bytes.remove_prefix(kCrc64Step)) {
    std::uint64_t first = 0;
    std::memcpy(&first, bytes.data(), sizeof first);
    first ^= crc;
    crc = 0;
#pragma GCC unroll 8
    for (std::size_t i = 0; i < 8; ++i) {
      crc ^= kCrc64Tables[15 - i][first >> 8 * i & 0xff] ^
             kCrc64Tables[7 - i][static_cast<unsigned char>(bytes[8 + i])];
    }
  }
  for (const char byte : bytes) {
    crc = crc >> 8 ^ kCrc64Tables[0][(crc ^ static_cast<unsigned char>(byte)) & 0xff];
  }
  crc_ = crc;
}

}  // namespace kvorum::rdb
