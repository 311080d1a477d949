// Files into memory, plain or gzipped.
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zlib.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <memory>
#include <optional>

#include "base/text_in.h"
#include "check/input/parts.h"

namespace kvorum::check {
namespace {

constexpr unsigned kPiece = 1U << 20;
constexpr unsigned kInflatedBytes = 1U << 16;  // at a time

std::unexpected<Error> too_large(const std::string& name) {
  return fail(ErrorCode::kTooLong, "{}: larger than the limit of 4 GiB", name);
}

// EDN begins with '#' too: a set, a tagged collection or a discarded form.
bool is_comment(std::string_view line) {
  return line.starts_with("# ") || (line.starts_with('#') && !line.starts_with("#_") &&
                                    line.find_first_of("{[(") == std::string_view::npos);
}

// The lines stay, so that errors have the right line numbers.
void blank_leading_comments(std::string& text) {
  for (std::string_view rest = text; !rest.empty();) {
    const auto line = trim(take_line(rest));
    if (is_comment(line)) {
      std::fill_n(text.begin() + (line.data() - text.data()), line.size(), ' ');
    } else if (!line.empty()) {
      return;
    }
  }
}

Result<PaddedText> pad(std::string bytes, const std::string& name) {
  auto in = text_in(std::move(bytes));
  if (!in) {
    return fail(in.error().code, "{}: {}", name, in.error().detail);
  }
  blank_leading_comments(*in);
  PaddedText text{std::move(*in), 0};
  text.size = text.bytes.size();
  text.bytes.append(kPadding, ' ');
  return text;
}

// Appends what a piece of a gzip file holds, and returns zlib's status. gzread() would not do: it
// silently drops whatever follows the last intact member.
int inflate_piece(z_stream& stream, std::string_view piece, int status, std::string& bytes) {
  stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(piece.data()));
  stream.avail_in = static_cast<uInt>(piece.size());
  while (bytes.size() <= kMaxBytes) {
    if (status == Z_STREAM_END) {  // another member may follow, or the padding of a tape archive
      if (piece.find_first_not_of('\0', piece.size() - stream.avail_in) == std::string_view::npos) {
        break;
      }
      inflateReset(&stream);
    }
    std::array<char, kInflatedBytes> out;
    stream.next_out = reinterpret_cast<Bytef*>(out.data());
    stream.avail_out = out.size();
    status = inflate(&stream, Z_NO_FLUSH);
    const std::string_view text(out.data(), out.size() - stream.avail_out);
    bytes += text;
    if ((status != Z_OK && status != Z_STREAM_END) || text.find('\0') != std::string_view::npos) {
      break;
    }
  }
  return status == Z_BUF_ERROR ? Z_OK : status;  // it needs the next piece
}

Result<PaddedText> read_all(std::FILE* file, std::size_t expected_bytes, const std::string& path) {
  z_stream stream{};
  int status = inflateInit2(&stream, 16 + MAX_WBITS);  // 16: with gzip's header and checksum
  const std::unique_ptr<z_stream, int (*)(z_stream*)> end(&stream, inflateEnd);
  std::string bytes;
  bytes.reserve(expected_bytes + kPadding);
  std::string buffer(kPiece, '\0');
  std::optional<bool> is_gzip;
  while (const auto count = std::fread(buffer.data(), 1, kPiece, file)) {
    const std::string_view piece(buffer.data(), count);
    const auto before = bytes.size();
    is_gzip = is_gzip.value_or(piece.starts_with("\x1f\x8b"));
    if (*is_gzip) {
      status = inflate_piece(stream, piece, status, bytes);
    } else {
      bytes += piece;
    }
    if (status != Z_OK && status != Z_STREAM_END) {
      return fail(ErrorCode::kCorrupt, "{}: the gzip data are damaged", path);
    }
    if (bytes.size() > kMaxBytes) {
      return too_large(path);
    }
    if (bytes.find('\0', before) != std::string::npos) {
      return pad(std::move(bytes), path);  // which refuses it
    }
  }
  if (std::ferror(file) != 0) {
    return fail(ErrorCode::kIo, "{}: {}", path, std::strerror(errno));
  }
  if (is_gzip.value_or(false) && status != Z_STREAM_END) {
    return fail(ErrorCode::kCorrupt, "{}: the gzip data end too early", path);
  }
  return pad(std::move(bytes), path);
}

}  // namespace

Result<PaddedText> read_file(const std::string& path) {
  const int fd = path == "-" ? ::dup(STDIN_FILENO) : ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(fd < 0 ? nullptr : ::fdopen(fd, "rb"),
                                                             std::fclose);
  struct stat about {};
  if (!file || ::fstat(fd, &about) != 0) {
    return fail(ErrorCode::kIo, "{}: {}", path, std::strerror(errno));
  }
  if (S_ISDIR(about.st_mode)) {
    return fail(ErrorCode::kIo, "{}: it is a directory", path);
  }
  const auto size = static_cast<std::size_t>(about.st_size);
  return size > kMaxBytes ? too_large(path) : read_all(file.get(), size, path);
}

Result<PaddedText> padded(std::string_view bytes, const std::string& name) {
  return pad(std::string(bytes), name);
}

}  // namespace kvorum::check
