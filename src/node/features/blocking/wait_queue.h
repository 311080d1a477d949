// The leader's list of all waiters of a partition, in arrival order. It decides whose turn it is.
// The log alone decides who gets an element, so a wrong decision here can only cost fairness.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "base/ids.h"
#include "node/features/blocking/messages.h"

namespace kvorum::node {

// Its size is limited by the nodes' client limits: a connection has at most one waiter.
class WaitQueue {
 public:
  // The number of elements in a source; counting may stop at `limit`. Empty: ask again later.
  using Supply = std::function<std::optional<std::size_t>(const WaitSource&, std::size_t limit)>;

  void on_update(NodeId from, WaitUpdate update, Instant now);
  void on_key_changed(ByteView key);
  void on_all_changed();
  // Forgets the nodes that are down or silent.
  void expire(const std::function<bool(NodeId)>& is_up, Instant now);

  // Reserves the available elements for the oldest waiters, and announces that to all `nodes`.
  void grant(const Supply& supply, const std::vector<NodeId>& nodes, Instant now);
  std::map<NodeId, WaitNotice> take_notices();

  bool has_waiters() const { return !lines_.empty(); }
  // Whether a waiter takes elements. One of XREAD does not.
  bool has_pops() const { return pop_lines_ > 0; }
  bool empty() const { return nodes_.empty(); }

 private:
  struct Position {
    Instant since;
    NodeId node;
    WaiterId id = 0;
    friend auto operator<=>(const Position&, const Position&) = default;
  };
  struct Line {
    std::set<Position> waiting;
    std::size_t wanted = 0;    // elements, by those who wait
    std::size_t reserved = 0;  // elements, for those who have a grant
  };
  struct Queued {
    Instant since;
    Demand demand;
  };
  struct Granted {
    std::size_t index = 0;
    WaitSource source;
    std::size_t reserved = 0;
    Instant at;
  };
  struct NodeWaiters {
    std::uint64_t epoch = 0;
    std::uint64_t next_sequence = 0;
    Instant heard;
    std::map<WaiterId, Queued> queued;
    std::map<WaiterId, Granted> granted;
  };
  struct ByKey {
    using is_transparent = void;
    bool operator()(const WaitSource& a, const WaitSource& b) const { return a < b; }
    bool operator()(const WaitSource& a, ByteView key) const { return a.key < key; }
    bool operator()(ByteView key, const WaitSource& b) const { return key < b.key; }
  };
  using Lines = std::map<WaitSource, Line, ByKey>;
  using Unreserved = std::map<WaitSource, std::size_t>;

  void enqueue(const Position& position, Demand demand);
  void remove(NodeId node, WaiterId id);
  void forget(NodeId node);
  void end_reservation(Granted& granted);
  void erase_if_unused(Lines::iterator line);
  void repeat_grants(NodeId node, Instant now);
  Unreserved count_unreserved(const Supply& supply);
  void announce(const std::set<WaitSource>& sources, const std::vector<NodeId>& nodes);
  WaitNotice& notice_for(NodeId node, std::uint64_t epoch);

  std::map<NodeId, NodeWaiters> nodes_;
  Lines lines_;
  std::size_t pop_lines_ = 0;     // of lines_, those of another kind than kStream
  std::set<WaitSource> changed_;  // a subset of lines_
  std::map<NodeId, WaitNotice> notices_;
};

}  // namespace kvorum::node
