// The messages of a turn, and when what is queued for a node leaves.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "dynamo/core.h"

namespace kvorum::dynamo {

struct Partition;
struct RowsBatch;
struct Self;

class Outbox {
 public:
  explicit Outbox(Self& self) : self_(self) {}

  void send(Message message) { now_.push_back(std::move(message)); }
  void send_after_persist(Message message) { persisted_.push_back(std::move(message)); }

  // Of what partitions have queued for it.
  // Sends this node's frontier to all peers, so that a crash does not strand a token that needs it.
  void announce_frontier();
  void leaves_now(NodeId to);
  void may_wait(NodeId to, std::size_t bytes);
  bool leaves(NodeId to) const;
  // A row that it should have got was made just now, and does not leave.
  void skip_rows(NodeId to);

  // Between these, what leaves becomes messages, ahead of this turn's answers. False: nothing does.
  bool open();
  void send_rows(Partition& partition);
  void send_prints(Partition& partition);
  void close();

  // The requests that wait for these rows; none: we have no such message under way.
  std::optional<std::vector<std::uint64_t>> take_sent(const Message& done);
  bool has_sent(std::uint64_t id) const { return sent_.contains(id); }
  void forget_sent(std::uint64_t id) { sent_.erase(id); }

  void drain(Output& out);
  Instant wake_at() const;

 private:
  struct Receiver {
    Instant leaves_at = Instant::max();  // what is queued for it
    std::size_t queued_bytes = 0;        // of which nobody waits for
    std::uint64_t rows = 0;              // number of our last rows message, or of what it missed
    std::uint64_t frontier = 0;          // counter of the last one sent to it
    Message* last_rows = nullptr;        // of this turn
  };
  struct Sent {  // rows that somebody waits for
    NodeId to;
    std::vector<std::uint64_t> requests;
  };
  void send_batch(const Partition& partition, RowsBatch batch);
  void number_rows();
  void attach_frontier();

  Self& self_;
  std::map<NodeId, Receiver> receivers_;
  std::map<std::uint64_t, Sent> sent_;
  std::vector<Message> now_;
  std::vector<Message> answers_;  // of this turn, while what was queued before them leaves
  std::vector<Message> persisted_;
};

}  // namespace kvorum::dynamo
