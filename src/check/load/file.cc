// Files into memory, plain or gzipped.
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zlib.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <memory>

#include "base/text_in.h"
#include "check/load/parts.h"

namespace kvorum::check {
namespace {

constexpr unsigned kPiece = 1U << 20;

tl::unexpected<Error> too_large(const std::string& name) {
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

// zlib decompresses gzip data, and passes other data on unchanged.
Result<PaddedText> read_all(gzFile file, std::size_t expected_bytes, const std::string& path) {
  std::string bytes;
  bytes.reserve(expected_bytes + kPadding);
  std::string piece(kPiece, '\0');
  while (true) {
    const int count = ::gzread(file, piece.data(), kPiece);
    int status = Z_OK;
    ::gzerror(file, &status);
    if (status == Z_ERRNO) {
      return fail(ErrorCode::kIo, "{}: {}", path, std::strerror(errno));
    }
    if (status != Z_OK) {
      return fail(ErrorCode::kCorrupt, "{}: the gzip data {}", path,
                  status == Z_BUF_ERROR ? "end too early" : "are damaged");
    }
    const std::string_view read(piece.data(), static_cast<std::size_t>(count));
    if (bytes.size() + read.size() > kMaxBytes) {
      return too_large(path);
    }
    bytes += read;
    if (read.empty() || read.find('\0') != std::string_view::npos) {  // pad() refuses the latter
      return pad(std::move(bytes), path);
    }
  }
}

}  // namespace

Result<PaddedText> read_file(const std::string& path) {
  const int fd = path == "-" ? ::dup(STDIN_FILENO) : ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  const std::unique_ptr<gzFile_s, int (*)(gzFile)> file(::gzdopen(fd, "rb"), ::gzclose);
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
