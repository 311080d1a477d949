#include "dynamo/merge/gaps.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/check.h"
#include "dynamo/records/each_row.h"

namespace kvorum::dynamo {
namespace {

constexpr Duration kGapWait = 20ms;     // before the first fetch
constexpr std::size_t kMaxGaps = 1024;  // records; anti-entropy repairs any others

Message head_of(const Message& message) {
  Message head;
  head.from = message.from;
  head.partition = message.partition;
  head.generation = message.generation;
  head.id = message.id;
  head.incarnation = message.incarnation;
  head.wants_sync = message.wants_sync;
  head.place = message.place;
  head.placement = message.placement;
  return head;
}

}  // namespace

void Gaps::on_rows(Partition& partition, const Message& message) {
  if (partition.fetches.add_if_cold(message.rows)) {
    return partition.fetches.park(message);
  }
  std::shared_ptr<Pending> pending;
  const bool is_valid = each_row(message.rows, partition.table, [&](const RowList::Item& item) {
    return take(partition, item, message, pending);
  });
  if (!is_valid) {
    self_.say(fmt::format("a malformed record from node {}", message.from.value()));
  }
  if (pending != nullptr) {
    pending->failed = pending->failed || !is_valid;
    if (pending->deltas > 0) {
      senders_[message.from].push_back(std::move(pending));
    }
  } else if (is_valid) {
    follow(message);
    partition.acknowledge(message);
  }
}

// False if the item is malformed.
bool Gaps::take(Partition& partition, const RowList::Item& item, const Message& message,
                std::shared_ptr<Pending>& pending) {
  using Outcome = Records::Received::Outcome;
  const auto received = self_.records.receive(partition, item.key, item.row);
  if (received.correction) {
    partition.sends.add_row(kForStaleSender, message.from, item.key, *received.correction, 0);
  }
  if (received.outcome != Outcome::kGap) {
    return received.outcome == Outcome::kMerged;
  }
  if (pending == nullptr) {
    pending = std::make_shared<Pending>(Pending{head_of(message), self_.now.mono});
  }
  const Key key(partition.config.id, item.key);
  Patch patch;
  CHECK(decode(item.row, patch));
  // A patch with a context was made for this replica's record; holding it would not help.
  if (!patch.context.empty() || patch.steps.size() != 1 ||
      (bytes_ > 0 && bytes_ + item.row.size() > kParkedBytes) ||
      (gaps_.size() >= kMaxGaps && !gaps_.contains(key))) {
    pending->failed = true;
    return true;
  }
  Gap& gap = gaps_[key];
  gap.by_sender[message.from].push_back({Bytes(patch.steps.front().delta), pending});
  bytes_ += patch.steps.front().delta.size();
  ++pending->deltas;
  ++self_.stats.deltas_held;
  return true;
}

void Gaps::follow_in_order(const Message& message) {
  if (const auto sender = senders_.find(message.from); sender == senders_.end()) {
    partitions_.follow(message);
  } else if (message.place.number != 0) {
    sender->second.push_back(std::make_shared<Pending>(Pending{head_of(message), self_.now.mono}));
  }
}

bool Gaps::is_wanted(const Partition* partition, const Pending& pending) const {
  const Message& head = pending.head;
  return partition != nullptr && partition->mine &&
         partition->config.generation == head.generation &&
         partition->config.placement <= head.placement + 1 &&
         !partition->is_fenced({head.from, head.incarnation}) && !self_.flushed &&
         pending.arrived + self_.options.request_timeout > self_.now.mono;
}

void Gaps::release_first(Partition* partition, std::deque<Held>& held, bool merged) {
  Pending& pending = *held.front().message;
  pending.failed = pending.failed || !merged;
  if (--pending.deltas == 0 && !pending.failed) {
    partition->acknowledge(pending.head);
  }
  bytes_ -= held.front().delta.size();
  held.pop_front();
}

bool Gaps::apply_first(Partition& partition, ByteView key, std::deque<Held>& held) {
  Delta delta;
  if (held.empty() || !decode(held.front().delta, delta) ||
      self_.records.apply(partition, key, delta, held.front().delta) ==
          MergeRecord::Applied::kGap) {
    return false;
  }
  release_first(&partition, held, is_wanted(&partition, *held.front().message));
  return true;
}

// Asks the sender of the oldest delta, whose record has all that the delta builds on.
void Gaps::fetch(Partition& partition, ByteView key, Gap& gap) {
  const auto arrival = [](const auto& sender) { return sender.second.front().message->arrived; };
  const auto oldest = std::ranges::min_element(gap.by_sender, {}, arrival);
  Instant at = std::max(arrival(*oldest) + kGapWait, gap.next_fetch);
  if (at <= self_.now.mono) {
    self_.records.fetch(partition, oldest->first, key);
    at = gap.next_fetch = self_.now.mono + self_.options.request_timeout / 4;
  }
  wake_at_ = std::min(wake_at_, at);
}

void Gaps::retry() {
  wake_at_ = Instant::max();
  for (auto at = gaps_.begin(); at != gaps_.end();) {
    auto& [name, gap] = *at;
    const ByteView key = name.second;
    Partition* partition = partitions_.find(name.first);
    for (auto& [sender, held] : gap.by_sender) {
      while (!held.empty() && !is_wanted(partition, *held.front().message)) {
        release_first(partition, held, false);
      }
    }
    bool progress = partition != nullptr && partition->table.print(key) != gap.print &&
                    !partition->fetches.add_if_cold(key);
    while (std::exchange(progress, false)) {
      for (auto& [sender, held] : gap.by_sender) {
        while (apply_first(*partition, key, held)) {
          progress = true;
        }
      }
      gap.print = partition->table.print(key);
    }
    std::erase_if(gap.by_sender, [](const auto& sender) { return sender.second.empty(); });
    if (gap.by_sender.empty()) {
      at = gaps_.erase(at);
    } else {
      fetch(*partition, key, gap);
      ++at;
    }
  }
  for (auto at = senders_.begin(); at != senders_.end();) {
    auto& messages = at->second;
    for (; !messages.empty() && messages.front()->deltas == 0; messages.pop_front()) {
      if (!messages.front()->failed) {
        partitions_.follow(messages.front()->head);
      }
    }
    at = messages.empty() ? senders_.erase(at) : std::next(at);
  }
}

}  // namespace kvorum::dynamo
