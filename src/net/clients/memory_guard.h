// Keeps the connections of all ports within the limit of node::ClientMemory: it queues those that
// have to wait for memory, grants the overdraft, and disconnects the largest consumers.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <vector>

#include "net/log_limit.h"
#include "net/loop.h"
#include "node/base/client_memory.h"

namespace kvorum::net {

class ClientSession;

class MemoryGuard {
 public:
  // Returns the sessions of all ports that are not closed.
  using ListSessions = std::function<std::vector<ClientSession*>()>;

  // `timeout`: for how long a client that makes no progress may keep memory that others need.
  MemoryGuard(Loop& loop, node::ClientMemory& memory, Duration timeout, ListSessions sessions);

  node::ClientMemory& memory() const { return memory_; }
  void start() { check_periodically(); }

  // Whether the session may take so much more. If not, it is resumed when it may.
  bool admit(ClientSession& session, std::size_t bytes);
  // The size of a reply is known only once it is written, so it is charged before the next one.
  void before_write(ClientSession& session, const Bytes& output) {
    if (writer_ != &session) {
      charge_last_write();
      writer_ = &session;
      memory_.set_open_output(&output);
    }
  }
  // Disconnects clients if the limit is exceeded. Call it after a charge has grown.
  void enforce() {
    if (memory_.used() > memory_.limit()) {
      evict_largest();
    }
  }
  // Resumes the sessions for which there is memory now.
  void end_turn();
  void on_closed(const ClientSession& session);

 private:
  static constexpr Duration kCheckInterval = 1s;

  // Without the overdraft. `promised_bytes` are for sessions that were resumed before it.
  bool fits(const ClientSession& session, std::size_t bytes, std::size_t promised_bytes) const;
  bool needs_overdraft(const ClientSession& session) const;
  std::size_t next_search() const { return memory_.counted() + memory_.limit() / 16; }
  void charge_last_write();
  void set_overdraft(ClientSession* session);
  void evict_largest();
  void evict_stalled(Instant now);
  // Disconnects the largest candidates until the rest is at most `target_bytes`.
  void evict(std::vector<ClientSession*> candidates, std::size_t target_bytes);
  void check_periodically();

  node::ClientMemory& memory_;
  Duration timeout_;
  ListSessions sessions_;
  Timer timer_;
  ClientSession* writer_ = nullptr;                      // may have output that is not charged yet
  ClientSession* overdrawn_ = nullptr;                   // has the overdraft
  std::vector<std::shared_ptr<ClientSession>> waiting_;  // oldest first
  bool has_denied_ = false;                              // since the last periodic check
  std::size_t next_search_bytes_ = 0;  // a search for the largest visits every session
  LogLimit log_limit_;
};

}  // namespace kvorum::net
