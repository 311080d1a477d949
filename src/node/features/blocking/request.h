// A blocking command in its connection's queue. Later commands start when it has replied.
//
// Only pops that seem to have elements are pipelined, as adjacent commands of one partition's log.
// If one replies nil, the log skips those behind it (kv::PopChain), and their requests go back to
// not having started. So nothing has started behind a request that waits.
//
// In place of -NOLEADER, a client's connection is closed. Job libraries reconnect after that, but
// some exit after an error that they do not know. The origin of a forwarded command gets the error.
#pragma once

#include <memory>
#include <optional>

#include "node/base/cluster/keyspaces.h"
#include "node/base/cluster/metadata.h"
#include "node/base/session/request.h"
#include "node/features/blocking/commands.h"
#include "node/features/blocking/waiters.h"
#include "node/replication/ordered/reads/read.h"

namespace kvorum::node {

class BlockingRequest final : public DataRequest {
 public:
  static constexpr Kind kKind = Kind::kBlocking;

  // Shared by all requests of this type, which it outlives.
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    const Metadata& metadata;
    const Keyspaces& keyspaces;

    const OrderedRead::Deps& reads;
    Waiters& waiters;
  };

  // Null if the command does not wait with these arguments.
  static Result<RequestPtr> make(const Deps& deps, const Terms& terms, Partition& target,
                                 const Command& command);
  // For a command that has no replica to wait at: the error, or a request that closes the
  // connection in its turn.
  static Result<RequestPtr> refuse(const Deps& deps, const Session& session, const Terms& terms,
                                   const Command& command, const Error& error);
  BlockingRequest(const Deps& deps, const Terms& terms, Partition& target, Access its_access,
                  std::unique_ptr<BlockingCommand> command);

  bool may_follow(Session& session, const Request&) override;
  Result<void> start(Session& session, const Command&) override;
  bool ready(Session& session) override;
  void reply(Session& session) override;
  std::optional<Error> cancel(Session& session) override;
  bool is_streaming() const override { return successor_ != nullptr && successor_->is_streaming(); }
  std::size_t held_bytes() const override;
  void on_disconnect(Session& session) override;
  std::optional<Error> on_keyspace_dropped(Session& session, bool started) override;
  bool must_reply_before_split(const Session& session) const override;
  AfterSplit on_split(Session& session, bool started) override;
  bool is_blocked() const override;
  bool unblock(const std::optional<Error>& error) override;
  bool needs_new_route() const override { return !target_.serves(); }
  bool uses(PartitionId id) const override { return id == terms_.partition; }

 private:
  // A guess from the local replica, which allows for the pops that have started.
  bool expects_elements(Session& session) const;
  void follow(Session& session, const BlockingRequest& ahead);
  void take_back_later_pops(Session& session);
  void start_read(Session& session);
  void start_streaming(Session& session);
  // Tells the session all but the reply.
  void report_result(Session& session) const;
  // A wait that ends with kMoved is routed again.
  void start_redirect(Session& session);

  const Deps& deps_;
  Partition& target_;
  std::unique_ptr<BlockingCommand> command_;  // until it starts
  Waiter* waiter_ = nullptr;                  // from then on
  std::size_t waiting_bytes_ = 0;             // of its entries in the wait queues
  std::size_t pipelined_bytes_ = 0;           // with its estimated reply, if it follows a pop
  std::size_t chain_bytes_ = 0;               // the same, summed over it and the pops ahead of it
  Charge pipelined_charge_;
  bool starts_again_ = false;
  bool closes_ = false;  // the connection, in place of a reply
  // Takes over from the waiter when XREAD has something to read, or when the reply is long.
  RequestPtr successor_;
};

}  // namespace kvorum::node
