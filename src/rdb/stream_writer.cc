#include "rdb/stream_writer.h"

#include <algorithm>
#include <bit>

#include "base/big_endian.h"
#include "base/codec.h"
#include "base/work_containers.h"
#include "rdb/writer.h"

namespace kvorum::rdb {
namespace {

// Redis' default limits of a node.
constexpr std::int64_t kMaxNodeEntries = 100;
constexpr std::size_t kMaxNodeBytes = 4096;

// For these sizes of a cell, the size behind it has a leading zero.
bool has_padded_back_length(std::size_t size) {
  return size == (1U << 14) - 1 || size == (1U << 21) - 1 || size == (1U << 28) - 1;
}

void put_id(Bytes& out, EntryId id) {
  put_length(out, id.ms);
  put_length(out, id.seq);
}

void put_raw_id(Bytes& out, EntryId id) {
  put_big_endian(out, id.ms);
  put_big_endian(out, id.seq);
}

}  // namespace

void StreamWriter::Cells::add(std::int64_t number) {
  const auto begin = bytes.size();
  if (number >= 0 && number < 0x80) {
    put_fixed(bytes, static_cast<std::uint8_t>(number));
  } else if (number >= INT16_MIN && number <= INT16_MAX) {
    bytes += '\xf1';
    put_fixed(bytes, static_cast<std::int16_t>(number));
  } else {
    bytes += '\xf4';
    put_fixed(bytes, number);
  }
  end_cell(begin);
}

void StreamWriter::Cells::add(ByteView text) {
  const auto begin = bytes.size();
  if (text.size() < 0x40) {
    put_fixed(bytes, static_cast<std::uint8_t>(0x80 | text.size()));
  } else if (text.size() < 0x1000) {
    put_big_endian(bytes, static_cast<std::uint16_t>(0xe000 | text.size()));
  } else {
    bytes += '\xf0';
    put_fixed(bytes, static_cast<std::uint32_t>(text.size()));
  }
  bytes += text;
  work::charge_element(text.size());
  end_cell(begin);
}

bool has_portable_cell(std::size_t string_bytes) {
  constexpr std::size_t kLongStringHeaderBytes = 5;
  return !has_padded_back_length(string_bytes + kLongStringHeaderBytes);
}

void StreamWriter::Cells::end_cell(std::size_t begin) {
  const auto size = bytes.size() - begin;
  const auto groups =
      (static_cast<int>(std::bit_width(size)) + 6) / 7 + (has_padded_back_length(size) ? 1 : 0);
  for (auto group = groups - 1; group >= 0; --group) {
    bytes += static_cast<char>((size >> 7 * group & 0x7f) | (group == groups - 1 ? 0 : 0x80));
  }
  ++count;
}

StreamWriter::StreamWriter(Bytes& out, Encoding encoding)
    : out_(out), encoding_(encoding), node_count_at_(out.size() + 1) {
  put_fixed(out_, kLength32);
  put_fixed(out_, nodes_);  // finish() fills it in
}

bool StreamWriter::has_node_fields(std::span<const ByteView> fields_and_values) const {
  bool same = fields_and_values.size() == 2 * node_fields_.size();
  for (std::size_t i = 0; same && i < node_fields_.size(); ++i) {
    same = fields_and_values[2 * i] == node_fields_[i];
  }
  return same;
}

void StreamWriter::add(EntryId id, std::span<const ByteView> fields_and_values) {
  if (entries_++ == 0) {
    first_id_ = id;
  }
  if (node_entries_++ == 0) {
    node_id_ = id;
    for (std::size_t i = 0; i < fields_and_values.size(); i += 2) {
      node_fields_.emplace_back(fields_and_values[i]);
    }
  }
  const auto cells_before = node_.count;
  const bool shares_fields = has_node_fields(fields_and_values);
  node_.add(shares_fields ? kEntryHasNodeFields : 0);
  node_.add(static_cast<std::int64_t>(id.ms - node_id_.ms));
  node_.add(static_cast<std::int64_t>(id.seq - node_id_.seq));
  if (!shares_fields) {
    node_.add(static_cast<std::int64_t>(fields_and_values.size() / 2));
  }
  for (std::size_t i = 0; i < fields_and_values.size(); ++i) {
    if (!shares_fields || i % 2 == 1) {
      node_.add(fields_and_values[i]);
    }
  }
  node_.add(static_cast<std::int64_t>(node_.count - cells_before));
  if (node_entries_ == kMaxNodeEntries || node_.bytes.size() >= kMaxNodeBytes) {
    end_node();
  }
}

void StreamWriter::end_node() {
  constexpr std::size_t kFrameBytes = 7;  // size, count and last byte of a listpack
  Cells head;
  head.add(node_entries_);
  head.add(std::int64_t{0});
  head.add(static_cast<std::int64_t>(node_fields_.size()));
  for (const auto& field : node_fields_) {
    head.add(field);
  }
  head.add(std::int64_t{0});

  put_length(out_, sizeof(EntryId));
  put_raw_id(out_, node_id_);
  const auto size = kFrameBytes + head.bytes.size() + node_.bytes.size();
  const auto count = std::min<std::size_t>(head.count + node_.count, UINT16_MAX);
  put_length(out_, size);
  put_fixed(out_, static_cast<std::uint32_t>(size));
  put_fixed(out_, static_cast<std::uint16_t>(count));
  out_.append(head.bytes).append(node_.bytes).push_back('\xff');

  ++nodes_;
  node_entries_ = 0;
  node_fields_.clear();
  node_ = {};
}

void StreamWriter::finish(const StreamState& state) {
  if (node_entries_ > 0) {
    end_node();
  }
  Bytes count;
  put_big_endian(count, nodes_);
  out_.replace(node_count_at_, count.size(), count);
  put_length(out_, entries_);
  put_id(out_, state.last_id);
  put_id(out_, first_id_);
  put_id(out_, state.max_deleted_id);
  put_length(out_, state.entries_added);
  put_length(out_, state.groups.size());
  for (const auto& group : state.groups) {
    put_group(group);
  }
}

void StreamWriter::put_group(const Group& group) {
  put_string(out_, group.name);
  put_id(out_, group.last_delivered);
  put_length(out_, group.entries_read);
  std::vector<const Pending*> all;
  for (const auto& consumer : group.consumers) {
    for (const auto& pending : consumer.pending) {
      work::push_back(all, &pending);
    }
  }
  work::sort(all, [](const Pending* a, const Pending* b) { return a->id < b->id; });
  put_length(out_, all.size());
  for (const auto* pending : all) {
    work::charge(work::kElementNs);
    put_raw_id(out_, pending->id);
    put_fixed(out_, pending->delivered_ms);
    put_length(out_, pending->deliveries);
  }
  put_length(out_, group.consumers.size());
  for (const auto& consumer : group.consumers) {
    put_string(out_, consumer.name);
    put_fixed(out_, consumer.seen_ms);
    if (encoding_ == Encoding::kStreamWithActiveTimes) {
      put_fixed(out_, consumer.active_ms);
    }
    put_length(out_, consumer.pending.size());
    for (const auto& pending : consumer.pending) {
      work::charge(work::kElementNs);
      put_raw_id(out_, pending.id);
    }
  }
}

}  // namespace kvorum::rdb
