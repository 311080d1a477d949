// The one account for memory in transit, shared by all keyspaces (docs/internals/memory.md).
//
// Work that can wait asks for its bytes before it allocates them. It shares half of the account.
// The other half is set aside for the overdraft, with which one item at a time may have any size.
// An item that does not fit waits without memory or locks, and the oldest gets the overdraft next.
// Work that cannot wait, such as applying the log, is only charged. If it does not fit, it gets the
// overdraft ahead of all waiters, and such items run one at a time, in the order of arrival.
//
// Invariants:
//  - An item waits or holds bytes, never both, so no waiter delays the holder of an overdraft.
//  - An overdraft has at most one holder, which keeps it until it releases its bytes.
//  - What is charged is the sum over the holders.
//  - An item in the run queue is a holder, and needs nothing but CPU time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "base/time.h"
#include "node/base/resources/memory_plan.h"

namespace kvorum::node {

class WorkMemory {
 public:
  enum class Kind : std::uint8_t {
    kFetch,    // brief, and shared by unrelated requests, so fetches have their own overdraft
    kCommand,  // its reply becomes client memory
    kScript    // may run for minutes
  };

  class Item {
   public:
    // `wake` is called once when a denied admit() is worth repeating. The owner must then call
    // admit(), pause() or release(), because younger items wait behind it.
    Item(WorkMemory& memory, Kind kind, std::function<void()> wake = {})
        : memory_(memory), wake_(std::move(wake)), kind_(kind) {}
    ~Item() { release(); }
    Item(const Item&) = delete;
    Item& operator=(const Item&) = delete;

    // Reserves this much in all. If it is denied, the item holds nothing, and waits.
    bool admit(std::size_t bytes);
    // This much is allocated in all. It never waits.
    void charge(std::size_t bytes);
    // Whether work that is only charged may run its next slice. If it is large and does not fit,
    // it must be first in the run queue. It leaves that when it releases its bytes or steps aside.
    bool may_run();
    void step_aside() { std::erase(memory_.run_queue_, this); }
    // Holds nothing and stops waiting, but keeps its age for the next admit().
    void pause() {
      if (state_ != State::kIdle) {
        leave();
      }
    }
    void release() {
      pause();
      ticket_ = 0;
    }
    // The work has advanced, so whoever waits for it need not time out.
    void note_progress() { memory_.has_progressed_ |= memory_.overdrawn_ == this; }

    bool holds() const { return state_ == State::kHolding; }
    bool waits() const { return state_ == State::kWaiting || is_woken(); }
    bool is_woken() const { return state_ == State::kWoken; }

   private:
    friend class WorkMemory;
    enum class State : std::uint8_t { kIdle, kHolding, kWaiting, kWoken };

    Item*& overdraft() const {
      return kind_ == Kind::kFetch ? memory_.overdrawn_fetch_ : memory_.overdrawn_;
    }
    bool fits(std::size_t bytes) const;
    bool may_take_overdraft() const;
    Item* overdrawing_holder() const;
    void hold(std::size_t bytes);
    void leave();

    WorkMemory& memory_;
    std::function<void()> wake_;
    std::uint64_t ticket_ = 0;  // lower is older; 0: none yet
    std::size_t bytes_ = 0;     // reserved, or wanted while it waits
    std::size_t charged_ = 0;   // the allocated part of `bytes_`
    Kind kind_;
    State state_ = State::kIdle;
  };

  // The limits that can change while a node runs.
  struct Limits {
    std::size_t command_bytes = 0;
    std::size_t client_bytes = SIZE_MAX;
  };

  // With a `divisor`, work that is so many times smaller has to wait (Options).
  explicit WorkMemory(std::size_t limit, std::size_t divisor = 1)
      : limit_(limit), shared_bytes_(limit / 2 / divisor), small_bytes_(kSmallBytes / divisor) {}
  // The items of requests may be destroyed later.
  ~WorkMemory();
  WorkMemory(const WorkMemory&) = delete;
  WorkMemory& operator=(const WorkMemory&) = delete;

  void set_limits(const Limits& limits) { limits_ = limits; }
  // What is held by work that has no Item: checkpoints, transfers and published messages.
  void set_reserved(std::size_t bytes) { reserved_ = bytes; }
  // Other nodes' writes that the leaders on this node have yet to propose.
  SharedTotal& forwarded() { return forwarded_; }
  // Large writes that are on their way to this node's disk.
  SharedTotal& incoming() { return incoming_; }
  // Replies that wait until their commands are applied.
  SharedTotal& replies() { return replies_; }

  std::size_t limit() const { return limit_; }
  bool is_limited() const { return limit_ < SIZE_MAX / 8; }
  // Work up to this size never waits. A partition runs one task and one fetch at a time.
  std::size_t small_bytes() const { return small_bytes_; }
  // The same for writes. Their turn lasts for a commit, so it costs more than that of a read.
  std::size_t small_write_bytes() const { return kWriteFactor * small_bytes_; }
  // What is allocated. Reservations that are not used yet do not count.
  std::size_t used() const { return charged_ + unqueued_bytes(); }
  // How often may_run() was false.
  std::uint64_t held_back() const { return held_back_; }
  bool has_waiters() const { return !waiters_.empty(); }
  // Whether no request or task holds or awaits memory.
  bool is_idle() const {
    return holders_.empty() && waiters_.empty() && charged_ + forwarded_.bytes() == 0;
  }
  // What the windows of all transfers may hold. They yield to the items, but never stop.
  std::size_t transfer_limit() const;

  // When the holder of the overdraft last advanced.
  Instant progressed_at() const { return progressed_at_; }
  // Whether the overdraft is taken, and its holder has not advanced since then.
  bool is_stalled_since(Instant time) const {
    return overdrawn_ != nullptr && !has_progressed_ && progressed_at_ <= time;
  }

  // Wakes the waiters that can go on, and returns whether there were any. Once in each iteration.
  bool drain(Instant now);

 private:
  static constexpr std::size_t kSmallBytes = std::size_t{1} << 20;
  static constexpr std::size_t kWriteFactor = 4;

  std::size_t unqueued_bytes() const {
    return reserved_ + forwarded_.bytes() + incoming_.bytes() + replies_.bytes();
  }
  void check_invariants() const;

  const std::size_t limit_;
  const std::size_t shared_bytes_;
  const std::size_t small_bytes_;
  Limits limits_;
  std::size_t charged_ = 0;
  std::size_t reserved_ = 0;
  SharedTotal forwarded_;
  SharedTotal incoming_;
  SharedTotal replies_;
  std::vector<Item*> holders_;
  std::vector<Item*> waiters_;  // oldest first
  Item* overdrawn_ = nullptr;   // a command or a script
  Item* overdrawn_fetch_ = nullptr;
  std::vector<const Item*> run_queue_;
  std::uint64_t held_back_ = 0;
  std::uint64_t last_ticket_ = 0;
  bool has_progressed_ = false;  // since the last drain()
  Instant progressed_at_;
};

}  // namespace kvorum::node
