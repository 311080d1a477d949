// The constants of RDB, the format of Redis' snapshot files and DUMP payloads.
#pragma once

#include <cstdint>

#include "base/bytes.h"

namespace kvorum::rdb {

// Redis and Valkey share the versions up to 11. Valkey's own begin at 80.
// A later version than these is read as far as its record types are known.
inline constexpr unsigned kNewestRedisVersion = 17;
inline constexpr unsigned kValkeyVersion = 80;
inline constexpr unsigned kNewestValkeyVersion = 81;

constexpr bool is_valkey(unsigned version) { return version >= kValkeyVersion; }
constexpr bool is_later_version(unsigned version) {
  return version > (is_valkey(version) ? kNewestValkeyVersion : kNewestRedisVersion);
}
constexpr bool has_hash_templates(unsigned version) { return version >= 15 && !is_valkey(version); }
// Bitmaps, the TTLs of set members, and NO-EVICT.
constexpr bool has_bitmaps(unsigned version) { return version >= 16 && !is_valkey(version); }
constexpr bool has_path_hashes(unsigned version) { return version > kValkeyVersion; }

// The byte before a key, or at the start of a payload.
enum class Encoding : std::uint8_t {
  kString = 0,
  kList = 1,
  kSet = 2,
  kZsetWithTextScores = 3,
  kHash = 4,
  kZset = 5,
  kModule = 7,
  kHashZipmap = 9,
  kListZiplist = 10,
  kSetIntset = 11,
  kZsetZiplist = 12,
  kHashZiplist = 13,
  kListOfZiplists = 14,
  kStream = 15,
  kHashListpack = 16,
  kZsetListpack = 17,
  kListOfListpacks = 18,
  kStreamWithCounters = 19,
  kSetListpack = 20,
  kStreamWithActiveTimes = 21,
  kValkeyHashWithTtls = 22,  // in Redis, the preview of kHashWithTtls
  kPreviewHashListpackWithTtls = 23,
  kValkeyPathHash = 23,
  kHashWithTtls = 24,
  kHashListpackWithTtls = 25,
  kStreamWithProducers = 26,
  kStreamWithReleased = 27,
  kArray = 28,
  // Hashes whose field names precede their values, or are those of an Opcode::kHashTemplate.
  kHashListpackWithNames = 29,
  kHashListpackOfTemplate = 30,
  kHashWithNames = 31,
  kHashOfTemplate = 32,
  kBitmap = 33,
  kSetListpackWithTtls = 34,
  kSetWithTtls = 35,
};

// The records of a file that are not keys.
enum class Opcode : std::uint8_t {
  kEnterpriseIdleTime = 107,
  kNoEvict = 241,
  kHashTemplate = 242,  // in Valkey, a replicated command
  kKeyMetadata = 243,   // in Valkey, a slot migration in progress
  kSlotSizes = 244,
  kLibrary = 245,
  kPreviewLibrary = 246,
  kModuleData = 247,
  kIdleTime = 248,
  kFrequency = 249,
  kProperty = 250,
  kTableSizes = 251,
  kDeadlineMs = 252,
  kDeadlineSeconds = 253,
  kDatabase = 254,
  kEnd = 255,
};

// The first byte of a length that follows in 4 or 8 big-endian bytes.
inline constexpr std::uint8_t kLength32 = 0x80;
inline constexpr std::uint8_t kLength64 = 0x81;

// The flags of a stream entry.
inline constexpr std::int64_t kEntryDeleted = 1;
inline constexpr std::int64_t kEntryHasNodeFields = 2;

// A snapshot of unknown length is sent between two copies of a random delimiter.
inline constexpr std::size_t kDelimiterBytes = 40;

// CRC-64 with the Jones polynomial.
class Checksum {
 public:
  void add(ByteView bytes);
  std::uint64_t value() const { return crc_; }

 private:
  std::uint64_t crc_ = 0;
};

}  // namespace kvorum::rdb
