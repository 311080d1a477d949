#include "kv/storage/sparse_string.h"

#include <algorithm>
#include <cstring>

#include "base/big_endian.h"
#include "base/work.h"
#include "kv/base/count_ones.h"

namespace kvorum::kv {
namespace {

// The prefix is above every kind of record that a stream keeps in memory.
Bytes page_name(std::size_t number) {
  Bytes name(1, 'p');
  put_big_endian(name, static_cast<std::uint32_t>(number));
  return name;
}

ByteView page_at(const Chunks& map, std::uint64_t position) {
  return read_element(kSortedMapChunk, map.part(position).bytes, 0).value;
}

std::uint64_t count_page_ones(ByteView bytes) {
  work::charge_bytes(bytes.size());
  return count_ones(bytes);
}

}  // namespace

bool is_smaller_in_pieces(ByteView value, std::size_t page_bytes) {
  if (value.size() <= kDenseGapPages * page_bytes + 1) {
    return false;
  }
  const Bytes zeros(page_bytes, '\0');
  std::size_t stored = 0;
  for (std::size_t offset = 0; offset < value.size(); offset += page_bytes) {
    const auto page = value.substr(offset, page_bytes);
    work::charge_bytes(page.size());
    stored += zeros.starts_with(page) ? 0 : page_bytes + kPageOverheadBytes;
  }
  return stored < value.size();
}

std::optional<SparseString> SparseString::of(const Table& table, const Row* row) {
  const auto* const pages = row != nullptr && row->is_paged() ? table.large(*row) : nullptr;
  if (pages == nullptr || pages->type() != kSortedMapChunk) {
    return std::nullopt;
  }
  return SparseString(*pages);
}

Large SparseString::make(Table& table) {
  Bytes head(Elements::kHeadBytes, '\0');
  head.back() = static_cast<char>(Packed::kSparsePages);
  return table.make_large(Elements(kSortedMapChunk, head));
}

std::optional<std::size_t> SparseString::next_page(std::size_t number) const {
  const auto name = pages_->order_.next_chunk(page_name(number)).first_name;
  if (name.empty()) {
    return std::nullopt;
  }
  return big_endian<std::uint32_t>(name.substr(1));
}

ByteView SparseString::page(std::size_t number) const {
  const auto name = page_name(number);
  const auto next = pages_->order_.next_chunk(name);
  // A copy that a trial makes of cold pages lacks their names, which misleads the search.
  return next.first_name == name ? page_at(pages_->order_, next.place) : ByteView();
}

void SparseString::write(Large& pages, std::size_t page_bytes, std::size_t offset, ByteView bytes) {
  auto& size = pages.stream_.entries_added;
  size = std::max<std::uint64_t>(size, offset + bytes.size());
  while (!bytes.empty()) {
    const auto piece = bytes.substr(0, page_bytes - offset % page_bytes);
    write_in_page(pages, page_bytes, offset, piece);
    offset += piece.size();
    bytes.remove_prefix(piece.size());
  }
}

void SparseString::write_in_page(Large& pages, std::size_t page_bytes, std::size_t offset,
                                 ByteView bytes) {
  auto& map = pages.order_;
  const auto name = page_name(offset / page_bytes);
  const auto next = map.next_chunk(name);
  const bool exists = next.first_name == name;
  Bytes page(exists ? page_at(map, next.place) : ByteView());
  page.resize(page_bytes);
  const auto start = offset % page_bytes;
  const auto old = ByteView(page).substr(start, bytes.size());
  work::charge_bytes(bytes.size());
  if (old == bytes) {
    return;
  }
  pages.stream_.last_number += count_page_ones(bytes) - count_page_ones(old);
  bytes.copy(&page[start], bytes.size());
  if (bytes.find_first_not_of('\0') == ByteView::npos && count_page_ones(page) == 0) {
    return map.erase(next.place, 1);
  }
  Bytes element;
  put_element(element, kSortedMapChunk, {name, page});
  exists ? map.replace(next.place, element) : map.insert(next.place, element);
}

}  // namespace kvorum::kv
