#include "node/base/session/walk.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "base/check.h"
#include "base/checksum.h"
#include "base/parse.h"
#include "kv/base/kept_reply.h"
#include "model/keyspaces/partitions.h"
#include "model/slot_filter.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kToldBytes = std::size_t{256} << 10;  // at a time

}  // namespace

Walk::Walk(const Command& command, std::vector<PartitionId> partitions, bool has_slot_order)
    : op_(command.op),
      pattern_(command.args.empty() ? ByteView("*") : command.args[0]),
      partitions_(std::move(partitions)),
      slot_(queried_slot(command)),
      max_rows_(max_listed_keys(command)) {
  if (slot_ && has_slot_order) {
    begin_cursor_ = first_cursor(*slot_);
    end_cursor_ = first_cursor(slot_->next());
  }
  if (names_many(command)) {
    keys_.assign(command.args.begin(), command.args.end());
  }
}

Command Walk::next() const {
  Command command;
  if (!keys_.empty()) {
    command.op = op_;
    const auto end = std::min(cursor_ + kv::kScanRows, keys_.size());
    command.args.assign(keys_.begin() + static_cast<std::ptrdiff_t>(cursor_),
                        keys_.begin() + static_cast<std::ptrdiff_t>(end));
    return command;
  }
  command.op = op_ == Op::kDump ? Op::kDump : Op::kScan;
  command.number = static_cast<std::int64_t>(std::max(cursor_, begin_cursor_));
  command.number2 = kv::kScanRows;
  if (op_ == Op::kKeys) {
    command.args.push_back(pattern_);
  }
  return command;
}

void Walk::restart() {
  at_ = count_ = bytes_ = 0;
  cursor_ = 0;
  rows_.clear();
  unsorted_.clear();
  sorted_.clear();
}

bool Walk::tell(ReplyWriter& out) {
  const bool counts = op_ == Op::kDbSize || op_ == Op::kExists;
  if (!std::exchange(begun_, true)) {
    counts ? out.integer(static_cast<std::int64_t>(count_)) : out.array(count_);
  }
  std::size_t bytes = 0;
  for (; told_ < rows_.size() && bytes < kToldBytes; ++told_) {
    const auto rows = std::exchange(rows_[told_], Bytes());
    kv::replay_own(rows, out);
    bytes += rows.size();
  }
  while (!sorted_.empty() && bytes < kToldBytes) {
    std::ranges::pop_heap(sorted_, begins_later);
    auto& rows = sorted_.back();
    kv::replay_own(rows.back().second, out);
    bytes += rows.back().second.size();
    rows.pop_back();
    if (rows.empty()) {
      sorted_.pop_back();
    } else {
      std::ranges::push_heap(sorted_, begins_later);
    }
  }
  return told_ == rows_.size() && sorted_.empty();
}

void Walk::reply(ReplyWriter& out) {
  while (!tell(out)) {
  }
}

void Walk::status(ByteView text) {
  kv::ReplyRecorder(row_).status(text);
  take(0);
}

void Walk::integer(std::int64_t value) {
  if (part_ == Part::kHead) {  // EXISTS of some of the keys, or DBSIZE of a partition
    count_ += static_cast<std::size_t>(value);
    return end_read();
  }
  kv::ReplyRecorder(row_).integer(value);
  take(0);
}

void Walk::bulk(ByteView bytes) {
  if (part_ == Part::kCursor) {
    cursor_ = parse_number<std::uint64_t>(bytes).value_or(0);
    part_ = Part::kRows;
    return;
  }
  if (slot_ && (count_ - rows_left_ >= max_rows_ || slot_of(bytes) != *slot_)) {
    --count_;
    return take(0);
  }
  if (op_ == Op::kKeys) {  // the key is the whole row
    auto& rows = rows_.back();
    const auto before = rows.size();
    kv::ReplyRecorder(rows).bulk(bytes);
    bytes_ += rows.size() - before;
    --rows_left_;
    return end_read();
  }
  if (op_ == Op::kDump && !key_) {
    key_ = bytes;
  }
  kv::ReplyRecorder(row_).bulk(bytes);
  take(0);
}

void Walk::nil() {
  kv::ReplyRecorder(row_).nil();
  take(0);
}

void Walk::put_error(const Error& error) {
  kv::ReplyRecorder(row_).error(error);
  take(0);
}

void Walk::array(std::size_t count) {
  if (part_ == Part::kHead && keys_.empty()) {
    part_ = Part::kCursor;
  } else if (part_ == Part::kRows || part_ == Part::kHead) {
    begin_rows(count);
  } else {
    kv::ReplyRecorder(row_).array(count);
    take(count);
  }
}

void Walk::map(std::size_t pairs) {
  kv::ReplyRecorder(row_).map(pairs);
  take(2 * pairs);
}

// A reply that belongs to a row, with so many others inside.
void Walk::take(std::size_t inside) {
  CHECK(part_ == Part::kRow && rows_left_ > 0, "a read of a walk answers [cursor, rows]");
  open_ = (open_ == 0 ? 0 : open_ - 1) + inside;
  if (open_ == 0) {
    end_row();
  }
}

void Walk::begin_rows(std::size_t count) {
  part_ = Part::kRow;
  count_ += count;
  rows_left_ = count;
  if (op_ != Op::kDump) {
    rows_.emplace_back();
  }
  end_read();
}

void Walk::end_row() {
  bytes_ += op_ == Op::kDbSize ? 0 : row_.size();
  if (op_ == Op::kDump) {
    unsorted_.emplace_back(std::move(*key_), row_);
  } else if (op_ != Op::kDbSize) {
    rows_.back() += row_;
  }
  key_.reset();
  row_.clear();
  --rows_left_;
  end_read();
}

void Walk::end_read() {
  if (rows_left_ > 0) {
    return;
  }
  if (!unsorted_.empty()) {
    std::ranges::sort(unsorted_, std::greater(), &SortedRows::value_type::first);
    sorted_.push_back(std::exchange(unsorted_, {}));
    std::ranges::push_heap(sorted_, begins_later);
  }
  part_ = Part::kHead;
  if (count_ >= max_rows_ || cursor_ >= end_cursor_) {
    cursor_ = 0;
  }
  cursor_ += keys_.empty() ? 0 : kv::kScanRows;
  at_ += cursor_ == 0 || (!keys_.empty() && cursor_ >= keys_.size()) ? 1 : 0;
}

}  // namespace kvorum::node
