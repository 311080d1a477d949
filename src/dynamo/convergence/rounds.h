// Anti-entropy: a round finds what two replicas hold differently, from sums of ranges down to keys,
// and moves it both ways. The side that begins it keeps its state; the other one only answers.
//
//   begins                                answers
//   sum of all rows                   ->
//                                     <-  differs: the sums of its 16 parts
//   sums of the parts of those        ->
//                                     <-  ... down to the last level
//   list these ranges                 ->
//                                     <-  their keys' prints
//   prints that it lacks or differ    ->
//                                     <-  the rows
//   rows that the other one lacks     ->
//
// Each request and its answer are a step. The sums go one step at a time, and the others overlap.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <tuple>
#include <utility>
#include <vector>

#include "dynamo/partitions.h"

namespace kvorum::dynamo {

class Rounds {
 public:
  using Start = std::tuple<Instant, PartitionId, NodeId>;  // when a pair begins its next round

  Rounds(Self& self, Partitions& partitions)
      : self_(self), partitions_(partitions), next_at_(self.now.mono), paid_until_(self.now.mono) {}

  void schedule(Partition& partition, NodeId peer, Duration wait);
  bool is_scheduled(const Start& start) const { return starts_.contains(start); }
  // Gives the partition a pair for each other holder, and hurries the urgent ones.
  void pair_up(Partition& partition);
  void run();
  void resume(PartitionId partition);  // values that its rounds have waited for are here
  void on_sync(const Message& message);
  void on_sync_done(const Message& message);
  // False: it answers no round.
  bool on_rows_done(const Message& message);
  bool on_prints_done(const Message& message);
  // Restarts the timeouts of the requests to the peer that were sent after that time.
  void moving(NodeId peer, Instant sent_after);
  void set_move_slowdown(int factor) { move_slowdown_ = static_cast<std::size_t>(factor); }
  Instant wake_at() const;

 private:
  struct Step {
    Instant sent;
    std::size_t in_flight = 0;  // steps to the same peer, with this one
    std::size_t asked = 0;      // prints, of a pull
    std::vector<Range> ranges;  // to be listed
  };
  struct Round {
    std::uint64_t id = 0;
    PartitionId partition;
    Generation generation;
    NodeId peer;
    Instant begun;
    Instant deadline;
    std::map<std::uint64_t, Step> steps;    // unanswered, by the id of their message
    Duration round_trip = Duration::max();  // the shortest so far
    std::size_t window = 1;                 // the steps that the peer may have to answer
    std::size_t leaf_prints = kListPrints;  // in a leaf, by the last list; assumed large at first
    bool cold = false;                      // it waits for values that are on the disk alone
    bool throttled = false;
    std::size_t step_bytes = 0;    // of the records that were last pulled or pushed
    std::size_t record_bytes = 0;  // on average, in the last pull
    bool answered = false;
    bool differed = false;
    Incarnation incarnation;  // of the peer, with what it knew when the round began
    Context known;
    Context cover;
    Context cut;
    std::uint8_t sure_of = 0;
    std::uint64_t copied = 0;
    std::uint64_t placement = 0;       // ours, when the round began
    bool moves = false;                // ... and whether that was a move's
    std::uint64_t reconciliation = 0;  // its id when the round began
    std::vector<Range> sums;           // to be compared
    std::deque<Range> lists;
    std::deque<KeyPrint> pulls;
    std::deque<std::pair<Bytes, Bytes>> pushes;  // key, row; empty: as it stands when it is sent
  };
  struct Shown {  // what the other side had when the round began
    Instant begun;
    const Context& known;
    const Context& cover;
    const Context& cut;
    std::uint8_t sure_of = 0;
    std::uint64_t copied = 0;
    std::uint64_t placement = 0;  // that was committed by then
  };

  void begin_due();
  void begin(Partition& partition, NodeId peer);
  void advance(Round& round);
  bool may_send(const Round& round) const;
  std::size_t steps_to(NodeId peer) const;
  void send_step(Partition& partition, Round& round);
  Step take_step(Round& round, const Message& answer);
  static std::size_t step_scale(const Round& round);
  void take_pushes(Partition& partition, Round& round, Message& message);
  void end(std::uint64_t id, bool finished);
  void finish(Partition& partition, Pair& pair, const Shown& shown);
  static void compare_list(const Partition& partition, Range range,
                           const std::vector<KeyPrint>& theirs, Round& round);
  void pull(const Message& message, Round& round);
  Round* find(const Message& answer);
  void spend(const Round& round, std::size_t bytes);
  bool may_begin(const Partition& partition, NodeId peer) const;

  Self& self_;
  Partitions& partitions_;
  std::map<std::uint64_t, Round> rounds_;
  std::set<Start> starts_;  // begin_due() drops those that are obsolete
  Instant next_at_;         // when a round may begin
  Instant paid_until_;      // up to when anti-entropy has used its bytes
  std::size_t move_slowdown_ = 1;
};

}  // namespace kvorum::dynamo
