#include "kv/storage/string_value.h"

#include <algorithm>

#include "base/work.h"

namespace kvorum::kv {
namespace {

// The longest strings that stay flat, in pages. Both limits are part of the log format.
constexpr std::size_t kFlatPagesOnWrite = 4;
constexpr std::size_t kFlatPagesOnMetadataChange = 64;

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
  Bytes page;
  for (auto index = std::min(offset, old_size) / page_bytes; index * page_bytes < end; ++index) {
    const auto start = index * page_bytes;
    const bool exists = index < pages.size();
    const auto old = exists ? *Elements(pages).from(index) : Element();
    page = old.name;
    page.resize(std::min(page_bytes, size - start));
    if (const auto from = std::max(offset, start); from < start + page.size()) {
      bytes.copy(&page[from - start], start + page.size() - from, from - offset);
    }
    exists ? pages.set_name(old, page) : pages.add({page, {}});
  }
}

}  // namespace

StringValue::StringValue(const Table& table, const Row* row)
    : row_(row),
      pages_(row != nullptr && row->is_paged() ? table.large(*row) : nullptr),
      page_bytes_(table.page_bytes()),
      size_(row != nullptr ? row->value_size() : 0) {
  if (pages_ != nullptr) {
    size_ = paged_size(*pages_, page_bytes_);
  }
}

StringValue::Parts StringValue::parts(Span range) {
  range.end = std::min(range.end, size_);
  Parts result;
  for (; range.first < range.end; range.first += result.back().size()) {
    if (pages_ == nullptr) {
      return {row_->value().substr(range.first, range.size())};
    }
    auto page = Elements(*pages_).from(range.first / page_bytes_)->name;
    if (page.empty()) {
      zeros_.resize(page_bytes_);
      page = zeros_;
    }
    result.push_back(page.substr(range.first % page_bytes_, range.size()));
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

bool StringWriter::uses_pages(const Row* row, std::size_t end) const {
  if (row != nullptr && row->is_paged()) {
    return true;
  }
  const auto size = std::max(end, row != nullptr ? row->value_size() : 0);
  return may_convert_ && size > kFlatPagesOnWrite * table_.page_bytes();
}

void StringWriter::write(std::size_t offset, ByteView bytes) {
  auto spot = table_.look(key_);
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
  if (spot.row == nullptr) {
    table_.put(spot, std::move(pages), version_, std::nullopt);
  } else {
    write_pages(pages, table_.page_bytes(), 0, spot.row->value());
    table_.put(spot, std::move(pages), version_, table_.deadline(*spot.row), spot.row->tag());
  }
  return table_.look(key_);
}

}  // namespace kvorum::kv
