// What KV.FAULT does to the messages of one link. Without rules it is one look at active().
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "net/loop.h"
#include "node/base/fault_table.h"

namespace kvorum::net {

// One direction: loses, keeps or delays messages.
class FaultLine {
 public:
  // `limit`: bytes that may wait.
  FaultLine(Loop& loop, std::size_t limit, bool outgoing)
      : loop_(loop), limit_(limit), outgoing_(outgoing), timer_(loop.io()) {}

  // The rules from now on. What no rule keeps any more is delivered, in order.
  void set(std::vector<node::FaultRule> rules);
  // Calls `deliver` now, later or never.
  void take(std::size_t bytes, std::function<void()> deliver);
  // The connection broke: what waits is lost with it.
  void clear();

 private:
  struct Kept {
    std::size_t bytes;
    std::function<void()> deliver;
  };

  const node::FaultRule* find(FaultKind kind) const;
  Prng& prng(const node::FaultRule& rule) const { return rule.use->prng[outgoing_ ? 0 : 1]; }
  bool lost(const node::FaultRule& rule, std::size_t bytes);
  void overflow(const node::FaultRule& rule);
  Instant due(const node::FaultRule* delay);
  void deliver_until(Instant now);
  void arm();

  Loop& loop_;
  std::size_t limit_;
  bool outgoing_;
  Timer timer_;
  std::uint64_t round_ = 0;  // timers of an older one do nothing
  std::vector<node::FaultRule> rules_;
  std::multimap<Instant, Kept> kept_;  // by when they are due
  std::size_t kept_bytes_ = 0;
  Instant last_due_;
  bool overfull_ = false;  // told that messages are dropped
};

// Limits the rate at which a link writes to its socket. Messages then wait in the link's own queue,
// as they do when the network is slow.
class Throttle {
 public:
  // Null: no limit.
  void set(const node::FaultRule* rule);
  bool active() const { return use_ != nullptr; }
  std::uint32_t kbit() const { return kbit_; }  // 0: no limit
  // How much the link may write at once.
  std::size_t step_bytes() const;
  // How long it must wait before its next write; not positive if it need not.
  Duration pause(Instant now) const { return busy_until_ - now; }
  void on_sent(std::size_t bytes, Instant now);

 private:
  std::uint32_t kbit_ = 0;
  std::shared_ptr<node::FaultUse> use_;
  Instant busy_until_;
};

// Both directions.
class LinkFaults {
 public:
  LinkFaults(Loop& loop, std::size_t limit) : out_(loop, limit, true), in_(loop, limit, false) {}

  // Takes the rules about this peer out of all.
  void set(NodeId peer, const std::vector<node::FaultRule>& rules);

  // Whether a rule acts on whole messages. The throttle acts on bytes.
  bool active() const { return active_; }
  bool cut() const { return cut_; }
  FaultLine& out() { return out_; }
  FaultLine& in() { return in_; }
  Throttle& throttle() { return throttle_; }

 private:
  bool active_ = false;
  bool cut_ = false;
  FaultLine out_;
  FaultLine in_;
  Throttle throttle_;
};

}  // namespace kvorum::net
