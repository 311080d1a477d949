// Limits the stored KV.ONCE replies. Applying the log can neither drop nor refuse one, so the limit
// acts earlier: it refuses new clients, and writes that may return much data. A retry that is
// refused still gets its stored reply (dispatch/once_refusals.h).
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "base/error.h"
#include "model/command.h"
#include "model/keyspaces/keyspace.h"
#include "node/base/cluster/metadata.h"
#include "node/base/runtime.h"
#include "node/base/session/request.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class OnceRoom {
 public:
  OnceRoom(const Runtime& runtime, const Partitions& partitions, const Metadata& metadata)
      : runtime_(runtime), partitions_(partitions), metadata_(metadata) {}

  [[gnu::always_inline]] static bool applies_to(Op op) {
    return is_once(op) || opens_or_closes_client(op);
  }
  Result<void> admit(const Keyspace& keyspace, const Command& command) const;
  // For the leader, which knows the replies of all the writes before the script.
  std::optional<Error> script_refusal(const Keyspace& keyspace, PartitionId id,
                                      ClientId client) const;
  // Counts the long strings and popped elements that a KV.ONCE write will return, until its request
  // is destroyed. If its keys are locked, the write waits, and is checked again before it is sent.
  void on_dispatched(const Command& command, Request& request) {
    if (is_once(command.op)) [[unlikely]] {
      expect_reply(command, request);
    }
  }

 private:
  using Client = std::pair<PartitionId, ClientId>;
  struct Expected;

  void expect_reply(const Command& once, Request& request);
  void count_reply(const Command& once, const Partition& partition, Request& request);
  bool is_open(const Keyspace& keyspace, ClientId id) const;
  // The stored and the expected replies of a partition, without those of `except`.
  std::size_t bytes_of(const Partition& partition, Client except) const;
  Result<void> check_room(const Keyspace& keyspace, Client except) const;

  const Runtime& runtime_;
  const Partitions& partitions_;
  const Metadata& metadata_;
  // The longest reply among each client's writes in flight, whose requests own the number. A client
  // that has stored a long reply must give it up before it can store another.
  std::map<Client, std::weak_ptr<Expected>> expected_;
  std::size_t sweep_at_ = 0;  // the size of `expected_` at which its expired entries are erased
  // What they add to each partition's stored replies. Requests can outlive this object.
  std::map<PartitionId, std::shared_ptr<std::size_t>> expected_bytes_;
};

}  // namespace kvorum::node
