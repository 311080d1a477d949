#include "dynamo/merge/patch.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/codec.h"

namespace kvorum::dynamo {
namespace {

// As a Row, this would be an empty context with one sibling, which is malformed.
constexpr ByteView kPatchPrefix{"\0\1", 2};

// The recent deltas may take twice the record's size, and at least this. Even a patch that long is
// better than the whole record, which is merged in one piece and ends its receiver's own history.
constexpr std::size_t kMinHistoryBytes = std::size_t{16} << 10;
constexpr std::size_t kHistoryFactor = 2;

}  // namespace

bool is_patch(ByteView row) { return row.starts_with(kPatchPrefix); }

void begin_patch(const Context& context, Bytes& out) {
  out.append(kPatchPrefix);
  encode(context, out);
}

void add_step(const Patch::Step& step, Bytes& out) {
  put_varint(out, step.print);
  put_bytes(out, step.delta);
}

bool decode(ByteView bytes, Patch& patch) {
  if (!is_patch(bytes)) {
    return false;
  }
  Reader reader(bytes.substr(kPatchPrefix.size()));
  if (!decode(reader, patch.context)) {
    return false;
  }
  patch.steps.clear();
  while (reader.ok() && !reader.rest().empty()) {
    const auto print = reader.varint();
    patch.steps.push_back({print, reader.bytes()});
  }
  return reader.ok();
}

LargeRecord::LargeRecord(MergeRecord&& from, bool is_written)
    : record(std::move(from)), base_(record.context()), needs_whole_(!is_written) {}

void LargeRecord::add(std::uint64_t print_before, const Delta& delta, ByteView encoded) {
  // Then the stable cut had a part in the result, and others may not have the same cut.
  if (!record.context().covers(delta.base)) {
    return restart();
  }
  recent_.push_back({delta.dot, Bytes(encoded)});
  recent_bytes_ += recent_.back().memory_bytes();
  while (recent_bytes_ > std::max(kMinHistoryBytes, record.bytes() * kHistoryFactor)) {
    Delta oldest;
    CHECK(decode_head(recent_.front().delta, oldest));
    base_.merge(oldest.gained());
    recent_bytes_ -= recent_.front().memory_bytes();
    recent_.pop_front();
  }
  if (needs_whole_) {
    return;
  }
  if (unwritten_.empty()) {
    begin_patch({}, unwritten_);
  }
  add_step({print_before, encoded}, unwritten_);
  if (unwritten_.size() > record.bytes()) {
    needs_whole_ = true;
    Bytes().swap(unwritten_);
  }
}

void LargeRecord::restart() {
  drop_history();
  needs_whole_ = true;
  Bytes().swap(unwritten_);
}

void LargeRecord::drop_history() {
  base_ = record.context();
  recent_.clear();
  recent_bytes_ = 0;
}

bool LargeRecord::patch_for(const Context& theirs, const Context& stable, Bytes& out,
                            std::size_t max_bytes) const {
  if (!theirs.covers(base_)) {
    return false;
  }
  const auto is_missing = [&theirs](const Recent& one) { return !theirs.covers(one.dot); };
  const auto first = std::find_if(recent_.begin(), recent_.end(), is_missing);
  // If neither side has a write that the other lacks, only the whole records can settle it.
  if (first == recent_.end() && SeenDots{record.context(), stable}.covers(theirs)) {
    return false;
  }
  begin_patch(record.context(), out);
  for (auto one = first; one != recent_.end() && out.size() < max_bytes; ++one) {
    if (is_missing(*one)) {
      add_step({0, one->delta}, out);
    }
  }
  return true;
}

Bytes LargeRecord::take_unwritten() {
  if (std::exchange(needs_whole_, false)) {
    encode_row(unwritten_);
  }
  CHECK(!unwritten_.empty(), "a record has changed without a trace");
  return std::exchange(unwritten_, {});
}

void LargeRecord::encode_row(Bytes& out) const {
  Row row;
  record.to_row(row);
  encode(row, out);
}

std::size_t LargeRecord::memory_bytes() const {
  constexpr std::size_t kEmptyDequeBytes = 600;
  return sizeof(*this) + kEmptyDequeBytes + record.memory_bytes() + recent_bytes_ +
         unwritten_.capacity();
}

}  // namespace kvorum::dynamo
