#include "kv/base/glob.h"

#include <algorithm>
#include <bit>
#include <bitset>
#include <boost/container/small_vector.hpp>
#include <climits>

namespace kvorum::kv {
namespace {

using Set = std::bitset<UCHAR_MAX + 1>;

constexpr std::size_t kWordBits = 64;
// Characters that a text must have at least: no key is so long.
constexpr std::size_t kMostPlaces = std::size_t{64} << 10;

// `at` is behind the '['. Moves it behind the ']', or to the end if there is none: Redis takes that
// for a ']'.
Set read_class(ByteView pattern, std::size_t& at) {
  const auto byte = [&](std::size_t i) { return static_cast<unsigned char>(pattern[i]); };
  const bool negated = at < pattern.size() && pattern[at] == '^';
  at += negated ? 1 : 0;
  Set set;
  while (at < pattern.size() && pattern[at] != ']') {
    if (pattern[at] == '\\' && at + 1 < pattern.size()) {
      set.set(byte(at + 1));
      at += 2;
    } else if (at + 2 < pattern.size() && pattern[at + 1] == '-') {
      const auto [low, high] = std::minmax({byte(at), byte(at + 2)});
      for (std::size_t c = low; c <= high; ++c) {
        set.set(c);
      }
      at += 3;
    } else {
      set.set(byte(at));
      ++at;
    }
  }
  at += at < pattern.size() ? 1 : 0;
  return negated ? ~set : set;
}

// The characters that the element at `at`, no '*', stands for. Moves `at` behind it.
Set read_one(ByteView pattern, std::size_t& at) {
  if (pattern[at] == '?') {
    ++at;
    return Set().set();
  }
  if (pattern[at] == '[') {
    return read_class(pattern, ++at);
  }
  if (pattern[at] == '\\' && at + 1 < pattern.size()) {
    ++at;
  }
  return Set().set(static_cast<unsigned char>(pattern[at++]));
}

// Whether the element at `at`, no '*', allows the character. Moves `at` behind it.
bool element_allows(ByteView pattern, std::size_t& at, char c) {
  const char first = pattern[at];
  if (first == '[' || first == '\\') {
    return read_one(pattern, at)[static_cast<unsigned char>(c)];
  }
  ++at;
  return first == c || first == '?';
}

}  // namespace

// On a mismatch the last '*' takes one more character. Earlier ones never have to.
bool glob_matches(ByteView pattern, ByteView text) {
  constexpr std::size_t kMaxShortTextBytes = 512;
  std::size_t at = 0;
  std::size_t retry_at = ByteView::npos;  // behind the last '*'
  std::size_t retry_position = 0;
  for (std::size_t position = 0; position < text.size();) {
    if (at < pattern.size() && pattern[at] == '*') {
      if (++at == pattern.size()) {
        return true;
      }
      if (text.size() > kMaxShortTextBytes) {
        return Glob(pattern).matches(text);
      }
      retry_at = at;
      retry_position = position;
    } else if (at < pattern.size() && element_allows(pattern, at, text[position])) {
      ++position;
    } else if (retry_at != ByteView::npos) {
      at = retry_at;
      position = ++retry_position;
    } else {
      return false;
    }
  }
  return pattern.find_first_not_of('*', at) == ByteView::npos;
}

Glob::Glob(ByteView pattern)
    : is_plain_(pattern.find_first_of("*?[\\") >=
                pattern.size() - (pattern.ends_with('*') ? 1 : 0)),
      goes_on_(pattern.ends_with('*')) {
  if (is_plain_) {
    plain_ = pattern.substr(0, pattern.size() - (goes_on_ ? 1 : 0));
    return;
  }
  std::vector<Set> sets;
  parts_.push_back({0, 0});
  for (std::size_t at = 0; at < pattern.size() && !never_;) {
    if (pattern[at] == '*') {
      ++at;
      if (parts_.size() == 1 || parts_.back().size() > 0) {  // a second '*' says no more
        parts_.push_back({sets.size(), sets.size()});
      }
      continue;
    }
    sets.push_back(read_one(pattern, at));
    parts_.back().end = sets.size();
    never_ = sets.size() > kMostPlaces;
  }
  words_ = (sets.size() + kWordBits - 1) / kWordBits;
  places_.resize(words_ * Set().size());
  std::vector<std::uint64_t> wildcards(words_);  // set below, 64 places at a time
  for (std::size_t place = 0; place < sets.size(); ++place) {
    auto rest = sets[place];
    if (rest.all()) {
      wildcards[place / kWordBits] |= std::uint64_t{1} << place % kWordBits;
      continue;
    }
    for (std::size_t first = 0; rest.any(); first += kWordBits, rest >>= kWordBits) {
      for (auto bits = (rest & Set(UINT64_MAX)).to_ullong(); bits != 0; bits &= bits - 1) {
        const auto c = first + static_cast<std::size_t>(std::countr_zero(bits));
        places_[c * words_ + place / kWordBits] |= std::uint64_t{1} << place % kWordBits;
      }
    }
  }
  for (std::size_t word = 0; word < words_; ++word) {
    for (std::size_t c = 0; wildcards[word] != 0 && c < Set().size(); ++c) {
      places_[c * words_ + word] |= wildcards[word];
    }
  }
}

bool Glob::allows(std::size_t place, char c) const {
  const auto word = places_[static_cast<unsigned char>(c) * words_ + place / kWordBits];
  return (word >> place % kWordBits & 1) != 0;
}

bool Glob::fits(const Part& part, ByteView text, std::size_t& steps) const {
  for (std::size_t i = 0; i < part.size(); ++i) {
    ++steps;
    if (!allows(part.begin + i, text[i])) {
      return false;
    }
  }
  return true;
}

// Where the text goes on behind the first place that the part fits; npos: nowhere. Baeza-Yates and
// Gonnet, A new approach to text searching, CACM 1992: a bit for each place of the part tells
// whether the text read last fits it up to there.
std::size_t Glob::find(const Part& part, ByteView text, std::size_t& steps) const {
  const auto first = part.begin / kWordBits;
  const auto last = (part.end - 1) / kWordBits;
  const auto begin = std::uint64_t{1} << part.begin % kWordBits;
  const auto end = std::uint64_t{1} << (part.end - 1) % kWordBits;
  boost::container::small_vector<std::uint64_t, 4> fit(last - first + 1);
  for (std::size_t i = 0; i < text.size(); ++i) {
    const auto* const places = &places_[static_cast<unsigned char>(text[i]) * words_ + first];
    auto carry = begin;
    for (std::size_t word = 0; word < fit.size(); ++word) {
      const auto before = fit[word];
      fit[word] = (before << 1 | carry) & places[word];
      carry = before >> (kWordBits - 1);
    }
    steps += fit.size();
    if ((fit.back() & end) != 0) {
      return i + 1;
    }
  }
  return ByteView::npos;
}

// The first part stands at the text's beginning, the last one at its end, and each one between them
// as early as it can: that leaves the most for those behind it.
bool Glob::matches_parts(ByteView text, std::size_t* steps) const {
  std::size_t ignored = 0;
  auto& taken = steps != nullptr ? *steps : ignored;
  ++taken;
  const auto& head = parts_.front();
  const auto& tail = parts_.back();
  if (parts_.size() == 1) {
    return !never_ && text.size() == head.size() && fits(head, text, taken);
  }
  if (never_ || text.size() < head.size() + tail.size() || !fits(head, text, taken) ||
      !fits(tail, text.substr(text.size() - tail.size()), taken)) {
    return false;
  }
  text = text.substr(head.size(), text.size() - head.size() - tail.size());
  for (std::size_t i = 1; i + 1 < parts_.size(); ++i) {
    const auto behind = find(parts_[i], text, taken);
    if (behind == ByteView::npos) {
      return false;
    }
    text.remove_prefix(behind);
  }
  return true;
}

}  // namespace kvorum::kv
