#include "node/reporting/staleness/lag_tracker.h"

#include <algorithm>

namespace kvorum::node {

void LagTracker::configure(const ReplicaLayout& layout) {
  const auto now = runtime_.now().mono;
  auto streams = std::exchange(streams_, {});
  auto windows = std::exchange(windows_, {});
  for (const auto& [partition, placed] : layout.partitions()) {
    for (const auto source : placed.sources_of(runtime_.self())) {
      const SeriesId series{placed.keyspace, source};
      streams_.insert(streams.extract({partition, source}));
      streams_.try_emplace({partition, source}, Stream{series, now, now, now});
      windows_.insert(windows.extract(series));
      windows_.try_emplace(series);
    }
  }
  const auto is_gone = [this](StreamId id) { return !streams_.contains(id); };
  std::erase_if(unconfirmed_, is_gone);
  std::erase_if(awaited_, is_gone);
}

void LagTracker::await_all() {
  for (const auto& [id, stream] : streams_) {
    awaited_.insert(id);
  }
}

void LagTracker::on_all_marks(NodeId source) {
  std::erase_if(awaited_, [&](StreamId id) {
    return id.second == source && streams_.at(id).heard != runtime_.now().mono;
  });
}

void LagTracker::on_mark(const WriteMark& mark, ReplicaId source, Instant made) {
  auto found = streams_.find({mark.partition, NodeId()});
  if (found == streams_.end()) {
    found = streams_.find({mark.partition, source.node});
  }
  if (found == streams_.end()) {
    return;
  }
  auto& [id, stream] = *found;
  stream.heard = runtime_.now().mono;
  if (stream.waiting.size() == kMaxWaitingMarks) {
    stream.waiting.pop_back();
  }
  stream.waiting.push_back({mark, source, made, stream.heard});
  // A newer mark supersedes older ones, whose writes the source may have lost in a crash.
  if (positions_.is_visible(mark, source)) {
    confirm(id, stream, stream.waiting.size());
  } else {
    confirm_visible(id, stream);
    unconfirmed_.insert(id);
  }
}

void LagTracker::poll() {
  for (auto left = std::min(unconfirmed_.size(), kMaxChecksPerPoll); left > 0; --left) {
    auto next = unconfirmed_.upper_bound(polled_);
    next = next == unconfirmed_.end() ? unconfirmed_.begin() : next;
    polled_ = *next;
    auto& stream = streams_.at(polled_);
    confirm_visible(polled_, stream);
    if (stream.waiting.empty()) {
      unconfirmed_.erase(next);
    }
  }
}

void LagTracker::confirm_visible(StreamId id, Stream& stream) {
  const auto lacking = std::ranges::find_if(stream.waiting, [this](const Waiting& waiting) {
    return !positions_.is_visible(waiting.mark, waiting.source);
  });
  confirm(id, stream, static_cast<std::size_t>(lacking - stream.waiting.begin()));
}

void LagTracker::confirm(StreamId id, Stream& stream, std::size_t count) {
  if (count > 0) {
    awaited_.erase(id);
  }
  const auto now = runtime_.now().mono;
  const auto end = stream.waiting.begin() + static_cast<std::ptrdiff_t>(count);
  for (auto waiting = stream.waiting.begin(); waiting != end; ++waiting) {
    stream.confirmed_made = waiting->made;
    stream.confirmed_arrived = waiting->arrived;
    stream.delay = now - waiting->made;
    if (waiting->mark.is_sample) {
      windows_.at(stream.series).add(stream.delay, now);
    }
  }
  stream.waiting.erase(stream.waiting.begin(), end);
}

StalenessReading LagTracker::read(const Stream& stream) const {
  using State = StalenessReading::State;
  const auto now = runtime_.now().mono;
  const auto [keyspace, source] = stream.series;
  if (stream.delay == Duration::max()) {
    return {keyspace, source, State::kUnknown, now - stream.confirmed_made};
  }
  if (now - stream.confirmed_arrived > kProbeOverdue) {
    const bool lacks_writes = !stream.waiting.empty() && now - stream.heard <= kProbeOverdue;
    return {keyspace, source, lacks_writes ? State::kBehind : State::kSilent,
            now - stream.confirmed_made};
  }
  const auto waited = stream.waiting.empty() ? Duration() : now - stream.waiting.front().made;
  return {keyspace, source, State::kCurrent, std::max(stream.delay, waited)};
}

bool LagTracker::is_behind(StreamId id) const {
  const auto found = streams_.find(id);
  return found != streams_.end() && !found->second.waiting.empty() &&
         runtime_.now().mono - found->second.waiting.front().arrived > kProbeOverdue;
}

std::vector<StalenessReading> LagTracker::readings() const {
  std::map<SeriesId, StalenessReading> worst;
  for (const auto& [id, stream] : streams_) {
    const auto reading = read(stream);
    auto& kept = worst.try_emplace(stream.series, reading).first->second;
    kept.state = std::max(kept.state, reading.state);
    kept.staleness = std::max(kept.staleness, reading.staleness);
  }
  std::vector<StalenessReading> all;
  for (auto& [series, reading] : worst) {
    reading.visibility = windows_.at(series).summarize(runtime_.now().mono);
    all.push_back(reading);
  }
  return all;
}

}  // namespace kvorum::node
