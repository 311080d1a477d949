#include "lab/runner/run_trace.h"

#include <algorithm>
#include <map>
#include <set>
#include <span>
#include <string>
#include <tuple>
#include <utility>

namespace kvorum::lab {
namespace {

class TraceMerger {
 public:
  // `rest` are the events after it.
  void add(const trace::Event& event, std::span<const trace::Event> rest);
  RunTrace finish();

 private:
  struct Link {
    std::multimap<std::uint64_t, std::size_t> unmatched;  // positions of sends, by fingerprint
    std::size_t last_delivered = 0;
  };

  void begin();
  void on_send(const trace::Event& event);
  void on_receive(const trace::Event& event);
  void on_value(const trace::Event& event);
  void on_reset(const trace::Event& event, std::span<const trace::Event> rest);
  void keep(const trace::Event& event);

  RunTrace out_;
  bool begun_ = false;
  std::map<std::pair<NodeId, NodeId>, Link> links_;
  std::map<std::tuple<NodeId, NodeId, PartitionId, std::uint64_t>, std::size_t> requests_;
  std::map<std::pair<std::string, NodeId>, trace::Event> values_;  // of keys that are present
  std::map<std::pair<PartitionId, NodeId>, trace::Event> roles_;
};

void TraceMerger::add(const trace::Event& event, std::span<const trace::Event> rest) {
  using enum trace::Kind;
  if (event.at_ns >= 0) {
    begin();
  }
  const bool has_messages = begun_ && !out_.messages_end_ns;
  switch (event.kind) {
    case kSend:
      return has_messages ? on_send(event) : void();
    case kReceive:
      return has_messages ? on_receive(event) : void();
    case kValue:
      return on_value(event);
    case kReset:
      return on_reset(event, rest);
    case kRole:
      roles_[{event.partition, event.node}] = event;
      return keep(event);
    case kConflict:
      return keep(event);
    case kMessagesEnd:
      out_.messages_end_ns = out_.messages_end_ns.value_or(event.at_ns);
      return;
    case kStateEnd:
      out_.state_end_ns = out_.state_end_ns.value_or(event.at_ns);
      return;
  }
}

void TraceMerger::keep(const trace::Event& event) {
  if (begun_ && !out_.state_end_ns) {
    out_.entries.push_back({.event = event});
  }
}

void TraceMerger::begin() {
  if (std::exchange(begun_, true)) {
    return;
  }
  const auto add_initial = [this](trace::Event event) {
    event.at_ns = 0;
    out_.entries.push_back({.event = std::move(event), .is_initial = true});
  };
  for (const auto& [where, event] : roles_) {
    if (event.name == "leader") {
      add_initial(event);
    }
  }
  for (const auto& [where, event] : values_) {
    add_initial(event);
  }
}

void TraceMerger::on_send(const trace::Event& event) {
  const auto position = out_.entries.size();
  TraceEntry entry{.event = event};
  for (const auto& state : event.states) {
    entry.event.keys.push_back(state.key);
  }
  if (event.exchange != 0 && !event.is_reply) {
    requests_[{event.node, event.peer, event.partition, event.exchange}] = position;
  } else if (const auto request =
                 requests_.find({event.peer, event.node, event.partition, event.exchange});
             request != requests_.end()) {
    const auto& keys = out_.entries[request->second].event.keys;
    entry.event.keys.insert(entry.event.keys.end(), keys.begin(), keys.end());
  }
  if (event.link_down) {
    entry.delivery = Delivery::kLinkDown;
  } else {
    links_[{event.node, event.peer}].unmatched.emplace(event.fingerprint, position);
  }
  out_.entries.push_back(std::move(entry));
}

// Of several sends with the same content, takes the first that keeps the link in order, or else
// the last one.
void TraceMerger::on_receive(const trace::Event& event) {
  auto& link = links_[{event.peer, event.node}];
  const auto [first, end] = link.unmatched.equal_range(event.fingerprint);
  if (first == end) {
    return;  // sent before the clients started
  }
  const auto match = std::find_if(
      first, std::prev(end), [&](const auto& send) { return send.second >= link.last_delivered; });
  const auto send = match->second;
  link.unmatched.erase(match);
  link.last_delivered = std::max(link.last_delivered, send);
  out_.entries[send].delivery = Delivery::kDelivered;
  out_.entries.push_back({.event = event, .send = send});
}

void TraceMerger::on_value(const trace::Event& event) {
  const auto& state = event.states.at(0);
  const std::pair where(state.key, event.node);
  const auto known = values_.find(where);
  if (known != values_.end() && known->second.states == event.states) {
    return;
  }
  keep(event);
  if (state.siblings.empty()) {
    values_.erase(where);
  } else {
    values_[where] = event;
  }
}

// The node reports all its keys next. It has lost those that it leaves out.
void TraceMerger::on_reset(const trace::Event& event, std::span<const trace::Event> rest) {
  keep(event);
  std::erase_if(roles_, [&](const auto& role) { return role.first.second == event.node; });
  std::set<std::string> reported;
  for (const auto& next : rest) {
    if (next.node != event.node || next.at_ns != event.at_ns) {
      break;
    }
    if (next.kind == trace::Kind::kValue) {
      reported.insert(next.states.at(0).key);
    }
  }
  for (auto [where, value] : std::map(values_)) {
    if (where.second == event.node && !reported.contains(where.first)) {
      value.at_ns = event.at_ns;
      value.states = {{where.first, {}, {}, 0}};
      on_value(value);
    }
  }
}

RunTrace TraceMerger::finish() {
  begin();
  for (const auto& [ends, link] : links_) {
    for (const auto& [fingerprint, send] : link.unmatched) {
      if (send < link.last_delivered) {
        out_.entries[send].delivery = Delivery::kDropped;
      }
    }
  }
  return std::move(out_);
}

}  // namespace

RunTrace merge_trace(std::vector<trace::Event> events, std::int64_t origin_ns) {
  for (auto& event : events) {
    event.at_ns -= origin_ns;
  }
  std::ranges::stable_sort(events, {}, &trace::Event::at_ns);
  TraceMerger merger;
  for (std::size_t i = 0; i < events.size(); ++i) {
    merger.add(events[i], std::span(events).subspan(i + 1));
  }
  return merger.finish();
}

}  // namespace kvorum::lab
