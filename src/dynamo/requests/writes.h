// Writes: a replica stamps, merges into its own row, sends the row to the others and counts acks.
// A node that holds no replica hands them to one that does.
#pragma once

#include <boost/unordered/unordered_flat_map.hpp>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <span>

#include "dynamo/convergence/hints.h"
#include "dynamo/partitions.h"
#include "dynamo/requests/read_order.h"

namespace kvorum::dynamo {

class Reads;

// The result of light writes that have grown, which is reported when the last of them ends.
struct GroupResult {
  Result result;
  std::size_t open = 0;
};

struct Write {
  WriteRequest request;
  ReplicaId asker;  // node 0: our own caller
  std::uint64_t asker_id = 0;
  std::uint64_t position = 0;  // in its pipeline
  Instant deadline;
  Result result;
  std::shared_ptr<GroupResult> group;  // it gets the outcome of `result`
  Nodes acked;
  bool forwarded = false;
  bool synced = false;        // every ack must follow a sync
  bool caught_up = false;     // our row has what its session has seen
  bool is_for_other = false;  // it began while this node did not coordinate, so without catching up
  bool collects = false;      // garbage collection: no request has it, and its value is empty
  bool is_long = false;       // its value has been released, and takes a while to arrive
  std::uint8_t hedges = 0;
  Bytes patch;  // with conflict=merge: the write, unless it travels as the whole record
  // If its read has agreed on expiry (deadlines.h): the latest deadline that had passed, or 0.
  std::optional<WallMs> confirmed;
  std::optional<WallMs> unconfirmed;  // a later one that had passed when it was executed
};

// The node that has forwarded a write recognizes this refusal by its text.
inline Error stopping_error() { return {ErrorCode::kNoQuorum, "the node is shutting down"}; }

// The answer to a forwarded request (forward.cc).
Bytes encode_result(Incarnation receiver, const Result& result);
bool decode_result(ByteView bytes, Incarnation& receiver, Result& result);

class Writes {
 public:
  Writes(Self& self, Partitions& partitions, Hints& hints, Reads& reads)
      : self_(self), partitions_(partitions), hints_(hints), reads_(reads) {}

  void write(WriteRequest&& request);
  const Result* write_in_group(const WriteRequest& request);  // light_writes.cc
  void collect_garbage(PartitionId partition, Bytes key);
  // A write's read of other replicas has ended, or the partition has moved away during it.
  void go_on(std::unique_ptr<Write> write, std::optional<Error> failure = std::nullopt);

  // Without light writes: one iteration can have more than kRequests, and they wait for no node.
  std::size_t open() const { return writes_.size() + waiting_.size() + order_.waiting(); }
  bool is_idle() const { return open() == 0 && lights_.empty() && new_lights_.results.empty(); }
  bool has(std::uint64_t id) const { return writes_.contains(id) || lights_.contains(id); }
  bool wait() const { return !waiting_.empty(); }  // for bounds, the clock, or a row's values
  // Whether a write with this deadline or an earlier one waits here, or for its coordinator.
  bool has_unstored(Instant deadline) const;
  Instant wake_at() const;
  void stamp_waiting();
  void refuse_waiting();
  void end_turn();

  // These know whom they are about: false, if it is no write of ours.
  bool ack(std::uint64_t id, NodeId node);
  bool send_again(std::uint64_t id);
  bool expire(std::uint64_t id);

  // forward.cc
  void on_write(const Message& message);
  void on_write_done(const Message& message);
  // Its sender knows that this node coordinates from the next placement on.
  void defer(const Message& message);
  std::vector<Message> take_deferred(PartitionId partition);
  std::size_t deferred_bytes() const { return deferred_bytes_; }

 private:
  struct Forwarder {  // numbers of forwarded writes that were taken, as a window
    std::uint64_t highest = 0;
    std::deque<bool> taken;  // front: highest
  };
  struct Light {
    PartitionId partition;
    std::uint64_t counter = 0;
    std::size_t result = 0;  // its position in Lights::results
  };
  struct Lights {  // the light writes of one iteration, which share a number (light_writes.cc)
    Instant deadline;
    std::vector<Result> results;
    std::vector<Light> writes;
    KeyList keys;  // one for each write
  };
  void begin(std::unique_ptr<Write> write);
  void refuse(Write& write, Error error) { finish(write, Ended::kRefused, std::move(error)); }
  bool is_overloaded() const;
  std::optional<Error> why_refused(const Partition& partition, const WriteRequest& request) const;
  static bool has_quorum(const Partition& partition, const WriteRequest& request,
                         std::span<const NodeId> acked);
  void stamp(Partition& partition, std::unique_ptr<Write> write);
  bool apply(Partition& partition, Write& write);
  void spread(Partition& partition, const WriteRequest& request, ByteView patch, std::uint64_t id);
  Nodes stand_ins(const Partition& partition, ByteView key) const;
  void finish(Write& write, Ended ended, Error error = {});
  void report(Write& write);
  void catch_up(const Partition& partition, std::unique_ptr<Write> write);  // see causal.cc
  // light_writes.cc. False: the write is not light, or the number is not that of light writes.
  bool write_light(const WriteRequest& request);
  Partition* find_if_light(const WriteRequest& request) const;
  bool apply_light(Partition& partition, const WriteRequest& request, Result& written,
                   std::size_t result);
  void report_to_group(Write& write);
  void close_lights();
  bool finish_lights(std::uint64_t id);
  void grow_lights(std::uint64_t id);
  // agreement.cc
  static void note_unconfirmed(const Partition& partition, Write& write);
  void confirm(Write& write);  // moves from it
  void end_confirmation(Write& write, std::optional<Error> failure);
  // forward.cc
  void forward(const Partition& partition, std::unique_ptr<Write> write);
  void answer(const Write& write);
  bool is_fresh(const ReplicaId& sender, std::uint64_t number);

  Self& self_;
  Partitions& partitions_;
  Hints& hints_;
  Reads& reads_;
  boost::unordered_flat_map<std::uint64_t, std::unique_ptr<Write>> writes_;
  std::deque<std::unique_ptr<Write>> waiting_;
  ReadOrder<Write> order_;
  std::map<ReplicaId, Forwarder> forwarders_;
  std::deque<std::pair<Instant, Message>> deferred_;  // until when
  std::size_t deferred_bytes_ = 0;
  Lights new_lights_;  // of this iteration
  std::map<std::uint64_t, Lights> lights_;
  std::size_t last_group_ = 0;  // the position of its result, if it is in new_lights_
  Result written_;              // scratch: what write_in_group() returns
  Bytes patch_;                 // scratch
};

}  // namespace kvorum::dynamo
