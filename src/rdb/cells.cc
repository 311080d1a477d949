#include "rdb/cells.h"

#include <bit>
#include <charconv>

#include "base/big_endian.h"

namespace kvorum::rdb {
namespace {

constexpr char kLastByte = '\xff';

std::int64_t sign_extended(std::uint64_t value, std::size_t bits) {
  return static_cast<std::int64_t>(value << (64 - bits)) >> (64 - bits);
}

}  // namespace

Cell::Cell(std::int64_t number) : number_(number) {
  const auto end = std::to_chars(digits_.begin(), digits_.end(), number).ptr;
  digit_count_ = static_cast<std::uint8_t>(end - digits_.begin());
}

CellReader::CellReader(Input& input, Layout layout) : input_(input), layout_(layout) {
  const auto whole = input.string(buffer_);
  Reader header(whole);
  const auto first = header.fixed<std::uint32_t>();
  if (layout == Layout::kIntset) {
    intset_width_ = first;
    left_ = header.fixed<std::uint32_t>();
    check(header.ok() && (first == 2 || first == 4 || first == 8));
    cells_ = header;
  } else {
    if (layout == Layout::kZiplist) {
      header.fixed<std::uint32_t>();  // the offset of the last cell
    }
    if (const auto count = header.fixed<std::uint16_t>(); count != UINT16_MAX) {
      left_ = count;
    }
    check(first == whole.size() && header.rest().ends_with(kLastByte));
    cells_ = Reader(header.rest().substr(0, header.rest().size() - 1));
  }
  check(!left_ || (*left_ == 0) == cells_.rest().empty());
}

void CellReader::check(bool condition) {
  if (!condition) {
    input_.reject(layout_ == Layout::kListpack  ? "a listpack is malformed"
                  : layout_ == Layout::kZiplist ? "a ziplist is malformed"
                                                : "an intset is malformed");
  }
}

Cell CellReader::next() {
  if (!input_.ok()) {
    return {};
  }
  const auto before = cells_.rest().size();
  const auto cell = layout_ == Layout::kListpack  ? next_of_listpack()
                    : layout_ == Layout::kZiplist ? next_of_ziplist()
                                                  : integer(intset_width_);
  if (layout_ == Layout::kListpack) {
    skip_back_length(before - cells_.rest().size());
  }
  check(cells_.ok() && (!left_ || (--*left_ == 0) == cells_.rest().empty()));
  return cell;
}

std::int64_t CellReader::next_number() {
  const auto number = next().number();
  check(number.has_value());
  return number.value_or(0);
}

Cell CellReader::integer(std::size_t bytes) {
  std::uint64_t value = 0;
  const auto stored = cells_.take(bytes);
  stored.copy(reinterpret_cast<char*>(&value), stored.size());
  return Cell(sign_extended(value, 8 * bytes));
}

Cell CellReader::next_of_listpack() {
  const unsigned first = cells_.fixed<std::uint8_t>();
  if (first < 0x80) {
    return Cell(std::int64_t{first});
  }
  if (first < 0xc0) {
    return Cell(cells_.take(first & 0x3f));
  }
  if (first < 0xe0) {
    return Cell(sign_extended((first & 0x1f) << 8 | cells_.fixed<std::uint8_t>(), 13));
  }
  if (first < 0xf0) {
    return Cell(cells_.take((first & 0x0f) << 8 | cells_.fixed<std::uint8_t>()));
  }
  if (first == 0xf0) {
    return Cell(cells_.take(cells_.fixed<std::uint32_t>()));
  }
  check(first <= 0xf4);
  return integer(first < 0xf4 ? first - 0xef : 8);
}

// A listpack repeats each cell's size behind it, 7 bits per byte, the highest first. Most releases
// add a leading zero to a size whose bits are all set.
void CellReader::skip_back_length(std::size_t cell_bytes) {
  if (cells_.rest().starts_with('\0')) {
    cells_.take(1);
  }
  std::size_t stored = 0;
  for (const char byte : cells_.take((std::bit_width(cell_bytes) + 6) / 7)) {
    stored = stored << 7 | (static_cast<unsigned char>(byte) & 0x7f);
  }
  check(stored == cell_bytes);
}

Cell CellReader::next_of_ziplist() {
  if (cells_.fixed<std::uint8_t>() == 0xfe) {  // the size of the previous cell
    cells_.take(4);
  }
  const unsigned first = cells_.fixed<std::uint8_t>();
  if (first < 0x40) {
    return Cell(cells_.take(first));
  }
  if (first < 0x80) {
    return Cell(cells_.take((first & 0x3f) << 8 | cells_.fixed<std::uint8_t>()));
  }
  switch (first) {
    case 0x80:
      return Cell(cells_.take(big_endian<std::uint32_t>(cells_.take(4))));
    case 0xfe:
      return integer(1);
    case 0xc0:
      return integer(2);
    case 0xf0:
      return integer(3);
    case 0xd0:
      return integer(4);
    case 0xe0:
      return integer(8);
    default:
      check(first >= 0xf1 && first <= 0xfd);
      return Cell(std::int64_t{first} - 0xf1);
  }
}

}  // namespace kvorum::rdb
