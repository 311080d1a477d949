#include "kv/storage/string_value.h"

#include <algorithm>

#include "base/work_containers.h"

namespace kvorum::kv {
namespace {

// The longest strings that stay flat, in pages. Both limits are part of the log format.
constexpr std::size_t kFlatPagesOnWrite = 4;
constexpr std::size_t kFlatPagesOnMetadataChange = 64;
// A write makes a string sparse if it extends it to more pages. This is part of the log format too.
constexpr std::size_t kDensePages = 4096;

ByteView filler() {
  static const Bytes kFiller(std::size_t{64} << 10, '\0');
  return kFiller;
}

// With its varint length prefix.
std::size_t encoded_page_size(std::size_t size) {
  auto encoded = size + 1;
  for (; size >= 128; size >>= 7) {
    ++encoded;
  }
  return encoded;
}

// Computed from the list's totals, because the last page may be cold.
std::size_t paged_size(const Large& pages, std::size_t page_bytes) {
  if (pages.size() == 0) {
    return 0;
  }
  const auto full_pages = pages.size() - 1;
  const auto encoded_last = pages.value_bytes() - full_pages * encoded_page_size(page_bytes);
  auto last = encoded_last - 1;
  while (encoded_page_size(last) > encoded_last) {
    --last;
  }
  return full_pages * page_bytes + last;
}

void write_pages(Large& pages, std::size_t page_bytes, std::size_t offset, ByteView bytes) {
  const auto old_size = paged_size(pages, page_bytes);
  const auto end = offset + bytes.size();
  const auto size = std::max(old_size, end);
  Bytes buffer;
  for (auto index = std::min(offset, old_size) / page_bytes; index * page_bytes < end; ++index) {
    const auto start = index * page_bytes;
    const bool exists = index < pages.size();
    const auto old = exists ? *Elements(pages).from(index) : Element();
    const auto length = std::min(page_bytes, size - start);
    const bool is_covered = offset <= start && start + length <= end;
    if (!is_covered) {
      buffer = old.name;
      buffer.resize(length);
      if (const auto from = std::max(offset, start); from < start + length) {
        bytes.copy(&buffer[from - start], start + length - from, from - offset);
      }
    }
    const auto page = is_covered ? bytes.substr(start - offset, length) : ByteView(buffer);
    exists ? pages.set_name(old, page) : pages.add({page, {}});
  }
}

}  // namespace

StringValue::StringValue(const Table& table, const Row* row)
    : row_(row),
      pages_(row != nullptr && row->is_paged() ? table.large(*row) : nullptr),
      sparse_(SparseString::of(table, row)),
      page_bytes_(table.page_bytes()),
      size_(row != nullptr ? row->value_size() : 0) {
  if (pages_ != nullptr) {
    size_ = sparse_ ? sparse_->size() : paged_size(*pages_, page_bytes_);
  }
}

std::optional<std::size_t> StringValue::next_stored(std::size_t offset) const {
  if (offset >= size_) {
    return std::nullopt;
  }
  if (!sparse_) {
    return offset;
  }
  const auto page = sparse_->next_page(offset / page_bytes_);
  return page ? std::optional(std::max(offset, *page * page_bytes_)) : std::nullopt;
}

bool StringValue::is_filler(ByteView part) { return part.data() == filler().data(); }

ByteView StringValue::first_part(Span range) {
  if (const auto stored = next_stored(range.first).value_or(size_); stored > range.first) {
    return filler().substr(0, std::min(stored, range.end) - range.first);
  }
  const auto number = range.first / page_bytes_;
  const auto start = range.first % page_bytes_;
  const auto page = sparse_ ? sparse_->page(number) : Elements(*pages_).from(number)->name;
  if (page.empty()) {
    saw_cold_page_ = true;
    return filler().substr(0, std::min(page_bytes_ - start, range.size()));
  }
  return page.substr(start, range.size());
}

StringValue::Parts StringValue::parts(Span range) {
  range.end = std::min(range.end, size_);
  Parts result;
  for (; range.first < range.end; range.first += result.back().size()) {
    if (pages_ == nullptr) {
      return {row_->value().substr(range.first, range.size())};
    }
    work::charge(work::kLookupNs);
    result.push_back(first_part(range));
  }
  return result;
}

ByteView StringValue::read(Span range) {
  const auto all = parts(range);
  if (all.size() <= 1) {
    return all.empty() ? ByteView("") : all.front();
  }
  buffer_.clear();
  buffer_.reserve(std::min(range.size(), size_));
  for (const auto part : all) {
    work::charge_bytes(part.size());
    buffer_ += part;
  }
  return buffer_;
}

void StringValue::reply(Span range, ReplyWriter& writer) {
  const auto all = parts(range);
  all.size() == 1 ? writer.bulk(all.front()) : writer.bulk_parts({all.data(), all.size()});
}

bool makes_sparse(const Table& table, const Command& command, std::size_t size, Span range) {
  const auto page_bytes = table.page_bytes();
  const auto longest = std::max<std::size_t>({kDensePages * page_bytes, command.value_limit, size});
  return !legacy::keeps_strings_dense(command) &&
         (range.first > size + kDenseGapPages * page_bytes || range.end > longest);
}

bool StringWriter::is_sparse_after(const Row* row, Span range) const {
  const StringValue value(table_, row);
  return value.sparse() || makes_sparse(table_, command_, value.size(), range);
}

bool StringWriter::uses_pages(const Row* row, std::size_t end) const {
  if (row != nullptr && row->is_paged()) {
    return true;
  }
  const auto size = std::max(end, row != nullptr ? row->value_size() : 0);
  return may_convert_ && size > kFlatPagesOnWrite * table_.page_bytes();
}

void StringWriter::write(std::size_t offset, ByteView bytes) {
  auto spot = table_.look(key_);
  if (is_sparse_after(spot.row, {offset, offset + bytes.size()})) {
    if (!SparseString::of(table_, spot.row)) {
      spot = convert_to_sparse(spot);
    }
    SparseString::write(table_.change(spot), table_.page_bytes(), offset, bytes);
    return table_.changed(spot, version_);
  }
  if (!uses_pages(spot.row, offset + bytes.size())) {
    return table_.splice(spot, offset, bytes, version_);
  }
  if (spot.row == nullptr || !spot.row->is_paged()) {
    spot = convert(spot);
  }
  write_pages(table_.change(spot), table_.page_bytes(), offset, bytes);
  table_.changed(spot, version_);
}

Spot StringWriter::prepare_metadata_change() {
  const auto spot = table_.look(key_);
  const bool converts = may_convert_ && spot.row->is_flat_string() &&
                        spot.row->value_size() > kFlatPagesOnMetadataChange * table_.page_bytes();
  return converts ? convert(spot) : spot;
}

Spot StringWriter::convert(const Spot& spot) {
  Bytes empty_list(Elements::kHeadBytes, '\0');
  empty_list.back() = static_cast<char>(Packed::kPages);
  auto pages = table_.make_large(Elements(kPageChunk, empty_list));
  if (spot.row != nullptr) {
    write_pages(pages, table_.page_bytes(), 0, spot.row->value());
  }
  return replace_value(spot, std::move(pages));
}

Spot StringWriter::convert_to_sparse(const Spot& spot) {
  auto pages = SparseString::make(table_);
  StringValue value(table_, spot.row);
  std::size_t offset = 0;
  for (const auto part : value.parts({0, value.size()})) {
    SparseString::write(pages, table_.page_bytes(), offset, part);
    offset += part.size();
  }
  return replace_value(spot, std::move(pages));
}

Spot StringWriter::replace_value(const Spot& spot, Large pages) {
  if (spot.row == nullptr) {
    table_.put(spot, std::move(pages), version_, std::nullopt);
  } else {
    table_.put(spot, std::move(pages), version_, table_.deadline(*spot.row), spot.row->tag());
  }
  return table_.look(key_);
}

}  // namespace kvorum::kv
