#pragma once

#include <vector>

#include "base/bytes.h"

namespace kvorum {

// Takes the text before `end` off the front, and `end` too.
inline ByteView take_until(ByteView& text, char end) {
  const auto piece = text.substr(0, text.find(end));
  text.remove_prefix(piece.size() < text.size() ? piece.size() + 1 : text.size());
  return piece;
}

// What stands between single blanks.
inline std::vector<ByteView> split_words(ByteView text) {
  std::vector<ByteView> words;
  while (!text.empty()) {
    const auto end = text.find(' ');
    words.push_back(text.substr(0, end));
    text = end == ByteView::npos ? ByteView() : text.substr(end + 1);
  }
  return words;
}

}  // namespace kvorum
