// The reads that walk many rows.
#include <algorithm>
#include <array>
#include <charconv>

#include "base/work_containers.h"
#include "kv/base/glob.h"
#include "kv/commands/execute.h"
#include "kv/commands/memory_limit.h"
#include "kv/storage/packed.h"
#include "model/keyspaces/partitions.h"
#include "model/range_command.h"
#include "model/slot_filter.h"

namespace kvorum::kv {
namespace {

constexpr std::size_t kSliceBytes = std::size_t{1} << 20;

// The positions in the table at which a command can find keys.
struct ScanRange {
  explicit ScanRange(const Command& command) {
    if (const auto slot = slot_filter_of(command)) {
      begin = first_cursor(*slot);
      end = first_cursor(slot->next());
    }
  }

  // Rows::next_bucket(), without the rows beyond the range.
  void next_bucket(const Table& table, std::uint64_t& position,
                   std::vector<const Row*>& rows) const {
    const auto before = rows.size();
    table.rows().next_bucket(position, rows);
    if (position > end) {
      rows.resize(before);
    }
  }

  std::uint64_t begin = 0;
  std::uint64_t end = Rows::kEnd;
};

std::size_t count_rows(const Command& command, const Table& table) {
  const auto slot = slot_filter_of(command);
  return slot ? table.rows().live_in(*slot) : table.size();
}

std::vector<const Row*> live_rows(const Command& command, const Table& table) {
  std::vector<const Row*> rows;
  rows.reserve(count_rows(command, table));
  const ScanRange range(command);
  for (auto position = range.begin; position < range.end;) {
    range.next_bucket(table, position, rows);
  }
  std::erase_if(rows, [](const Row* row) {
    work::charge(work::kElementNs);
    return row->gone();
  });
  return rows;
}

void keep_matching(ByteView pattern, std::vector<const Row*>& rows) {
  if (pattern != "*") {
    const Glob glob(pattern);
    std::erase_if(rows, [&glob](const Row* row) {
      work::charge_element(row->key().size());
      return !glob.matches(row->key());
    });
  }
}

bool has_scanned_type(const Command& scan, const Row& row) {
  return scan.flags == 0 || static_cast<unsigned>(row.type()) + 1 == scan.flags;
}

bool reserve_keys(const Table& table, const std::vector<const Row*>& rows) {
  std::size_t bytes = 0;
  for (const auto* row : rows) {
    work::charge(work::kElementNs);
    bytes += row->key().size() + kReplyElementBytes;
  }
  return reserve_memory(table, {.output = bytes});
}

void reply_keys(const std::vector<const Row*>& rows, ReplyWriter& reply) {
  reply.array(rows.size());
  for (const auto* row : rows) {
    work::charge_element(row->key().size());
    reply.bulk(row->key());
  }
}

}  // namespace

void read_key_count(const Command& command, const ReadStep& step) {
  step.reply.integer(static_cast<std::int64_t>(count_rows(command, step.table)));
}

void read_keys(const Command& command, const ReadStep& step) {
  auto rows = live_rows(command, step.table);
  keep_matching(command.args[0], rows);
  rows.resize(std::min(rows.size(), max_listed_keys(command)));
  if (reserve_keys(step.table, rows)) {
    reply_keys(rows, step.reply);
  }
}

void read_sorted_keys(const Command& command, const ReadStep& step) {
  auto rows = live_rows(command, step.table);
  if (!command.args.empty()) {
    keep_matching(command.args[0], rows);
  }
  const bool scans = command.op == Op::kScan;
  if (scans) {
    std::erase_if(rows, [&command](const Row* row) {
      return command.number != 0 || !has_scanned_type(command, *row);
    });
  }
  if (counts_exact_size(step.table) && !reserve_keys(step.table, rows)) {
    return;
  }
  if (scans) {
    step.reply.array(2);
    step.reply.bulk("0");
  }
  work::sort(rows, [](const Row* a, const Row* b) { return a->key() < b->key(); });
  reply_keys(rows, step.reply);
}

namespace {

// The next rows from a cursor on, live ones alone, and where to go on; 0: at the end. Whole
// buckets: there may be a few rows more than asked for. Rows that are gone count as work done.
struct Slice {
  std::vector<const Row*> rows;
  std::uint64_t next = 0;
  std::size_t seen = 0;
  std::size_t bytes = 0;  // of the rows seen
};

Slice next_rows(const Command& command, const ScanRange& range, const Table& table) {
  constexpr std::size_t kMinBatchBuckets = 16;
  constexpr std::size_t kMaxBatchBuckets = 256;
  constexpr std::size_t kMaxRowsPerBucket = 4;  // on average; a full table has 1.6
  auto position = std::max(static_cast<std::uint64_t>(command.number), range.begin);
  const auto count =
      static_cast<std::size_t>(std::clamp<std::int64_t>(command.number2, 1, kScanRows));
  Slice slice;
  slice.rows.reserve(std::min(count, table.size()));
  std::size_t bytes = 0;
  bool is_near_limit = false;
  while (position < range.end && slice.rows.size() < count && bytes < kSliceBytes) {
    const auto before = slice.rows.size();
    const auto from = position;
    const auto buckets =
        std::min(std::min(count - before, table.size()) / kMaxRowsPerBucket, kMaxBatchBuckets);
    // The cursor may point into a bucket, so the first one comes alone.
    const bool is_batch = before > 0 && buckets >= kMinBatchBuckets && !is_near_limit;
    is_batch ? table.rows().next_buckets(position, range.end, buckets, slice.rows)
             : range.next_bucket(table, position, slice.rows);
    std::size_t added = 0;
    for (auto i = before; i < slice.rows.size(); ++i) {
      added += slice.rows[i]->key().size() +
               (command.op == Op::kDump ? table.value_bytes(*slice.rows[i]) : 0);
    }
    if (is_batch && (bytes + added >= kSliceBytes || slice.rows.size() >= count)) {
      is_near_limit = true;  // the slice ends with the very bucket that reaches it
      slice.rows.resize(before);
      position = from;
    } else {
      bytes += added;
    }
  }
  slice.seen = slice.rows.size();
  slice.bytes = bytes;
  std::erase_if(slice.rows, [&command](const Row* row) {
    return row->gone() || !has_scanned_type(command, *row);
  });
  slice.next = position < range.end ? position : 0;
  return slice;
}

// Examines rows until COUNT of them match, up to the limits of one slice.
Slice next_matches(const Command& scan, const Table& table) {
  const Glob glob(scan.args.empty() ? "*" : scan.args[0]);
  const auto wanted = std::clamp<std::int64_t>(scan.number2, 1, kScanRows);
  const ScanRange range(scan);  // once, because it reads the pattern
  Slice found;
  auto rest = scan;
  rest.number2 = wanted;
  do {
    const auto slice = next_rows(rest, range, table);
    for (const auto* row : slice.rows) {
      work::charge_element(row->key().size());
      if (glob.matches(row->key())) {
        found.rows.push_back(row);
      }
    }
    found.next = slice.next;
    found.seen += slice.seen;
    found.bytes += slice.bytes;
    rest.number = static_cast<std::int64_t>(slice.next);
    rest.number2 = std::min(wanted - std::ssize(found.rows),
                            kScanRows - static_cast<std::int64_t>(found.seen));
  } while (found.next != 0 && rest.number2 > 0 && found.bytes < kSliceBytes);
  return found;
}

// All matches at once, at the table's first cursor.
std::optional<Slice> indexed_matches(const Command& scan, const Table& table) {
  const auto& rows = table.rows();
  const auto prefix =
      rows.is_first(static_cast<std::uint64_t>(scan.number)) && !slot_filter_of(scan)
          ? listed_prefix(scan)
          : Bytes();
  const auto keys = prefix.empty() ? std::nullopt : rows.index().scan(prefix, table.size());
  if (!keys) {
    return std::nullopt;
  }
  Slice found;
  for (const auto& key : *keys) {
    work::charge(work::kLookupNs);
    if (const auto* row = table.find(key); row != nullptr && has_scanned_type(scan, *row)) {
      found.rows.push_back(row);
    }
  }
  keep_matching(scan.args[0], found.rows);
  return found;
}

// Passes over the rows of the table, or of the slot that the range's hash tag names.
KeyPage collect_page(const Table& table, KeyRange range, std::size_t count) {
  const auto slot = slot_of_prefix(range.prefix);
  const auto end = slot ? first_cursor(slot->next()) : Rows::kEnd;
  KeyPage page;
  std::size_t bytes = 0;
  const KeyIndex::Visit add = [&](ByteView key) {
    work::charge_element(key.size());
    if (range.contains(key)) {
      bytes += page.keys.emplace_back(key).size();
    }
    if (page.keys.size() > 2 * count || bytes > KeyPage::kMaxBytes) {
      bytes = 0;
      page.cut(count);
      page.cursor ? range.end_with(*page.cursor) : void();
    }
  };
  for (auto position = slot ? first_cursor(*slot) : 0; position < end;) {
    table.rows().each_key(position, slot ? 1 : kScanRows, add);
  }
  page.cut(count);
  return page;
}

void reply_cursor(std::uint64_t next, ReplyWriter& reply) {
  std::array<char, 24> text;
  const auto end = std::to_chars(text.data(), text.data() + text.size(), next).ptr;
  reply.array(2);
  reply.bulk({text.data(), static_cast<std::size_t>(end - text.data())});
}

}  // namespace

void read_scan(const Command& command, const ReadStep& step) {
  auto indexed = indexed_matches(command, step.table);
  const auto slice = indexed ? std::move(*indexed) : next_matches(command, step.table);
  if (reserve_keys(step.table, slice.rows)) {
    reply_cursor(slice.next, step.reply);
    reply_keys(slice.rows, step.reply);
  }
}

std::optional<KeyPage> indexed_page(const Table& table, const KeyRange& range, std::size_t count) {
  if (const auto slot = slot_of_prefix(range.prefix)) {
    if (const auto keys = table.rows().live_in(*slot); keys <= KeyIndex::kMaxScanKeys) {
      return keys == 0 ? KeyPage() : collect_page(table, range, count);
    }
  }
  return table.rows().index().page(range, count);
}

void read_range(const Command& command, const ReadStep& step) {
  const auto range = key_range_of(command);
  auto page = indexed_page(step.table, range, page_keys_of(command));
  if (!page) {
    step.table.rows().index().request(range);
    page = collect_page(step.table, range, page_keys_of(command));
  }
  std::size_t bytes = 0;
  for (const auto& key : page->keys) {
    work::charge_element(key.size());
    bytes += key.size() + kReplyElementBytes;
  }
  if (reserve_memory(step.table, {.output = bytes})) {
    reply_page(*page, step.reply);
  }
}

void read_full_page(const Command& command, const ReadStep& step) {
  constexpr std::int64_t kRowNs = 100;
  const ScanRange range(command);
  std::vector<const Row*> rows;
  auto rest = command;
  do {
    auto slice = next_rows(rest, range, step.table);
    keep_matching(command.args.empty() ? "*" : command.args[0], slice.rows);
    rows.insert(rows.end(), slice.rows.begin(), slice.rows.end());
    rest.number = static_cast<std::int64_t>(slice.next);
    rest.number2 -= static_cast<std::int64_t>(slice.seen);
    work::charge(kRowNs * static_cast<std::int64_t>(slice.seen));
  } while (rest.number != 0 && rest.number2 > 0);
  if (counts_exact_size(step.table) && !reserve_keys(step.table, rows)) {
    return;
  }
  reply_cursor(static_cast<std::uint64_t>(rest.number), step.reply);
  reply_keys(rows, step.reply);
}

std::vector<const Row*> dumped_rows(const Command& command, const Table& table) {
  return next_rows(command, ScanRange(command), table).rows;
}

void read_dump(const Command& command, const ReadStep& step) {
  const auto slice = next_rows(command, ScanRange(command), step.table);
  reply_cursor(slice.next, step.reply);
  step.reply.array(slice.rows.size());
  for (const auto* row : slice.rows) {
    const auto deadline = step.table.deadline(*row);
    step.reply.array(4);
    step.reply.bulk(row->key());
    reply_whole(step.table, *row, step.reply);
    step.reply.integer(static_cast<std::int64_t>(row->version().packed));
    step.reply.integer(deadline ? step.table.clock_offset().to_system(*deadline).value() : -1);
  }
}

}  // namespace kvorum::kv
