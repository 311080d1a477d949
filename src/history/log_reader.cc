#include <fcntl.h>
#include <zlib.h>

#include <algorithm>
#include <utility>

#include "history/log_file.h"
#include "model/cluster/peer_codec.h"
#include "model/command.h"

namespace kvorum::history {
namespace {

// A larger window would read more of the entries that are skipped.
constexpr std::size_t kLogWindowBytes = std::size_t{16} << 10;
constexpr std::size_t kLogChecksumBytes = sizeof(std::uint64_t);
constexpr std::uint64_t kMaxDeflateRatio = 1032;

template <std::size_t Type = 0>
std::optional<LogFrame> decode_log_frame(std::uint8_t type, ByteView payload) {
  if constexpr (Type == std::variant_size_v<LogFrame>) {
    return std::nullopt;
  } else if (type == Type) {
    return decode_message<std::variant_alternative_t<Type, LogFrame>>(payload);
  } else {
    return decode_log_frame<Type + 1>(type, payload);
  }
}

std::optional<Bytes> inflate_log_entries(ByteView compressed, std::uint64_t bytes) {
  if (bytes > std::min<std::uint64_t>(kMaxInflatedBytes, kMaxDeflateRatio * compressed.size())) {
    return std::nullopt;
  }
  Bytes inflated(bytes, '\0');
  uLongf size = bytes;
  const auto status =
      ::uncompress(reinterpret_cast<Bytef*>(inflated.data()), &size,
                   reinterpret_cast<const Bytef*>(compressed.data()), compressed.size());
  return status == Z_OK && size == bytes ? std::optional(std::move(inflated)) : std::nullopt;
}

}  // namespace

std::optional<std::vector<Entry>> decode_entries(ByteView bytes, Index first, Index last) {
  std::vector<Entry> entries;
  for (Reader reader(bytes); !reader.done();) {
    const auto expected = first + entries.size();
    entries.push_back(decode_entry(reader));
    if (!reader.ok() || entries.back().index != expected) {
      return std::nullopt;
    }
  }
  return first + entries.size() == last.next() ? std::optional(std::move(entries)) : std::nullopt;
}

Result<LogReader> LogReader::open(const std::filesystem::path& path) {
  return File::open(path, O_RDONLY).and_then([](File file) { return open(std::move(file)); });
}

Result<LogReader> LogReader::open(File file) {
  LogReader reader(std::move(file));
  return reader.file_.size()
      .and_then([&](std::uint64_t size) {
        reader.size_ = size;
        return reader.read_header();
      })
      .transform([&] { return std::move(reader); });
}

std::unexpected<Error> LogReader::damage_at(std::uint64_t offset) const {
  return fail(ErrorCode::kCorrupt, "{} is damaged in the frame at byte {}", path().string(),
              offset);
}

// The view is shorter than `count` at the end of the file, and valid until the next call.
Result<ByteView> LogReader::read(std::uint64_t offset, std::size_t count) {
  const auto left = size_ - std::min(offset, size_);
  count = std::min(count, left);
  if (offset < window_offset_ || offset + count > window_offset_ + window_.size()) {
    window_offset_ = offset;
    const auto wanted = std::min(std::max(count, kLogWindowBytes), left);
    if (auto filled = file_.read(offset, wanted, window_); !filled) {
      return std::unexpected(std::move(filled.error()));
    }
  }
  return ByteView(window_).substr(offset - window_offset_, count);
}

Result<std::uint64_t> LogReader::read_checksum_before(std::uint64_t offset) {
  return read(offset - kLogChecksumBytes, kLogChecksumBytes).transform([](ByteView bytes) {
    return Reader(bytes).fixed<std::uint64_t>();
  });
}

Result<bool> LogReader::is_zero_from(std::uint64_t offset) {
  for (std::size_t step = kLogChecksumBytes; offset < size_; step = kLogWindowBytes) {
    const auto bytes = read(offset, step);
    if (!bytes || bytes->find_first_not_of('\0') != ByteView::npos) {
      return bytes.transform([](ByteView) { return false; });
    }
    offset += step;
  }
  return true;
}

// Returns nothing for a torn frame. After a power failure, zeros can replace its missing part.
Result<std::optional<node::FrameHead>> LogReader::read_head(std::uint64_t offset) {
  const auto bytes = read(offset, node::FrameHead::kBytes);
  if (!bytes || bytes->size() < node::FrameHead::kBytes) {
    return bytes.transform([](ByteView) { return std::optional<node::FrameHead>(); });
  }
  const auto head = node::FrameHead::read(*bytes);
  if (head && offset + head->frame_bytes() > size_) {
    return std::nullopt;
  }
  const auto is_torn =
      is_zero_from(offset + node::FrameHead::kBytes + (head ? head->payload_bytes : 0));
  if (is_torn && !*is_torn && !head) {
    return damage_at(offset);
  }
  return is_torn.transform([&](bool torn) { return torn ? std::nullopt : head; });
}

// Advances `place` past the frame.
Result<ByteView> LogReader::read_payload(Place& place, const node::FrameHead& head) {
  return read(place.offset, head.frame_bytes()).and_then([&](ByteView frame) -> Result<ByteView> {
    const auto payload =
        frame.size() == head.frame_bytes() ? node::open_frame(frame, place.checksum) : std::nullopt;
    if (!payload) {
      return damage_at(place.offset);
    }
    place.offset += frame.size();
    return *payload;
  });
}

// Returns false if the frame is torn.
Result<bool> LogReader::skip_compressed(Place& place) {
  const auto head = read_head(place.offset);
  if (!head || !*head) {
    return head.transform([](const auto&) { return false; });
  }
  if ((*head)->type != kCompressedFrameType) {
    return damage_at(place.offset);
  }
  place.offset += (*head)->frame_bytes();
  return read_checksum_before(place.offset).transform([&](std::uint64_t stored) {
    place.checksum = stored;
    return true;
  });
}

Result<void> LogReader::read_header() {
  end_.offset = kLogSignature.size() + sizeof kLogFormat;
  const auto bytes = read(0, end_.offset);
  if (!bytes) {
    return std::unexpected(bytes.error());
  }
  Reader reader(*bytes);
  const auto signature = reader.take(kLogSignature.size());
  const auto format = reader.fixed<std::uint16_t>();
  if (!reader.ok() || signature != kLogSignature) {
    return fail(ErrorCode::kCorrupt, "{} is not the log of a kvorum history", path().string());
  }
  if (format != kLogFormat) {
    return fail(ErrorCode::kFormat, "{} has format {}, and this program reads format {}",
                path().string(), format, kLogFormat);
  }
  return next().and_then([this](std::optional<LogFrame> frame) -> Result<void> {
    if (!frame) {
      return damage_at(end_.offset);
    }
    header_ = std::get<LogHeader>(std::move(*frame));
    start_ = end_;
    return {};
  });
}

Result<std::optional<LogFrame>> LogReader::next() {
  auto place = end_;
  const auto head = read_head(place.offset);
  if (!head || !*head) {
    return head.transform([](const auto&) { return std::optional<LogFrame>(); });
  }
  const auto payload = read_payload(place, **head);
  if (!payload) {
    return std::unexpected(payload.error());
  }
  auto frame = decode_log_frame((*head)->type, *payload);
  if (!frame || std::holds_alternative<LogHeader>(*frame) != (start_.offset == 0)) {
    return damage_at(end_.offset);
  }
  if (auto* entries = std::get_if<LogEntries>(&*frame)) {
    entries->offset = place.offset;
    if (const auto skipped = skip_compressed(place); !skipped || !*skipped) {
      return skipped.transform([](bool) { return std::optional<LogFrame>(); });
    }
  }
  end_ = place;
  return frame;
}

Result<ByteView> LogReader::read_compressed(const LogEntries& entries) {
  const auto previous = read_checksum_before(entries.offset);
  const auto bytes = previous.and_then(
      [&](std::uint64_t) { return read(entries.offset, node::FrameHead::kBytes); });
  if (!bytes) {
    return bytes;
  }
  Place place{entries.offset, *previous};
  const auto head = node::FrameHead::read(*bytes);
  return head ? read_payload(place, *head) : damage_at(entries.offset);
}

Result<void> LogReader::check_entries(const LogEntries& entries) {
  return read_compressed(entries).transform([](ByteView) {});
}

Result<std::vector<Entry>> LogReader::read_entries(const LogEntries& entries) {
  if (!is_readable_version(entries.cluster_version)) {
    return fail(ErrorCode::kFormat, "{} has cluster version {}, and this program reads up to {}",
                path().string(), entries.cluster_version, kNewestVersion);
  }
  return read_compressed(entries).and_then([&](ByteView compressed) -> Result<std::vector<Entry>> {
    const auto bytes = inflate_log_entries(compressed, entries.inflated_bytes);
    auto decoded = bytes ? decode_entries(*bytes, entries.first, entries.last.index) : std::nullopt;
    if (!decoded || decoded->empty()) {
      return damage_at(entries.offset);
    }
    return std::move(*decoded);
  });
}

}  // namespace kvorum::history
