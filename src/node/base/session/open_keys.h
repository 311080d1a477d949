// The keys of a connection's started leaderless requests, so that a later request waits only for
// those that share a key with it. Keys are hashes: a collision only makes a request wait.
#pragma once

#include <boost/unordered/unordered_flat_map.hpp>
#include <cstddef>
#include <cstdint>
#include <span>

namespace kvorum::node {

class OpenKeys {
 public:
  using Keys = std::span<const std::uint64_t>;
  // Why a later request could overtake this one. A write that this node stores at once has none.
  struct Use {
    bool is_read = false;
    bool is_remote = false;    // another node coordinates it, or its replica has to catch up
    bool reads_first = false;  // a write that reads other replicas before it is stored

    bool any() const { return is_read || is_remote || reads_first; }
  };
  // A request with this key shares a key with every later one.
  static constexpr std::uint64_t kAllKeys = 0;

  void add(Keys keys, Use use);
  // Each add() has one remove() with the same arguments.
  void remove(Keys keys, Use use);
  // Whether a request with one of these keys has one of these uses.
  bool has_any(Keys keys, Use uses) const { return !by_key_.empty() && find_any(keys, uses); }
  std::size_t remote_reads() const { return remote_reads_; }

 private:
  struct Requests {
    std::uint32_t reads = 0;
    std::uint32_t remote = 0;
    std::uint32_t reading_first = 0;
  };

  bool find_any(Keys keys, Use uses) const;

  boost::unordered_flat_map<std::uint64_t, Requests> by_key_;  // no entry is all zeros
  std::size_t remote_reads_ = 0;
};

}  // namespace kvorum::node
