#include "node/features/backup/replica_pages.h"

#include <algorithm>
#include <functional>
#include <map>
#include <utility>

#include "base/check.h"
#include "dynamo/merge/record.h"
#include "dynamo/records/table.h"
#include "node/features/backup/format.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kMaxPageAheadBytes = 4 * kReplicaPageBytes;
constexpr std::size_t kReplicaPageRecords = 1024;
constexpr std::size_t kBusyPageDivisor = 8;  // of bytes and records, while the node serves clients

constexpr std::uint8_t kPageIsRefilling = 1;
constexpr std::uint8_t kPageHasContext = 2;

struct PageItems {
  std::vector<dynamo::Table::Item> items;
  std::optional<std::uint64_t> next_hash;
  std::size_t bytes = 0;
};

PageItems page_items(const dynamo::Table& table, const PageRequest& request, bool is_busy) {
  const auto first_hash = request.first_hash;
  const std::size_t divisor = is_busy ? kBusyPageDivisor : 1;
  PageItems page;
  for (auto range = dynamo::Table::range_of(first_hash, dynamo::Table::kDepth);
       dynamo::Table::has(range); ++range.number) {
    for (const auto& print : table.prints(range)) {
      if (print.hash < first_hash ||
          (!page.items.empty() && page.items.back().hash == print.hash)) {
        continue;
      }
      if (print.hash > request.last_hash || page.bytes >= kReplicaPageBytes / divisor ||
          page.items.size() >= kReplicaPageRecords / divisor) {
        page.next_hash = print.hash;
        return page;
      }
      table.each_of(print.hash, [&](const dynamo::Table::Item& item) {
        page.items.push_back(item);
        page.bytes += item.key.size() + item.bytes;
      });
    }
  }
  return page;
}

struct PagedRow {
  dynamo::Row row;
  const dynamo::Context* implied = nullptr;  // of the first page that had it
};

// False if a row is malformed. One replica may have removed a retired writer from a context while
// another was read with that writer's counter still unfolded.
bool merge_replica_row(PagedRow& into, dynamo::Row& from, const dynamo::Context& implied,
                       Conflict conflict) {
  if (conflict != Conflict::kMerge) {
    dynamo::merge(into.row, from);
  } else if (into.implied == nullptr) {
    into = {std::move(from), &implied};
    return dynamo::MergeRecord().load(into.row);
  } else if (into.row != from) {
    into.row.context.merge(*into.implied);
    from.context.merge(implied);
    return dynamo::merge_rows(into.row, from);
  }
  return true;
}

}  // namespace

Bytes ReplicaPage::encode() const {
  Bytes out;
  put_fixed(out, next_hash.value_or(0));  // a next page never begins at 0
  put_fixed(out, static_cast<std::uint8_t>((refilling ? kPageIsRefilling : 0) |
                                           (implied.empty() ? 0 : kPageHasContext)));
  if (!implied.empty()) {
    dynamo::encode(implied, out);
  }
  return out + records;
}

std::optional<ReplicaPage> ReplicaPage::decode(ByteView bytes) {
  Reader reader(bytes);
  const auto next = reader.fixed<std::uint64_t>();
  const auto flags = reader.fixed<std::uint8_t>();
  dynamo::Context context;
  if (!reader.ok() || ((flags & kPageHasContext) != 0 && !dynamo::decode(reader, context))) {
    return std::nullopt;
  }
  return ReplicaPage{next != 0 ? std::optional(next) : std::nullopt,
                     (flags & kPageIsRefilling) != 0, Bytes(reader.rest()), std::move(context)};
}

Result<MergedPage> merge_pages(std::span<const ReplicaPage> pages, Conflict conflict, WallMs now) {
  MergedPage merged;
  for (const auto& page : pages) {
    if (page.next_hash && (!merged.next_hash || page.next_hash < merged.next_hash)) {
      merged.next_hash = page.next_hash;
    }
  }
  std::map<ByteView, PagedRow> rows;
  const auto add = [&](const ReplicaPage& page, ByteView key, ByteView value) {
    Reader reader(value);
    dynamo::Row row;
    const bool is_covered = !merged.next_hash || dynamo::Table::hash_of(key) < *merged.next_hash;
    return decode(reader, row) && reader.done() &&
           (!is_covered || merge_replica_row(rows[key], row, page.implied, conflict));
  };
  if (!std::ranges::all_of(pages, [&](const auto& page) {
        return each_record(page.records, std::bind_front(add, std::cref(page)));
      })) {
    return fail(ErrorCode::kCorrupt, "a replica sent a malformed record");
  }
  Bytes value;
  for (auto& [key, found] : rows) {
    auto& row = found.row;
    if (conflict != Conflict::kMerge) {
      std::vector<dynamo::Sibling> losers;
      dynamo::settle(row, conflict, losers);
    }
    auto& siblings = row.siblings;
    siblings.erase(std::remove_if(siblings.begin(), siblings.end(),
                                  [now](const auto& sibling) { return sibling.gone(now); }),
                   siblings.end());
    if (!siblings.empty()) {
      value.clear();
      encode(row, value);
      put_bytes(merged.records, key);
      put_bytes(merged.records, value);
      ++merged.keys;
    }
  }
  return merged;
}

Result<std::optional<ReplicaPage>> PageReader::read(const PageRequest& request, ConnId conn,
                                                    bool again) {
  const auto partition = request.partition;
  const auto& core = leaderless_.core();
  if (const auto sure = fencing_.check_doubt(); !sure) {
    return std::unexpected(sure.error());
  }
  if (!core.has_data(partition)) {
    return fail(ErrorCode::kNoQuorum, "it has no replica of partition {}", partition.value());
  }
  auto [items, next_hash, bytes] = page_items(*core.table(partition), request, pacer_.is_busy());
  if (request.is_ahead && bytes > kMaxPageAheadBytes) {
    return fail(ErrorCode::kBusy, "the page is too large to be read ahead");
  }
  const auto cold = std::ranges::find(items, true, &dynamo::Table::Item::cold);
  if (cold != items.end() && (!again || cold->hash == items.front().hash)) {
    for (const auto& item : items) {
      leaderless_.fetch_values(partition, item.key, &item == &*cold ? conn : ConnId());
    }
    return std::nullopt;
  }
  ReplicaPage page{cold != items.end() ? cold->hash : next_hash,
                   !core.refilled(partition),
                   {},
                   core.implied_context(partition)};
  CHECK(!page.next_hash || *page.next_hash > request.first_hash, "a page must make progress");
  Bytes scratch;
  for (const auto& item : items) {
    if (!page.next_hash || item.hash < *page.next_hash) {
      put_bytes(page.records, item.key);
      put_bytes(page.records, item.row(scratch));
    }
  }
  return page;
}

void PageReader::serve(const Query& query, bool again) {
  auto request = decode_message<PageRequest>(query.command);
  if (!request) {
    return;
  }
  request->partition = query.partitions.front();
  request->last_hash = std::max(request->last_hash, request->first_hash);
  auto page = read(*request, ConnId(), again);
  if (page && !*page) {
    return held_.push_back(query);
  }
  Answer answer{self_, query.from, query.id, std::nullopt, page ? (*page)->encode() : Bytes()};
  if (answer.reply.size() > Answer::kMaxRecordBytes) {
    page = fail(ErrorCode::kTooLong, "a record is larger than {} bytes", Answer::kMaxRecordBytes);
  }
  if (!page) {
    answer.refused = page.error().code;
    answer.reply = page.error().detail;
  }
  answer.is_page = page.has_value();
  queries_.reply(std::move(answer));
}

// Values arrive in the order of their pages, so those behind a waiting page are not read again.
void PageReader::on_fetched() {
  for (const auto& query : std::exchange(held_, {})) {
    held_.empty() ? serve(query, true) : held_.push_back(query);
  }
}

}  // namespace kvorum::node
