#include "script/lib/pattern.h"

#include <cctype>

namespace kvorum::script {
namespace {

constexpr std::size_t kCountedAtOnce = 64;

bool in_class(char c, char name) {
  const auto byte = static_cast<unsigned char>(c);
  bool in = false;
  switch (std::tolower(static_cast<unsigned char>(name))) {
    case 'a':
      in = std::isalpha(byte) != 0;
      break;
    case 'c':
      in = std::iscntrl(byte) != 0;
      break;
    case 'd':
      in = std::isdigit(byte) != 0;
      break;
    case 'l':
      in = std::islower(byte) != 0;
      break;
    case 'p':
      in = std::ispunct(byte) != 0;
      break;
    case 's':
      in = std::isspace(byte) != 0;
      break;
    case 'u':
      in = std::isupper(byte) != 0;
      break;
    case 'w':
      in = std::isalnum(byte) != 0;
      break;
    case 'x':
      in = std::isxdigit(byte) != 0;
      break;
    case 'z':
      in = c == '\0';
      break;
    default:
      return c == name;
  }
  return in != (std::isupper(static_cast<unsigned char>(name)) != 0);
}

}  // namespace

// As in Lua 5.1, a zero byte ends the pattern.
Matcher::Matcher(lua_State* lua, ByteView text, ByteView pattern, bool anchors)
    : lua_(lua), text_(text), pattern_(pattern.substr(0, pattern.find('\0'))) {
  add_work(lua, pattern_.size() / kCopiedBytesPerWork);
  if (anchors && pattern_.starts_with('^')) {
    anchored_ = true;
    pattern_.remove_prefix(1);
  }
}

void Matcher::count() {
  if (++steps_ == kCountedAtOnce) {
    steps_ = 0;
    spend(lua_, 2 * kCountedAtOnce);
  }
}

std::size_t Matcher::match(std::size_t at) {
  captured_ = 0;
  return defer_error_handler(lua_, [&] { return go(at, 0, kDeepest); });
}

std::size_t Matcher::go(std::size_t at, std::size_t p, int depth) {
  if (depth == 0) {
    raise(lua_, "pattern too complex");
  }
  while (p < pattern_.size()) {
    count();
    const char next = pattern_at(p + 1);
    switch (pattern_[p]) {
      case '(':
        return next == ')' ? open_capture(at, p + 2, Capture::Kind::kPlace, depth)
                           : open_capture(at, p + 1, Capture::Kind::kOpen, depth);
      case ')':
        return close_capture(at, p + 1, depth);
      case '$':
        if (p + 1 == pattern_.size()) {
          return at == text_.size() ? at : kNone;
        }
        break;
      case '%':
        if (next == 'b' || std::isdigit(static_cast<unsigned char>(next)) != 0) {
          at = next == 'b' ? balanced(at, p + 2) : repeat_capture(at, next);
          p += next == 'b' ? 4 : 2;
          if (at == kNone) {
            return kNone;
          }
          continue;
        }
        if (next == 'f') {
          p += 2;
          if (pattern_at(p) != '[') {
            raise(lua_, "missing '[' after '%f' in pattern");
          }
          const auto end = item_end(p);
          const char before = at == 0 ? '\0' : text_[at - 1];
          const char here = at == text_.size() ? '\0' : text_[at];
          if (in_set(before, p, end - 1) || !in_set(here, p, end - 1)) {
            return kNone;
          }
          p = end;
          continue;
        }
        break;
      default:
        break;
    }
    const auto end = item_end(p);
    switch (pattern_at(end)) {
      case '?':
        if (fits(at, p, end)) {
          if (const auto found = go(at + 1, end + 1, depth - 1); found != kNone) {
            return found;
          }
        }
        p = end + 1;
        continue;
      case '*':
        return repeated(at, p, end, depth);
      case '+':
        return fits(at, p, end) ? repeated(at + 1, p, end, depth) : kNone;
      case '-':
        return fewest(at, p, end, depth);
      default:
        if (!fits(at++, p, end)) {
          return kNone;
        }
        p = end;
    }
  }
  return at;
}

// Behind the character, class or set that begins at p.
std::size_t Matcher::item_end(std::size_t p) {
  const char first = pattern_[p++];
  if (first == '%') {
    if (p == pattern_.size()) {
      raise(lua_, "malformed pattern (ends with '%')");
    }
    return p + 1;
  }
  if (first != '[') {
    return p;
  }
  const auto begin = p;
  p += pattern_at(p) == '^' ? 1 : 0;
  for (bool is_first = true; is_first || pattern_at(p) != ']'; is_first = false) {
    if (p >= pattern_.size()) {
      raise(lua_, "malformed pattern (missing ']')");
    }
    p += pattern_[p] == '%' && p + 1 < pattern_.size() ? 2 : 1;
  }
  add_work(lua_, p - begin);
  return p + 1;
}

bool Matcher::fits(std::size_t at, std::size_t p, std::size_t end) const {
  if (at >= text_.size()) {
    return false;
  }
  switch (pattern_[p]) {
    case '.':
      return true;
    case '%':
      return in_class(text_[at], pattern_[p + 1]);
    case '[':
      return in_set(text_[at], p, end - 1);
    default:
      return pattern_[p] == text_[at];
  }
}

// The set begins at p and its last bracket is at `end`.
bool Matcher::in_set(char c, std::size_t p, std::size_t end) const {
  const auto byte = static_cast<unsigned char>(c);
  const bool wanted = pattern_[p + 1] != '^';
  p += wanted ? 1 : 2;
  constexpr std::size_t kCountedItems = 256;
  for (std::size_t items = 1; p < end; ++items) {
    if (items % kCountedItems == 0) {
      add_work(lua_, kCountedItems);
    }
    if (pattern_[p] == '%') {
      if (in_class(c, pattern_[p + 1])) {
        return wanted;
      }
      p += 2;
    } else if (pattern_[p + 1] == '-' && p + 2 < end) {
      if (static_cast<unsigned char>(pattern_[p]) <= byte &&
          byte <= static_cast<unsigned char>(pattern_[p + 2])) {
        return wanted;
      }
      p += 3;
    } else if (pattern_[p++] == c) {
      return wanted;
    }
  }
  return !wanted;
}

std::size_t Matcher::repeated(std::size_t at, std::size_t p, std::size_t end, int depth) {
  std::size_t most = 0;
  for (; fits(at + most, p, end); ++most) {
    count();
  }
  for (++most; most > 0; --most) {
    if (const auto found = go(at + most - 1, end + 1, depth - 1); found != kNone) {
      return found;
    }
  }
  return kNone;
}

std::size_t Matcher::fewest(std::size_t at, std::size_t p, std::size_t end, int depth) {
  for (;; ++at) {
    if (const auto found = go(at, end + 1, depth - 1); found != kNone) {
      return found;
    }
    if (!fits(at, p, end)) {
      return kNone;
    }
  }
}

std::size_t Matcher::balanced(std::size_t at, std::size_t p) {
  if (p + 1 >= pattern_.size()) {
    raise(lua_, "unbalanced pattern");
  }
  if (at >= text_.size() || text_[at] != pattern_[p]) {
    return kNone;
  }
  for (int open = 1; ++at < text_.size();) {
    count();
    if (text_[at] == pattern_[p + 1]) {
      if (--open == 0) {
        return at + 1;
      }
    } else if (text_[at] == pattern_[p]) {
      ++open;
    }
  }
  return kNone;
}

std::size_t Matcher::repeat_capture(std::size_t at, char digit) {
  const auto index = static_cast<std::size_t>(digit - '1');
  if (digit == '0' || index >= captured_ || captures_[index].kind == Capture::Kind::kOpen) {
    raise(lua_, "invalid capture index");
  }
  const auto text = text_.substr(captures_[index].at, captures_[index].size);
  spend(lua_, text.size() / kBytesAStep);
  return text_.substr(at).starts_with(text) ? at + text.size() : kNone;
}

std::size_t Matcher::open_capture(std::size_t at, std::size_t p, Capture::Kind kind, int depth) {
  if (captured_ == kCaptures) {
    raise(lua_, "too many captures");
  }
  captures_[captured_++] = {at, 0, kind};
  const auto found = go(at, p, depth - 1);
  captured_ -= found == kNone ? 1 : 0;
  return found;
}

std::size_t Matcher::close_capture(std::size_t at, std::size_t p, int depth) {
  auto index = captured_;
  while (index > 0 && captures_[index - 1].kind != Capture::Kind::kOpen) {
    --index;
  }
  if (index == 0) {
    raise(lua_, "invalid pattern capture");
  }
  auto& capture = captures_[index - 1];
  capture.size = at - capture.at;
  capture.kind = Capture::Kind::kClosed;
  const auto found = go(at, p, depth - 1);
  if (found == kNone) {
    capture.kind = Capture::Kind::kOpen;
  }
  return found;
}

void Matcher::push_capture(std::size_t index, std::size_t at, std::size_t end) {
  const StackGuard guard(lua_, {.pushes = 1});
  if (index >= captured_) {
    if (index != 0) {
      raise(lua_, "invalid capture index");
    }
    return push(lua_, text_.substr(at, end - at));
  }
  const auto& capture = captures_[index];
  if (capture.kind == Capture::Kind::kOpen) {
    raise(lua_, "unfinished capture");
  }
  capture.kind == Capture::Kind::kPlace
      ? lua_pushinteger(lua_, static_cast<lua_Integer>(capture.at + 1))
      : push(lua_, text_.substr(capture.at, capture.size));
}

int Matcher::push_captures(std::size_t at, std::size_t end, bool whole) {
  const auto count = captured_ == 0 && whole ? 1 : captured_;
  luaL_checkstack(lua_, static_cast<int>(count), "too many captures");
  const StackGuard guard(lua_, {.pushes = static_cast<int>(count)});
  for (std::size_t i = 0; i < count; ++i) {
    push_capture(i, at, end);
  }
  return static_cast<int>(count);
}

}  // namespace kvorum::script
