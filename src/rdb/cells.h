// Reads the three layouts in which Redis packs short sequences into one string.
#pragma once

#include <array>
#include <cstdint>
#include <optional>

#include "base/codec.h"
#include "rdb/input.h"

namespace kvorum::rdb {

enum class Layout : std::uint8_t { kListpack, kZiplist, kIntset };

// A string, which it borrows, or an integer.
class Cell {
 public:
  Cell() = default;
  explicit Cell(ByteView text) : text_(text) {}
  explicit Cell(std::int64_t number);

  const std::optional<std::int64_t>& number() const { return number_; }
  ByteView text() const { return number_ ? ByteView(digits_.data(), digit_count_) : text_; }

 private:
  ByteView text_;
  std::optional<std::int64_t> number_;
  std::array<char, 20> digits_{};
  std::uint8_t digit_count_ = 0;
};

// Reports malformed data to the Input.
class CellReader {
 public:
  // Takes the next string of the input.
  CellReader(Input& input, Layout layout);
  CellReader(const CellReader&) = delete;

  bool has_more() const { return input_.ok() && !cells_.rest().empty(); }
  // It is an error if there is none.
  Cell next();
  std::int64_t next_number();

 private:
  Cell next_of_listpack();
  Cell next_of_ziplist();
  Cell integer(std::size_t bytes);
  void skip_back_length(std::size_t cell_bytes);
  void check(bool condition);

  Input& input_;
  Layout layout_;
  Bytes buffer_;
  Reader cells_{{}};
  std::size_t intset_width_ = 0;
  std::optional<std::uint64_t> left_;  // if the header has the count
};

}  // namespace kvorum::rdb
