// The two ends of an ordered stream of batches between nodes. Links may lose, repeat and reorder
// frames, so batches are numbered, acknowledged and resent.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>

#include "base/bytes.h"

namespace kvorum::node {

class BatchSender {
 public:
  // A batch ends with the record that reaches this size.
  static constexpr std::size_t kBatchBytes = std::size_t{256} << 10;
  // Sent and unacknowledged. It leaves room for Raft on the link, and limits the receiver's buffer.
  static constexpr std::size_t kWindowBytes = std::size_t{4} << 20;
  // Timeouts count ticks, so that a pause of this process is not held against the peer.
  static constexpr int kResendTicks = 3;
  static constexpr int kTimeoutTicks = 15;

  struct Batch {
    std::uint64_t ticket = 0;  // the owner's; batches with different tickets are never joined
    Bytes records = {};
    bool has_messages = false;
    bool has_subscriptions = false;
  };
  using Send = std::function<void(std::uint64_t seq, ByteView records)>;

  // The batch to append records to.
  Batch& open(std::uint64_t ticket);
  // Later records go into another batch.
  void close();
  // Makes is_settled() depend on the batch that open() has just returned.
  void await_last();
  // Whether the awaited batches up to that ticket are acknowledged.
  bool is_settled(std::uint64_t ticket) const {
    return awaited_.empty() || batches_[awaited_.front() - first_].ticket > ticket;
  }
  const std::deque<Batch>& unacknowledged() const { return batches_; }
  // The number of the oldest batch that may still be sent.
  std::uint64_t first() const { return first_; }
  std::size_t bytes() const { return closed_bytes_ + (open_ ? batches_.back().records.size() : 0); }

  void on_acknowledged(std::uint64_t seq);
  void abandon() { on_acknowledged(first_ + batches_.size() - 1); }
  // Returns false if the peer has acknowledged nothing for kTimeoutTicks.
  bool tick();
  void drain(const Send& send);

 private:
  std::deque<Batch> batches_;
  std::deque<std::uint64_t> awaited_;  // batch numbers, ascending
  std::uint64_t first_ = 1;
  bool open_ = false;  // the last batch still takes records
  std::size_t closed_bytes_ = 0;
  std::size_t sent_ = 0;  // batches at the front
  std::size_t sent_bytes_ = 0;
  int silent_ticks_ = 0;
  bool resend_ = false;
};

class BatchReceiver {
 public:
  // Returns the records that it cannot process yet.
  using Consume = std::function<ByteView(ByteView records)>;

  // The sender has abandoned all batches below `first`.
  void skip_to(std::uint64_t first);
  void add(std::uint64_t seq, ByteView records);
  // Passes on each batch once and in order, even if consume() is waiting at an earlier one.
  void preview(const std::function<void(ByteView records)>& handler);
  // Passes on the batches that are next in order. Returns whether one was completed.
  bool consume(const Consume& handler);
  bool empty() const { return waiting_.empty(); }
  std::uint64_t completed() const { return next_ - 1; }

 private:
  std::uint64_t next_ = 1;
  std::uint64_t next_preview_ = 1;
  std::map<std::uint64_t, Bytes> waiting_;
};

}  // namespace kvorum::node
