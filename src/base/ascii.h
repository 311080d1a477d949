// Upper and lower case of ASCII letters, whatever the locale; other bytes stay as they are.
#pragma once

#include <algorithm>
#include <string>

#include "base/bytes.h"

namespace kvorum {

constexpr char lower(char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c; }
constexpr char upper(char c) { return c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c; }

inline std::string lower(ByteView word) {
  std::string out(word);
  std::transform(out.begin(), out.end(), out.begin(), [](char c) { return lower(c); });
  return out;
}

inline std::string upper(ByteView word) {
  std::string out(word);
  std::transform(out.begin(), out.end(), out.begin(), [](char c) { return upper(c); });
  return out;
}

// Whether they differ in nothing but case.
constexpr bool same_word(ByteView a, ByteView b) {
  constexpr int kCaseBit = 'a' - 'A';
  return std::equal(a.begin(), a.end(), b.begin(), b.end(), [](char x, char y) {
    return x == y || ((x ^ y) == kCaseBit && (x | kCaseBit) >= 'a' && (x | kCaseBit) <= 'z');
  });
}

}  // namespace kvorum
