#include "net/clients/memory_guard.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

#include "net/clients/client_session.h"
#include "net/socket.h"

namespace kvorum::net {

MemoryGuard::MemoryGuard(Loop& loop, node::ClientMemory& memory, Duration timeout,
                         ListSessions sessions)
    : memory_(memory), timeout_(timeout), sessions_(std::move(sessions)), timer_(loop.io()) {}

bool MemoryGuard::admit(ClientSession& session, std::size_t bytes) {
  charge_last_write();
  if (overdrawn_ == &session || fits(session, bytes, 0)) {
    return true;
  }
  has_denied_ = true;
  if (overdrawn_ == nullptr && session.may_overdraw()) {
    set_overdraft(&session);
    return true;
  }
  if (std::exchange(session.wanted_bytes, std::max<std::size_t>(bytes, 1)) == 0) {
    waiting_.push_back(session.shared_from_this());
  }
  return false;
}

void MemoryGuard::end_turn() {
  charge_last_write();
  if (next_search_bytes_ > 0) {  // the sessions that were disconnected have released their memory
    next_search_bytes_ =
        memory_.counted() > memory_.limit() ? std::min(next_search_bytes_, next_search()) : 0;
  }
  if (overdrawn_ != nullptr && !needs_overdraft(*overdrawn_)) {
    set_overdraft(nullptr);
  }
  enforce();
  std::size_t promised = 0;
  std::erase_if(waiting_, [&](const std::shared_ptr<ClientSession>& session) {
    if (session->is_ending()) {
      return true;
    }
    if (fits(*session, session->wanted_bytes, promised)) {
      promised += session->wanted_bytes;
    } else if (overdrawn_ == nullptr && session->may_overdraw()) {
      set_overdraft(session.get());
    } else if (overdrawn_ != session.get()) {
      return false;
    }
    session->wanted_bytes = 0;
    session->resume();
    return true;
  });
}

void MemoryGuard::on_closed(const ClientSession& session) {
  if (writer_ == &session) {
    writer_ = nullptr;
    memory_.set_open_output(nullptr);
  }
  if (overdrawn_ == &session) {
    set_overdraft(nullptr);
  }
}

// Whatever needs more than half the limit takes the overdraft, so that only one does at a time.
bool MemoryGuard::fits(const ClientSession& session, std::size_t bytes,
                       std::size_t promised_bytes) const {
  const auto& account = session.account();
  return account.is_small(bytes) ||
         (bytes <= memory_.limit() / 2 && account.fits(promised_bytes + bytes));
}

bool MemoryGuard::needs_overdraft(const ClientSession& session) const {
  const auto& account = session.account();
  const auto bytes = account.transient_bytes();
  return bytes > memory_.small_bytes() && (bytes > memory_.limit() / 2 || !account.fits(0)) &&
         session.may_overdraw();
}

void MemoryGuard::charge_last_write() {
  if (auto* const session = std::exchange(writer_, nullptr)) {
    memory_.set_open_output(nullptr);
    session->update_charges();
    enforce();
  }
}

void MemoryGuard::set_overdraft(ClientSession* session) {
  overdrawn_ = session;
  memory_.set_overdraft(session != nullptr ? &session->account() : nullptr);
}

void MemoryGuard::evict_largest() {
  const auto limit = memory_.limit();
  if (memory_.counted() <= std::max(limit, next_search_bytes_)) {
    return;
  }
  const auto sessions = sessions_();
  auto* largest = overdrawn_;
  for (auto* const session : sessions) {
    session->trim();
    if (session->may_overdraw() &&
        (largest == nullptr ||
         session->account().transient_bytes() > largest->account().transient_bytes())) {
      largest = session;
    }
  }
  set_overdraft(largest);
  if (memory_.counted() > limit) {
    evict(sessions, limit - limit / 8);
  }
  next_search_bytes_ = next_search();
}

void MemoryGuard::evict_stalled(Instant now) {
  auto sessions = sessions_();
  std::erase_if(sessions, [&](const ClientSession* session) {
    return !session->is_ending() && session->stalled_since() > now - timeout_;
  });
  if (std::ranges::count(sessions, overdrawn_) > 0) {
    set_overdraft(nullptr);
  }
  evict(std::move(sessions), memory_.limit() / 2);
}

void MemoryGuard::evict(std::vector<ClientSession*> candidates, std::size_t target_bytes) {
  const auto weight = [this](const ClientSession* session) {
    return session->memory_bytes() -
           (session == overdrawn_ ? session->account().transient_bytes() : 0);
  };
  std::size_t leaving = 0;  // on the accounts of sessions that are about to be closed
  std::erase_if(candidates, [&](const ClientSession* session) {
    leaving += session->is_ending() && session != overdrawn_ ? session->account().bytes() : 0;
    return session->is_ending() || weight(session) <= memory_.small_bytes();
  });
  std::ranges::stable_sort(candidates, std::greater(), [&](const ClientSession* session) {
    return std::pair(!session->account().evict_last, weight(session));
  });
  for (auto* const session : candidates) {
    if (memory_.counted() <= target_bytes + leaving) {
      break;
    }
    if (log_limit_.allow(Loop::now().mono)) {
      spdlog::warn(
          "client {} is disconnected: it holds {} bytes, all clients hold {}, and "
          "maxmemory-clients is {}{}",
          remote_address(session->socket()), session->memory_bytes(), memory_.used(),
          memory_.limit(), log_limit_.more());
    }
    if (session == overdrawn_) {
      set_overdraft(nullptr);
    }
    memory_.count_eviction();
    session->evict();
    leaving += session->account().bytes();
  }
}

void MemoryGuard::check_periodically() {
  next_search_bytes_ = 0;
  // Idle connections alone can keep used() above the soft limit, although no client lacks memory.
  const auto overdraft = overdrawn_ != nullptr ? overdrawn_->account().transient_bytes() : 0;
  if (std::exchange(has_denied_, false) || !waiting_.empty() ||
      memory_.counted() + overdraft > memory_.soft_limit()) {
    evict_stalled(Loop::now().mono);
    enforce();
  }
  timer_.expires_after(kCheckInterval);
  timer_.async_wait([this](const ErrorOf& cancelled) {
    if (!cancelled) {
      check_periodically();
    }
  });
}

}  // namespace kvorum::net
