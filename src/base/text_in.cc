#include "base/text_in.h"

#include <utf8.h>

#include <algorithm>
#include <array>
#include <istream>
#include <utility>

namespace kvorum {

std::size_t text_prefix_bytes(ByteView bytes) {
  const auto text = bytes.substr(0, bytes.find('\0'));
  return static_cast<std::size_t>(utf8::find_invalid(text.begin(), text.end()) - text.begin());
}

Result<Bytes> text_in(Bytes bytes) {
  if (const auto valid = text_prefix_bytes(bytes); valid < bytes.size()) {
    const auto line = 1 + std::ranges::count(ByteView(bytes).substr(0, valid), '\n');
    return fail(ErrorCode::kSyntax,
                "not UTF-8 text{}: convert it to UTF-8, or unpack it if it is an archive",
                line == 1 ? "" : fmt::format(" in line {}", line));
  }
  const auto first_line = ByteView(bytes).substr(0, bytes.find('\n'));
  if (const auto at = first_line.find('\r'); at != ByteView::npos && at + 1 < first_line.size()) {
    return fail(ErrorCode::kSyntax, "its lines end in CR: convert them to LF or CR LF");
  }
  if (utf8::starts_with_bom(bytes.begin(), bytes.end())) {
    bytes.erase(0, sizeof utf8::bom);
  }
  return bytes;
}

Result<Bytes> read_text(std::istream& in, std::size_t max_bytes) {
  Bytes bytes;
  for (std::array<char, 4096> block{}; in && bytes.size() <= max_bytes;) {
    in.read(block.data(), block.size());
    bytes.append(block.data(), static_cast<std::size_t>(in.gcount()));
  }
  if (in.bad()) {
    return fail(ErrorCode::kIo, "it cannot be read");
  }
  if (bytes.size() > max_bytes) {
    const bool in_mib = max_bytes >= 1 << 20;
    return fail(ErrorCode::kTooLong, "larger than the limit of {} {}",
                max_bytes >> (in_mib ? 20 : 10), in_mib ? "MiB" : "KiB");
  }
  return text_in(std::move(bytes));
}

}  // namespace kvorum
