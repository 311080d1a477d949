#include "importer/target/long_string.h"

#include <algorithm>
#include <string>

namespace kvorum::app::importer {

void write_in_pieces(ByteView key, ByteView value, std::size_t max_value_bytes,
                     const std::function<void(Arguments)>& emit) {
  constexpr std::size_t kZeroRunBytes = 1024;
  const auto piece_bytes = std::clamp<std::size_t>(max_value_bytes, 1, kStringPieceBytes);
  const auto write = [&](std::size_t begin, std::size_t end) {
    const auto offset = std::to_string(begin);
    const ByteView request[] = {"SETRANGE", key, offset, value.substr(begin, end - begin)};
    emit(request);
  };
  if (!value.empty()) {
    write(value.size() - 1, value.size());
    value.remove_suffix(1);
  }
  for (auto begin = value.find_first_not_of('\0'); begin != ByteView::npos;) {
    const auto limit = std::min(value.size(), begin + piece_bytes);
    auto end = begin;
    while (end < limit) {
      const auto run = value.substr(end, std::min(kZeroRunBytes, limit - end));
      const auto last = run.find_last_not_of('\0');
      if (last == ByteView::npos) {
        break;
      }
      end += last + 1;
    }
    write(begin, end);
    begin = value.find_first_not_of('\0', end);
  }
}

}  // namespace kvorum::app::importer
