// Reads the numbers and strings of RDB from untrusted bytes. After the first error, every read
// returns zero or an empty string.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "base/codec.h"
#include "base/error.h"
#include "rdb/value.h"

namespace kvorum::rdb {

struct ReadOptions {
  // Of one value, uncompressed. A larger one is the error kTooLong.
  std::uint64_t max_value_bytes = UINT64_MAX;
  // Called after about every megabyte, with the unread input. An error stops the reader.
  std::function<Result<void>(ByteView rest)> on_progress = nullptr;
  // Also reads what servers load but no longer write: zipmaps, the field TTLs of Redis 7.4's
  // previews, and streams with a wrong length. RESTORE refuses these.
  bool accepts_obsolete = false;
};

class Input {
 public:
  static constexpr std::size_t kProgressBytes = std::size_t{1} << 20;

  // Borrows both.
  Input(ByteView bytes, const ReadOptions& options) : rest_(bytes), options_(options) {}

  [[gnu::always_inline]] ByteView take(std::uint64_t count) {
    if (count > rest_.size() || unreported_ >= kProgressBytes) [[unlikely]] {
      check_and_report(count);
    }
    if (!ok()) {
      return {};
    }
    const ByteView taken(rest_.data(), count);
    rest_.remove_prefix(count);
    unreported_ += count;
    return taken;
  }
  template <class Number>
  Number fixed() {
    return Reader(take(sizeof(Number))).fixed<Number>();
  }
  std::uint64_t length() { return length_after(fixed<std::uint8_t>()); }
  // The result points into the input or into `buffer`.
  ByteView string(Bytes& buffer);
  // Returns its uncompressed size. A very long string is not decompressed.
  std::uint64_t skip_string();

  // Adds a string of that size to the value, and checks the limit.
  void count(ValueInfo& value, std::uint64_t bytes);

  // Records the error kCorrupt, unless there is one already.
  void reject(std::string reason) { stop({ErrorCode::kCorrupt, std::move(reason)}); }
  void stop(Error error);
  bool ok() const { return !error_; }
  const Error& error() const { return *error_; }
  bool is_truncated() const { return truncated_; }
  ByteView rest() const { return rest_; }
  bool accepts_obsolete() const { return options_.accepts_obsolete; }

 private:
  // Rejects a read beyond the end, and reports progress.
  void check_and_report(std::uint64_t count);
  std::uint64_t length_after(std::uint8_t first);
  ByteView decompress(ByteView compressed, std::uint64_t size, Bytes& buffer);

  ByteView rest_;
  const ReadOptions& options_;
  std::optional<Error> error_;
  bool truncated_ = false;
  std::uint64_t unreported_ = 0;
};

}  // namespace kvorum::rdb
