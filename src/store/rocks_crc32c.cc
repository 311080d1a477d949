// RocksDB's CRC32C by the processor's instruction. Debian builds RocksDB for processors without it,
// and looking bytes up in tables took a fifteenth of the processor time of a leaderless SET. The
// dynamic linker takes a program's function before a library's of the same name, so this one stands
// in for it; the checksums are the same.
#include <dlfcn.h>
#include <nmmintrin.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>

#include "base/check.h"

namespace rocksdb::crc32c {
namespace {

using Extending = std::uint32_t (*)(std::uint32_t, const char*, std::size_t);

// The processor overlaps three independent instructions, so a long input is read in three lanes.
constexpr std::size_t kLaneBytes = 2048;

// What each byte of the register becomes after a lane of zeros. A CRC is linear, so these add up.
using LaneTables = std::array<std::array<std::uint32_t, 256>, 4>;

__attribute__((target("sse4.2"))) LaneTables make_lane_tables() {
  LaneTables tables{};
  for (std::size_t place = 0; place < tables.size(); ++place) {
    for (std::uint64_t byte = 0; byte < tables[place].size(); ++byte) {
      std::uint64_t crc = byte << (8 * place);
      for (std::size_t at = 0; at < kLaneBytes; at += sizeof crc) {
        crc = _mm_crc32_u64(crc, 0);
      }
      tables[place][byte] = static_cast<std::uint32_t>(crc);
    }
  }
  return tables;
}

std::uint64_t skip_lane(std::uint64_t crc) {
  static const LaneTables kTables = make_lane_tables();
  return kTables[0][crc & 0xff] ^ kTables[1][crc >> 8 & 0xff] ^ kTables[2][crc >> 16 & 0xff] ^
         kTables[3][crc >> 24 & 0xff];
}

std::uint64_t word_at(const char* bytes) {
  std::uint64_t word = 0;
  std::memcpy(&word, bytes, sizeof word);
  return word;
}

__attribute__((target("sse4.2"))) std::uint32_t extend(std::uint32_t before, const char* bytes,
                                                       std::size_t size) {
  std::uint64_t crc = ~before;
  for (; size >= 3 * kLaneBytes; size -= 3 * kLaneBytes, bytes += 3 * kLaneBytes) {
    std::uint64_t second = 0;
    std::uint64_t third = 0;
    for (std::size_t at = 0; at < kLaneBytes; at += sizeof crc) {
      crc = _mm_crc32_u64(crc, word_at(bytes + at));
      second = _mm_crc32_u64(second, word_at(bytes + kLaneBytes + at));
      third = _mm_crc32_u64(third, word_at(bytes + 2 * kLaneBytes + at));
    }
    crc = skip_lane(skip_lane(crc) ^ second) ^ third;
  }
  for (; size >= sizeof crc; size -= sizeof crc, bytes += sizeof crc) {
    crc = _mm_crc32_u64(crc, word_at(bytes));
  }
  auto rest = static_cast<std::uint32_t>(crc);
  for (; size > 0; --size, ++bytes) {
    rest = _mm_crc32_u8(rest, static_cast<unsigned char>(*bytes));
  }
  return ~rest;
}

// The library's own, if the processor is too old.
Extending choose() {
  if (__builtin_cpu_supports("sse4.2") != 0) {
    return extend;
  }
  void* const found = dlsym(RTLD_NEXT, "_ZN7rocksdb6crc32c6ExtendEjPKcm");
  CHECK(found != nullptr, "RocksDB has no crc32c::Extend");
  return reinterpret_cast<Extending>(found);
}

}  // namespace

// The CRC32C of what `before` is the checksum of, and of these bytes behind it. Any thread.
std::uint32_t Extend(std::uint32_t before, const char* bytes, std::size_t size);

std::uint32_t Extend(std::uint32_t before, const char* bytes, std::size_t size) {
  static const Extending chosen = choose();
  return chosen(before, bytes, size);
}

}  // namespace rocksdb::crc32c
