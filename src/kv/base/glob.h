// Glob patterns as in Redis: * ? [abc] [a-z] [^x], and \ takes the next character as it is.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/bytes.h"

namespace kvorum::kv {

// A pattern, read once for many texts. Whatever the pattern, a character of the text is looked at
// once for each 64 places between two '*' that it may stand at, and once more.
class Glob {
 public:
  explicit Glob(ByteView pattern);

  // Adds what it did to `steps`, if asked.
  bool matches(ByteView text, std::size_t* steps = nullptr) const {
    return is_plain_ ? text.starts_with(plain_) && (goes_on_ || text.size() == plain_.size())
                     : matches_parts(text, steps);
  }
  std::size_t memory_bytes() const {
    return sizeof(*this) + plain_.capacity() + places_.capacity() * sizeof(places_[0]) +
           parts_.capacity() * sizeof(Part);
  }

 private:
  // Places [begin, end) of the pattern, with no '*' among them.
  struct Part {
    std::size_t begin;
    std::size_t end;
    std::size_t size() const { return end - begin; }
  };

  bool matches_parts(ByteView text, std::size_t* steps) const;
  bool allows(std::size_t place, char c) const;
  bool fits(const Part& part, ByteView text, std::size_t& steps) const;
  std::size_t find(const Part& part, ByteView text, std::size_t& steps) const;

  // Most patterns of keys are a text and perhaps one '*' behind it.
  bool is_plain_;
  bool goes_on_;  // with the '*'
  Bytes plain_;   // the text

  bool never_ = false;  // longer than any text that it is asked about
  std::size_t words_ = 0;
  std::vector<std::uint64_t> places_;  // for each character, words_ of bits: where it may stand
  std::vector<Part> parts_;            // what the '*' separate
};

// The same result without a Glob, which takes 2 KB or more. For short patterns: the time is up to
// the product of both lengths, unless the text is long.
bool glob_matches(ByteView pattern, ByteView text);

}  // namespace kvorum::kv
