// The memory that a node holds because of its clients, of all protocols (docs/operating/limits.md,
// Client memory). Each holder owns a Charge on its connection's ClientAccount, and all accounts add
// up in one ClientMemory. This file counts and compares; net/clients/memory_guard.h pauses and
// disconnects.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <boost/smart_ptr/intrusive_ptr.hpp>
#include <boost/smart_ptr/intrusive_ref_counter.hpp>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "base/bytes.h"
#include "base/check.h"
#include "base/error.h"

namespace kvorum::node {

enum class MemoryKind : std::uint8_t {
  kConnections,  // the fixed cost of each
  kNames,        // of connections and client libraries
  kInput,        // incomplete requests, and pipelines that are not parsed yet
  kRequests,     // queued, in progress or blocked
  kTransactions,
  kOutput,
  kSubscriptions,
  kPeerSubscriptions,
  kTracking,
};
// As INFO reports them, in the order of MemoryKind.
inline constexpr auto kMemoryKindNames =
    std::to_array<ByteView>({"connections", "names", "input", "requests", "transactions", "output",
                             "subscriptions", "peer_subscriptions", "tracking"});
using BytesByKind = std::array<std::size_t, kMemoryKindNames.size()>;

// The size of the block that the allocator returns: it has four size classes for each doubling.
constexpr std::size_t block_bytes(std::size_t requested) {
  const auto step = std::max<std::size_t>(std::bit_floor(requested) / 4, 16);
  return (requested + step - 1) / step * step;
}
// What a string of this capacity allocates. A short one is stored inline.
constexpr std::size_t string_bytes(std::size_t capacity) {
  return capacity < 16 ? 0 : block_bytes(capacity + 1);
}
// One element of a std::set or std::map.
template <class Element>
inline constexpr std::size_t kTreeNodeBytes = block_bytes(4 * sizeof(void*) + sizeof(Element));

class ClientAccount;
using AccountPtr = boost::intrusive_ptr<ClientAccount>;

// It must outlive its accounts and their charges.
class ClientMemory {
 public:
  // The range of small_bytes().
  static constexpr std::size_t kMinSmallBytes = std::size_t{16} << 10;
  static constexpr std::size_t kMaxSmallBytes = std::size_t{128} << 10;

  ClientMemory();
  ~ClientMemory();
  ClientMemory(const ClientMemory&) = delete;
  ClientMemory& operator=(const ClientMemory&) = delete;

  AccountPtr open_account();
  // For what belongs to no single connection.
  ClientAccount& shared() { return *shared_; }

  void set_limit(std::size_t bytes) { limit_ = bytes == 0 ? SIZE_MAX : bytes; }
  std::size_t limit() const { return limit_; }  // SIZE_MAX: none
  // Above it, only small connections may grow. The rest is for what cannot wait, such as messages.
  std::size_t soft_limit() const { return limit_ - limit_ / 4; }
  // Up to this size a connection is always served. Together such connections fit into the limit.
  std::size_t small_bytes() const;

  std::size_t accounts() const { return accounts_; }
  std::size_t used() const { return used_; }
  std::size_t used(MemoryKind kind) const { return bytes_[static_cast<std::size_t>(kind)]; }
  // What is compared with the limits: used() without the overdraft, and without more than half the
  // limit of what no large connection is to blame for.
  std::size_t counted() const;
  bool is_half_full() const {
    return used_ + (open_output_ != nullptr ? open_output_->size() : 0) > limit_ / 2;
  }
  // The buffer that replies are being written to, whose charge is not up to date. Null: none.
  void set_open_output(const Bytes* output) { open_output_ = output; }

  // The input, requests and output of one account at a time do not count. So a value may be larger
  // than the limit, and connections that wait for memory cannot deadlock. Null: of none.
  void set_overdraft(AccountPtr account);
  // Ends the overdraft of a hosted lane that no longer needs it.
  void settle_hosted_overdraft();

  // Counts a refused request, and returns its error.
  Error refuse();
  void count_eviction() { ++evictions_; }
  std::uint64_t refusals() const { return refusals_; }
  std::uint64_t evictions() const { return evictions_; }
  void reset_statistics() { refusals_ = evictions_ = 0; }

 private:
  friend class ClientAccount;

  std::size_t used_ = 0;
  BytesByKind bytes_{};
  std::size_t limit_ = SIZE_MAX;
  const Bytes* open_output_ = nullptr;
  std::size_t accounts_ = 0;
  std::uint64_t refusals_ = 0;
  std::uint64_t evictions_ = 0;
  AccountPtr shared_;
  AccountPtr overdrawn_;
  AccountPtr hosted_overdrawn_;
};

class ClientAccount
    : public boost::intrusive_ref_counter<ClientAccount, boost::thread_unsafe_counter> {
 public:
  explicit ClientAccount(ClientMemory& memory) : memory_(memory) { ++memory_.accounts_; }
  ~ClientAccount();
  ClientAccount(const ClientAccount&) = delete;
  ClientAccount& operator=(const ClientAccount&) = delete;

  ClientMemory& memory() const { return memory_; }
  std::size_t bytes(MemoryKind kind) const { return bytes_[static_cast<std::size_t>(kind)]; }
  // Without the fixed cost of the connection.
  std::size_t bytes() const;
  // Input, requests and output: what goes away as the client is served.
  std::size_t transient_bytes() const;

  // Whether the node is above its soft limit, this account's overdraft included.
  bool is_under_pressure() const { return memory_.used() > memory_.soft_limit() && !fits(0); }
  // Whether the node stays below its soft limit with so much more.
  bool fits(std::size_t more) const;
  // Whether the connection may take so much more: it fits, or the connection remains small.
  bool has_room(std::size_t more) const { return fits(more) || is_small(more); }
  // The same for a hosted lane. These have an overdraft of their own, which it takes if it is free.
  bool has_hosted_room(std::size_t more);
  bool is_small(std::size_t more = 0) const { return bytes() + more <= memory_.small_bytes(); }

  bool evict_last = false;  // CLIENT NO-EVICT

 private:
  friend class Charge;

  // A release wraps around.
  void add(MemoryKind kind, std::size_t bytes) {
    bytes_[static_cast<std::size_t>(kind)] += bytes;
    memory_.bytes_[static_cast<std::size_t>(kind)] += bytes;
    memory_.used_ += bytes;
  }

  ClientMemory& memory_;
  BytesByKind bytes_{};
};

// Bytes on an account, until the charge is destroyed or assigned to. The default one is empty and
// has no account, and so has one that was moved from.
class Charge {
 public:
  Charge() = default;
  Charge(ClientAccount& account, MemoryKind kind, std::size_t bytes = 0)
      : account_(&account), bytes_(bytes), kind_(kind) {
    account.add(kind, bytes);
  }
  Charge(Charge&& other) noexcept
      : account_(std::move(other.account_)),
        bytes_(std::exchange(other.bytes_, 0)),
        kind_(other.kind_) {}
  Charge& operator=(Charge&& other) noexcept {
    set(0);
    account_ = std::move(other.account_);
    bytes_ = std::exchange(other.bytes_, 0);
    kind_ = other.kind_;
    return *this;
  }
  [[gnu::always_inline]] ~Charge() { set(0); }

  std::size_t bytes() const { return bytes_; }
  void set(std::size_t bytes) {
    if (bytes != bytes_) {
      account_->add(kind_, bytes - bytes_);
      bytes_ = bytes;
    }
  }
  void add(std::size_t bytes) { set(bytes_ + bytes); }
  void subtract(std::size_t bytes) {
    CHECK_LE(bytes, bytes_);
    set(bytes_ - bytes);
  }

 private:
  AccountPtr account_;
  std::size_t bytes_ = 0;
  MemoryKind kind_ = MemoryKind::kConnections;
};

}  // namespace kvorum::node
