// Mergeable records between replicas.
#include <algorithm>
#include <utility>

#include "base/check.h"
#include "dynamo/merge/records.h"
#include "dynamo/partition.h"

namespace kvorum::dynamo {

using ReceiveOutcome = Records::Received::Outcome;

// Applying so many bytes of deltas takes a few milliseconds. The receiver then asks for the rest.
constexpr std::size_t kPatchBytes = std::size_t{256} << 10;

void Records::note_losers(const Partition& partition, ByteView key) {
  for (Loser& loser : losers_) {
    self_.note_loss({partition.config.id, Bytes(key), std::move(loser.lost), loser.winner,
                     self_.now.wall, std::move(loser.element)});
  }
  losers_.clear();
}

MergeRecord::Applied Records::apply(Partition& partition, ByteView key, const Delta& delta,
                                    ByteView encoded) {
  const Open opened = open(partition, key);
  const auto applied = opened.record.apply(delta, partition.stable.cut(), losers_);
  if (applied == MergeRecord::Applied::kDone) {
    partition.actors.note(delta.gained());
    self_.clock.note(delta.stamp);
    note_losers(partition, key);
    store(partition, key, opened, &delta, encoded);
  }
  return applied;
}

// The usual case: a small record in `row_` has all that this replica's has. False if it is not so.
bool Records::replace_older(Partition& partition, ByteView key) {
  if (row_.siblings.empty() ||
      row_.siblings.front().value.size() > self_.options.large_record_bytes) {
    return false;
  }
  const Sibling& summary = row_.siblings.front();
  const Row none;
  const Row* held = partition.table.find(key);
  const Row& ours = held != nullptr ? *held : none;
  if (ours.context == row_.context ||
      (!ours.siblings.empty() && ours.siblings.front().stamp > summary.stamp) ||
      !is_plain_successor(row_, ours, partition.stable.cut())) {
    return false;
  }
  self_.clock.note(summary.stamp);
  partition.table.replace(key, row_);
  partition.on_stored(summary.deadline || partition.stable.names_former_writer(row_.context));
  return true;
}

Records::Received Records::merge_row(Partition& partition, ByteView key, ByteView bytes,
                                     const Context& their_cut) {
  Received received;
  Reader reader(bytes);
  const bool is_valid = decode(reader, row_) && reader.done();
  received.theirs = row_.context;
  if (is_valid && replace_older(partition, key)) {
    partition.actors.note(row_.context);
    received.print = partition.table.print(key);
    return received;
  }
  if (!is_valid || !theirs_.load(row_)) {
    received.outcome = ReceiveOutcome::kMalformed;
    return received;
  }
  received.print = fingerprint(key, row_);
  const bool was_dropped_there = row_.siblings.empty();
  partition.actors.note(row_.context);
  if (partition.table.print(key) == 0 && partition.stable.cut().covers(row_.context)) {
    if (!was_dropped_there) {
      ++self_.stats.old_news;
      encode(Row{row_.context, {}}, received.correction.emplace());
    }
    return received;
  }
  const Open opened = open(partition, key);
  MergeRecord& record = opened.record;
  const auto merged = record.merge(theirs_, partition.stable.cut(), losers_, their_cut);
  self_.clock.note(theirs_.stamp());
  note_losers(partition, key);
  if (was_dropped_there && record.bytes() == 0 && partition.table.print(key) != 0 &&
      partition.stable.cut().covers(record.context())) {
    partition.drop(key);
  } else if (merged.changed) {
    store(partition, key, opened, nullptr, {});
  }
  if (merged.obsolete) {
    ++self_.stats.old_news;
    received.correction = update_for(partition, partition.table.item(key), nullptr);
  }
  return received;
}

Records::Received Records::receive(Partition& partition, ByteView key, ByteView bytes,
                                   const Context& their_cut) {
  if (bytes.empty()) {
    const Open opened = open(partition, key);
    if (!their_cut.empty() &&
        opened.record.merge({}, partition.stable.cut(), losers_, their_cut).changed) {
      store(partition, key, opened, nullptr, {});
    }
    return {};
  }
  if (!is_patch(bytes)) {
    return merge_row(partition, key, bytes, their_cut);
  }
  Received received;
  Patch patch;
  Delta delta;
  const auto ends = [&received](ReceiveOutcome outcome) {
    received.outcome = outcome;
    return std::move(received);
  };
  if (!decode(bytes, patch)) {
    return ends(ReceiveOutcome::kMalformed);
  }
  bool has_advanced = false;
  for (const Patch::Step& step : patch.steps) {
    if (!decode(step.delta, delta)) {
      return ends(ReceiveOutcome::kMalformed);
    }
    const auto applied = apply(partition, key, delta, step.delta);
    if (applied == MergeRecord::Applied::kGap) {
      return ends(ReceiveOutcome::kGap);
    }
    has_advanced = has_advanced || applied == MergeRecord::Applied::kDone;
  }
  received.theirs = std::move(patch.context);
  // It was made for the record that this replica had when it asked, which may be gone.
  const bool is_complete =
      received.theirs.empty() ||
      SeenDots{open(partition, key).record.context(), partition.stable.cut()}.covers(
          received.theirs);
  if (!is_complete && has_advanced) {
    unfinished_.emplace_back(key);
  }
  return ends(is_complete ? ReceiveOutcome::kMerged : ReceiveOutcome::kGap);
}

RecordKind::Taken Records::take(Partition& partition, ByteView key, ByteView bytes) {
  if (partition.fetches.add_if_cold(key)) {
    return {std::nullopt, true};
  }
  auto received = receive(partition, key, bytes);
  if (received.outcome != ReceiveOutcome::kMerged) {
    return {std::nullopt, false, true};
  }
  const auto ours = partition.table.item(key);
  if (received.correction || ours.print == 0 ||
      (is_patch(bytes) ? partition.table.context_of(ours) == received.theirs
                       : ours.print == received.print)) {
    return {std::move(received.correction)};
  }
  return {Bytes(update_for(partition, ours, &received.theirs, true))};
}

void Records::fetch(Partition& partition, NodeId from, ByteView key) {
  Message request = partition.make(MessageType::kPrints, from);
  request.id = self_.timers.new_id();
  request.keys.add(key);
  request.prints.push_back({Table::hash_of(key), partition.table.print(key)});
  add_contexts(partition, request);
  self_.outbox.send(std::move(request));
}

bool Records::join(Row& into, const Row& from) const { return merge_rows(into, from); }

ByteView Records::whole(const Partition& partition, ByteView key) {
  return update_for(partition, partition.table.item(key), nullptr);
}

ByteView Records::update_for(const Partition& partition, const Table::Item& item,
                             const Context* theirs, bool may_cut) {
  update_.clear();
  if (item.large != nullptr && theirs != nullptr &&
      item.large->patch_for(*theirs, partition.stable.cut(), update_,
                            may_cut ? kPatchBytes : SIZE_MAX)) {
    return update_;
  }
  self_.stats.large_records_sent += item.large != nullptr ? 1 : 0;
  return item.row(update_);
}

ByteView Records::answer(const Partition& partition, const Table::Item& item,
                         const Message& request) {
  if (item.large == nullptr) {
    return item.packed;
  }
  Patch known;
  for (const auto& [key, row] : request.rows) {
    if (key == item.key && decode(row, known)) {
      return update_for(partition, item, &known.context, request.type == MessageType::kPrints);
    }
  }
  return update_for(partition, item, nullptr);
}

// The fingerprint is renewed as well. With an older one, the receiver would take equal records for
// different ones, and send all of its own.
void Records::add_contexts(const Partition& partition, Message& request) const {
  const Table& table = partition.table;
  const auto add = [&](const Table::Item& item, KeyPrint& print) {
    if (item.large != nullptr || item.bytes > self_.options.large_record_bytes) {
      Bytes known;
      begin_patch(table.context_of(item), known);
      request.rows.add(item.key, known);
      print.fingerprint = item.print;
    }
  };
  auto key = request.keys.begin();
  for (KeyPrint& print : request.prints) {
    if (request.keys.empty()) {
      table.each_of(print.hash, [&](const Table::Item& item) { add(item, print); });
    } else {
      add(table.item(*key), print);
      ++key;
    }
  }
}

}  // namespace kvorum::dynamo
