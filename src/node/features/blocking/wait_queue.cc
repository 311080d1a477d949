#include "node/features/blocking/wait_queue.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace kvorum::node {

void WaitQueue::on_update(NodeId from, WaitUpdate update, Instant now) {
  const auto known = nodes_.find(from);
  const bool same_epoch = known != nodes_.end() && known->second.epoch == update.epoch;
  const auto expected = same_epoch ? known->second.next_sequence : 0;
  if (update.sequence > expected) {
    notice_for(from, update.epoch).restart = true;
  }
  if (update.sequence != expected) {
    return;
  }
  if (known != nodes_.end() && !same_epoch) {
    forget(from);
  }
  auto& node = nodes_[from];
  node.epoch = update.epoch;
  node.next_sequence = expected + 1;
  node.heard = now;
  if (update.is_heartbeat()) {
    return repeat_grants(from, now);
  }
  for (const auto id : update.removed) {
    remove(from, id);
  }
  for (auto& added : update.added) {
    remove(from, added.id);
    enqueue({now - added.age, from, added.id}, std::move(added.demand));
  }
}

void WaitQueue::on_key_changed(ByteView key) {
  for (auto line = lines_.lower_bound(key); line != lines_.end() && line->first.key == key;
       ++line) {
    changed_.insert(line->first);
  }
}

void WaitQueue::on_all_changed() {
  for (const auto& [source, line] : lines_) {
    changed_.insert(source);
  }
}

void WaitQueue::expire(const std::function<bool(NodeId)>& is_up, Instant now) {
  for (auto next = nodes_.begin(); next != nodes_.end();) {
    const auto& [id, node] = *next++;
    if (now - node.heard >= kWaitLease || !is_up(id)) {
      forget(id);
    }
  }
}

void WaitQueue::grant(const Supply& supply, const std::vector<NodeId>& nodes, Instant now) {
  auto unreserved = count_unreserved(supply);
  std::set<Position> heads;  // of the lines in `unreserved`
  const auto add_head = [&](const WaitSource& source) {
    const auto line = lines_.find(source);
    if (line != lines_.end() && !line->second.waiting.empty() && unreserved.contains(source)) {
      heads.insert(*line->second.waiting.begin());
    }
  };
  for (const auto& [source, count] : unreserved) {
    add_head(source);
  }
  std::set<WaitSource> reserved;
  while (!heads.empty()) {
    const auto oldest = heads.extract(heads.begin()).value();
    auto& node = nodes_.at(oldest.node);
    const auto demand = node.queued.at(oldest.id).demand;
    const auto source =
        std::find_if(demand.sources.begin(), demand.sources.end(),
                     [&](const WaitSource& one) { return unreserved.contains(one); });
    CHECK(source != demand.sources.end(), "a younger waiter took the oldest one's elements");
    const auto index = static_cast<std::size_t>(source - demand.sources.begin());
    auto& left = unreserved.at(*source);
    const auto count = std::min(left, demand.count);
    left -= count;
    if (left == 0) {
      unreserved.erase(*source);
    }
    if (count > 0) {
      lines_.at(*source).reserved += count;
      reserved.insert(*source);
    }
    remove(oldest.node, oldest.id);
    node.granted[oldest.id] = {index, *source, count, now};
    notice_for(oldest.node, node.epoch).grants.push_back({oldest.id, index});
    std::for_each(demand.sources.begin(), demand.sources.end(), add_head);
  }
  announce(reserved, nodes);
}

std::map<NodeId, WaitNotice> WaitQueue::take_notices() { return std::exchange(notices_, {}); }

void WaitQueue::enqueue(const Position& position, Demand demand) {
  for (const auto& source : demand.sources) {
    const auto [found, is_new] = lines_.try_emplace(source);
    pop_lines_ += is_new && source.kind != WaitSource::Kind::kStream ? 1 : 0;
    auto& line = found->second;
    line.wanted += line.waiting.insert(position).second ? demand.count : 0;
    changed_.insert(source);
  }
  nodes_.at(position.node).queued[position.id] = {position.since, std::move(demand)};
}

void WaitQueue::remove(NodeId node, WaiterId id) {
  auto& waiters = nodes_.at(node);
  if (auto granted = waiters.granted.extract(id)) {
    end_reservation(granted.mapped());
  }
  if (const auto queued = waiters.queued.extract(id)) {
    const auto& [since, demand] = queued.mapped();
    for (const auto& source : demand.sources) {  // a command may name a key twice
      if (const auto line = lines_.find(source); line != lines_.end()) {
        line->second.wanted -= line->second.waiting.erase({since, node, id}) * demand.count;
        erase_if_unused(line);
      }
    }
  }
}

void WaitQueue::forget(NodeId node) {
  const auto& waiters = nodes_.at(node);
  while (!waiters.queued.empty()) {
    remove(node, waiters.queued.begin()->first);
  }
  while (!waiters.granted.empty()) {
    remove(node, waiters.granted.begin()->first);
  }
  nodes_.erase(node);
  CHECK(!nodes_.empty() || (lines_.empty() && changed_.empty() && !has_pops()),
        "a queue outlives its waiters");
}

void WaitQueue::end_reservation(Granted& granted) {
  if (granted.reserved > 0) {
    const auto line = lines_.find(granted.source);
    CHECK(line != lines_.end() && line->second.reserved >= granted.reserved,
          "more is released than was reserved");
    line->second.reserved -= std::exchange(granted.reserved, 0);
    changed_.insert(granted.source);
    erase_if_unused(line);
  }
}

void WaitQueue::erase_if_unused(Lines::iterator line) {
  if (line->second.waiting.empty() && line->second.reserved == 0) {
    CHECK_EQ(line->second.wanted, 0U);
    pop_lines_ -= line->first.kind != WaitSource::Kind::kStream ? 1 : 0;
    changed_.erase(line->first);
    lines_.erase(line);
  }
}

void WaitQueue::repeat_grants(NodeId node, Instant now) {
  auto& waiters = nodes_.at(node);
  auto& notice = notice_for(node, waiters.epoch);
  for (auto& [id, granted] : waiters.granted) {
    if (now - granted.at >= kWaitHeartbeat / 2) {
      notice.grants.push_back({id, granted.index});
    }
    if (now - granted.at >= kWaitLease) {
      end_reservation(granted);
    }
  }
}

WaitQueue::Unreserved WaitQueue::count_unreserved(const Supply& supply) {
  Unreserved unreserved;
  std::erase_if(changed_, [&](const WaitSource& source) {
    const auto& line = lines_.at(source);
    if (line.waiting.empty()) {
      return true;
    }
    const auto count = supply(source, line.reserved + std::max<std::size_t>(line.wanted, 1));
    if (count && *count > line.reserved) {
      unreserved[source] = *count - line.reserved;
    }
    return count.has_value();
  });
  return unreserved;
}

void WaitQueue::announce(const std::set<WaitSource>& sources, const std::vector<NodeId>& nodes) {
  std::size_t bytes = 0;
  for (auto source = sources.begin(); source != sources.end() && bytes < kWaitMessageBytes;
       ++source) {
    bytes += source->bytes();
    for (const auto node : nodes) {
      notices_[node].reserved.push_back({*source, lines_.at(*source).reserved});
    }
  }
}

WaitNotice& WaitQueue::notice_for(NodeId node, std::uint64_t epoch) {
  auto& notice = notices_[node];
  if (notice.epoch != epoch) {
    notice = {epoch};
  }
  return notice;
}

}  // namespace kvorum::node
