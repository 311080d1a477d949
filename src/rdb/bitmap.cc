#include "rdb/bitmap.h"

#include <bit>

#include "base/codec.h"

namespace kvorum::rdb {
namespace {

// The format has buckets of 2^32 bits, which consist of containers of 2^16 bits.
class RoaringReader {
 public:
  RoaringReader(ByteView compressed, std::uint64_t size, Bytes* out)
      : in_(compressed), bits_(size * 8), out_(out) {}

  bool read() {
    for (auto left = in_.fixed<std::uint64_t>(); left > 0 && ok(); --left) {
      read_bucket(std::uint64_t{in_.fixed<std::uint32_t>()} << 32);
    }
    return ok() && in_.done();
  }

 private:
  static constexpr std::uint32_t kCookieWithoutRuns = 12346;
  static constexpr std::uint32_t kCookieWithRuns = 12347;
  static constexpr std::size_t kMinContainersWithOffsets = 4;
  static constexpr std::uint32_t kMaxArrayBits = 4096;
  static constexpr std::uint64_t kContainerBits = std::uint64_t{1} << 16;

  bool ok() const { return is_valid_ && in_.ok(); }

  void read_bucket(std::uint64_t base) {
    const auto cookie = in_.fixed<std::uint32_t>();
    const bool has_runs = (cookie & 0xffff) == kCookieWithRuns;
    is_valid_ = has_runs || cookie == kCookieWithoutRuns;
    const std::size_t count = has_runs ? (cookie >> 16) + 1 : in_.fixed<std::uint32_t>();
    const auto run_flags = in_.take(has_runs ? (count + 7) / 8 : 0);
    Reader headers(in_.take(4 * count));
    in_.take(!has_runs || count >= kMinContainersWithOffsets ? 4 * count : 0);
    for (std::size_t i = 0; i < count && ok(); ++i) {
      const auto first = base + headers.fixed<std::uint16_t>() * kContainerBits;
      const auto set_bits = headers.fixed<std::uint16_t>() + 1U;
      if (has_runs && (static_cast<unsigned char>(run_flags[i / 8]) >> i % 8 & 1) != 0) {
        read_runs(first);
      } else if (set_bits <= kMaxArrayBits) {
        for (auto left = set_bits; left > 0 && ok(); --left) {
          set(first + in_.fixed<std::uint16_t>(), 1);
        }
      } else {
        read_words(first);
      }
    }
  }

  void read_runs(std::uint64_t first) {
    for (auto left = in_.fixed<std::uint16_t>(); left > 0 && ok(); --left) {
      const auto start = first + in_.fixed<std::uint16_t>();
      set(start, in_.fixed<std::uint16_t>() + 1U);
    }
  }

  void read_words(std::uint64_t first) {
    for (std::uint64_t at = 0; at < kContainerBits && ok(); at += 64) {
      for (auto word = in_.fixed<std::uint64_t>(); word != 0; word &= word - 1) {
        set(first + at + std::countr_zero(word), 1);
      }
    }
  }

  // Bits must ascend, which limits the work to the size of the string.
  void set(std::uint64_t bit, std::uint64_t count) {
    if (bit < next_ || bit >= bits_ || count > bits_ - bit) {
      is_valid_ = false;
      return;
    }
    next_ = bit + count;
    while (out_ != nullptr && bit < next_) {
      const bool is_whole_byte = bit % 8 == 0 && next_ - bit >= 8;
      auto& byte = (*out_)[bit / 8];
      byte = static_cast<char>(byte | (is_whole_byte ? 0xff : 0x80 >> bit % 8));
      bit += is_whole_byte ? 8 : 1;
    }
  }

  Reader in_;
  std::uint64_t bits_;
  Bytes* out_;
  std::uint64_t next_ = 0;
  bool is_valid_ = true;
};

}  // namespace

bool expand_bitmap(ByteView compressed, std::uint64_t size, Bytes* out) {
  if (out != nullptr) {
    out->assign(size, '\0');
  }
  return RoaringReader(compressed, size, out).read();
}

}  // namespace kvorum::rdb
