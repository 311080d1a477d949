// Lua's patterns, with every step counted: a pattern can take a time that is exponential in its
// length.
#pragma once

#include <array>
#include <cstddef>

#include "base/bytes.h"
#include "script/lib/lua.h"

namespace kvorum::script {

class Matcher {
 public:
  static constexpr std::size_t kNone = Bytes::npos;

  // `anchors`: a caret in front ties the match to its place.
  Matcher(lua_State* lua, ByteView text, ByteView pattern, bool anchors = true);

  bool is_anchored() const { return anchored_; }
  // Where the match that begins there ends; kNone: none does.
  std::size_t match(std::size_t at);
  // The captures of the last match onto the stack, or the whole of it where the pattern has none.
  // `whole`: that match, from `at` to `end`, counts as a capture if there is no other.
  int push_captures(std::size_t at, std::size_t end, bool whole);
  void push_capture(std::size_t index, std::size_t at, std::size_t end);

 private:
  static constexpr std::size_t kCaptures = 32;
  static constexpr int kDeepest = 200;

  struct Capture {
    enum class Kind : std::uint8_t { kOpen, kClosed, kPlace };
    std::size_t at = 0;
    std::size_t size = 0;
    Kind kind = Kind::kOpen;
  };

  void count();
  char pattern_at(std::size_t p) const { return p < pattern_.size() ? pattern_[p] : '\0'; }
  std::size_t go(std::size_t at, std::size_t p, int depth);
  std::size_t item_end(std::size_t p);
  bool fits(std::size_t at, std::size_t p, std::size_t end) const;
  bool in_set(char c, std::size_t p, std::size_t end) const;
  std::size_t repeated(std::size_t at, std::size_t p, std::size_t end, int depth);
  std::size_t fewest(std::size_t at, std::size_t p, std::size_t end, int depth);
  std::size_t balanced(std::size_t at, std::size_t p);
  std::size_t repeat_capture(std::size_t at, char digit);
  std::size_t open_capture(std::size_t at, std::size_t p, Capture::Kind kind, int depth);
  std::size_t close_capture(std::size_t at, std::size_t p, int depth);

  lua_State* lua_;
  ByteView text_;
  ByteView pattern_;
  bool anchored_ = false;
  std::size_t steps_ = 0;
  std::size_t captured_ = 0;
  std::array<Capture, kCaptures> captures_;
};

}  // namespace kvorum::script
