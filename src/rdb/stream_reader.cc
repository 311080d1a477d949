#include "rdb/stream_reader.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/big_endian.h"
#include "base/work_containers.h"
#include "rdb/cells.h"

namespace kvorum::rdb {
namespace {

constexpr std::size_t kRawIdBytes = 16;

class StreamReader {
 public:
  StreamReader(Input& input, Encoding encoding, const Visitor& visitor,
               Producers* producers = nullptr)
      : in_(input), encoding_(encoding), visitor_(visitor), producers_(producers) {}

  ValueInfo read() && {
    info_.kind = Kind::kStream;
    repeat([this] { read_node(); });
    read_counters();
    std::set<Bytes> names;
    repeat([&] {
      info_.stream.groups.push_back(read_group());
      check(names.insert(info_.stream.groups.back().name).second);
    });
    if (encoding_ >= Encoding::kStreamWithProducers) {
      producers_ != nullptr ? collect_producers() : skip_producers();
    }
    return std::move(info_);
  }

 private:
  // A group's pending entries, and which of them have an owner.
  struct PendingList {
    std::vector<Pending> entries;
    std::vector<bool> owned;
  };

  template <class ReadOne>
  void repeat(const ReadOne& read_one) {
    for (auto left = in_.length(); left > 0 && in_.ok(); --left) {
      read_one();
    }
  }

  void check(bool condition) {
    if (!condition) {
      in_.reject("a stream is malformed");
    }
  }

  EntryId read_id() { return {in_.length(), in_.length()}; }
  EntryId decode_id(ByteView raw) {
    check(raw.size() == kRawIdBytes);
    return in_.ok() ? EntryId{big_endian<std::uint64_t>(raw),
                              big_endian<std::uint64_t>(raw.substr(kRawIdBytes / 2))}
                    : EntryId();
  }
  std::int64_t read_time(std::int64_t least) { return std::max(in_.fixed<std::int64_t>(), least); }
  Bytes read_name() {
    const auto name = in_.string(buffer_);
    in_.count(info_, name.size());
    return Bytes(name);
  }

  void read_cells(CellReader& cells, std::int64_t count, std::vector<Cell>& out) {
    for (; count > 0 && in_.ok(); --count) {
      out.push_back(cells.next());
    }
  }

  void read_node() {
    const auto base = decode_id(in_.string(buffer_));
    CellReader cells(in_, Layout::kListpack);
    const auto expected = info_.elements + static_cast<std::uint64_t>(cells.next_number());
    cells.next_number();  // the deleted entries
    node_fields_.clear();
    read_cells(cells, cells.next_number(), node_fields_);
    check(cells.next_number() == 0);
    while (cells.has_more()) {
      read_entry(cells, base);
    }
    check(info_.elements == expected);
  }

  void read_entry(CellReader& cells, EntryId base) {
    const auto flags = cells.next_number();
    const EntryId id{base.ms + static_cast<std::uint64_t>(cells.next_number()),
                     base.seq + static_cast<std::uint64_t>(cells.next_number())};
    const bool shares_fields = (flags & kEntryHasNodeFields) != 0;
    const auto count =
        shares_fields ? static_cast<std::int64_t>(node_fields_.size()) : cells.next_number();
    check(count > 0 && count <= INT32_MAX);
    own_cells_.clear();
    read_cells(cells, !in_.ok() ? 0 : shares_fields ? count : 2 * count, own_cells_);
    cells.next_number();  // for reading backwards
    if (!in_.ok() || (flags & kEntryDeleted) != 0) {
      return;
    }
    check(id > newest_id_);
    newest_id_ = id;
    ++info_.elements;
    strings_.clear();
    for (std::size_t i = 0; i < own_cells_.size(); ++i) {
      if (shares_fields) {
        strings_.push_back(node_fields_[i].text());
      }
      strings_.push_back(own_cells_[i].text());
    }
    for (const auto text : strings_) {
      in_.count(info_, text.size());
    }
    if (in_.ok() && visitor_.on_entry) {
      visitor_.on_entry(id, strings_);
    }
  }

  void read_counters() {
    auto& stream = info_.stream;
    check(in_.length() == info_.elements || in_.accepts_obsolete());
    stream.last_id = read_id();
    check(stream.last_id >= newest_id_);
    if (encoding_ >= Encoding::kStreamWithCounters) {
      read_id();  // the first entry
      stream.max_deleted_id = std::min(read_id(), stream.last_id);
      stream.entries_added = in_.length();
    }
    stream.entries_added = std::max(stream.entries_added, info_.elements);
  }

  Group read_group() {
    Group group{read_name(), read_id()};
    if (encoding_ >= Encoding::kStreamWithCounters) {
      group.entries_read = in_.length();
    }
    PendingList list;
    repeat([&] {
      const Pending pending{decode_id(in_.take(kRawIdBytes)), read_time(0), in_.length()};
      check(list.entries.empty() || list.entries.back().id < pending.id);
      work::push_back(list.entries, pending);
    });
    list.owned.resize(list.entries.size());
    std::set<Bytes> names;
    repeat([&] {
      Consumer consumer{read_name(), read_time(0)};
      consumer.active_ms =
          encoding_ >= Encoding::kStreamWithActiveTimes ? read_time(-1) : consumer.seen_ms;
      read_owned(list, consumer);
      check(names.insert(consumer.name).second);
      group.consumers.push_back(std::move(consumer));
    });
    if (encoding_ >= Encoding::kStreamWithReleased) {
      read_released(list, group);
    }
    check(std::ranges::count(list.owned, false) == 0);
    return group;
  }

  void read_owned(PendingList& list, Consumer& consumer) {
    repeat([&] {
      const auto id = decode_id(in_.take(kRawIdBytes));
      const auto found = std::ranges::lower_bound(list.entries, id, {}, &Pending::id);
      const auto position = static_cast<std::size_t>(found - list.entries.begin());
      check(found != list.entries.end() && found->id == id && !list.owned[position]);
      if (in_.ok()) {
        list.owned[position] = true;
        work::push_back(consumer.pending, *found);
      }
    });
    work::sort(consumer.pending, [](const Pending& a, const Pending& b) { return a.id < b.id; });
  }

  void read_released(PendingList& list, Group& group) {
    auto& consumers = group.consumers;
    const auto unnamed = std::ranges::find(consumers, Bytes(), &Consumer::name);
    if (unnamed != consumers.end()) {
      return read_owned(list, *unnamed);
    }
    Consumer released;
    read_owned(list, released);
    if (!released.pending.empty()) {
      consumers.push_back(std::move(released));
    }
  }

  void skip_producers() {
    in_.length();  // how long IDs are remembered
    in_.length();  // and how many
    repeat([this] {
      in_.skip_string();
      repeat([this] {
        info_.unsupported = "the IDs of idempotent stream producers";
        in_.skip_string();
        read_id();
      });
    });
    in_.length();  // two statistics
    in_.length();
  }

  void collect_producers() {
    producers_->max_seconds = in_.length();
    producers_->max_messages = in_.length();
    repeat([this] {
      const auto producer = read_name();
      repeat([&] {
        auto id = read_name();
        producers_->messages[read_id()].push_back({producer, std::move(id)});
      });
    });
  }

  Input& in_;
  Encoding encoding_;
  const Visitor& visitor_;
  Producers* producers_;
  ValueInfo info_;
  EntryId newest_id_;
  Bytes buffer_;
  std::vector<Cell> node_fields_;
  std::vector<Cell> own_cells_;
  std::vector<ByteView> strings_;
};

}  // namespace

ValueInfo read_stream(Input& input, Encoding encoding, const Visitor& visitor) {
  return StreamReader(input, encoding, visitor).read();
}

Result<Producers> read_producers(const EncodedValue& stream, const ReadOptions& options) {
  Producers producers;
  Input input(stream.bytes, options);
  if (stream.encoding >= Encoding::kStreamWithProducers) {
    StreamReader(input, stream.encoding, Visitor(), &producers).read();
  }
  return input.ok() ? Result<Producers>(std::move(producers)) : std::unexpected(input.error());
}

}  // namespace kvorum::rdb
