// A request in a connection's queue. Each type owns its start, ready, reply and cancel steps;
// Pipeline decides when they run.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "commands/arguments.h"
#include "commands/command_table.h"
#include "kv/base/job_shape.h"
#include "model/command.h"
#include "model/keyspaces/placement.h"
#include "model/levels/level.h"
#include "model/levels/receipt.h"
#include "model/reply.h"
#include "node/base/client_memory.h"
#include "node/base/request_trace.h"
#include "node/base/session/block_pool.h"
#include "node/base/session/reply_filter.h"

namespace kvorum::node {

class Request;
struct UpcomingSubscription;

// Follows one request to its reply, which may be an error.
class ReplyProbe {
 public:
  virtual ~ReplyProbe() = default;
  // Returns whether it goes on to follow the request that continues its own.
  virtual bool move_to(Request& /*successor*/) { return false; }
  // Before on_replied(), if a lane's reply is an error.
  virtual void on_lane_error(ErrorCode) {}
  virtual void on_replied(const Session& session) = 0;
};

class Request {
 public:
  // The types that other requests of the same queue have to recognize.
  enum class Kind : std::uint8_t {
    kOther,
    kImmediate,
    kPassive,  // see PassiveRequest
    kDeferred,
    kPublish,
    kOrderedRead,
    kOrderedWrite,
    kStreamedReply,
    kBlocking,
    kForwardedBlocking,
    kForwarded,
    kLeaderless,
    kGate,      // has no reply
    kUnrouted,  // a split has replaced its partition
    kMetadataChange
  };
  enum class Access : std::uint8_t { kNone, kRead, kWrite };
  enum class AfterSplit : std::uint8_t {
    kStays,       // it needs no partition any more
    kNeedsRoute,  // it had no effect, is a DataRequest, and has `saved_command`
    kUnknown,     // it may have taken effect, and is never sent again
  };
  // The keys that it reads, if client-side caching or key-miss events need them.
  struct Reads {
    Bytes keys;  // packed
    bool tracked = false;
    bool outdated = false;  // later commands of the same entry may have changed them
  };
  // Where make_pooled() took its memory from.
  struct Block {
    BlockPool* pool = nullptr;
    std::size_t bytes = 0;
  };
  static constexpr Duration kNoTimeout = Duration::max();

  explicit Request(Kind its_kind = Kind::kOther, Access its_access = Access::kNone)
      : kind(its_kind), access(its_access) {}
  Request(const Request&) = delete;
  Request& operator=(const Request&) = delete;
  virtual ~Request() = default;

  // The fast path, tried before the request is queued. Returns whether it has replied.
  virtual bool reply_at_once(Session&, const Command&) { return false; }
  // Whether it may start while the request ahead of it is still in progress. Passive requests
  // in between do not count.
  virtual bool may_follow(Session&, const Request& /*ahead*/) { return false; }
  // Whether it has to be routed again before it starts, if it has waited in the queue.
  virtual bool needs_new_route() const { return false; }
  // An error refuses the request.
  virtual Result<void> start(Session&, const Command&) { return {}; }
  virtual bool ready(Session&) { return true; }
  virtual void reply(Session&) = 0;
  // Stops waiting, and returns the error for the client. Without an error the request is ready
  // now, or will finish by itself.
  virtual std::optional<Error> cancel(Session&) { return std::nullopt; }

  // Releases what a started request holds outside its session.
  virtual void on_disconnect(Session&) {}
  // Returns the error that replaces the request, if it cannot go on without its keyspace.
  virtual std::optional<Error> on_keyspace_dropped(Session&, bool /*started*/) {
    return std::nullopt;
  }
  // These two are for a request whose partition a split has replaced, and is about to be closed.
  // The first is true if only reply() is left to do, and that needs the partition.
  virtual bool must_reply_before_split(const Session&) const { return false; }
  virtual AfterSplit on_split(Session&, bool /*started*/) { return AfterSplit::kStays; }
  // Whether it refers to this node's replica of the partition, which then cannot be deleted.
  virtual bool uses(PartitionId) const { return false; }
  // Whether a part of a long reply has been written.
  virtual bool is_streaming() const { return false; }
  // What it holds besides its arguments while it is first in its queue, such as a long reply.
  virtual std::size_t held_bytes() const { return 0; }
  // Whether it waits for another client's write, or for the end of a pause.
  virtual bool is_blocked() const { return false; }
  // Whether clients are told that it is blocked. It then misses no later write.
  virtual bool is_listening() const { return is_blocked(); }
  // Ends that wait with the error, or else as a timeout. Returns whether there was one.
  virtual bool unblock(const std::optional<Error>&) { return false; }
  // What is known of the receipt before the reply.
  virtual Receipt receipt() const { return {}; }

  // Whether it is ready as soon as it is first in its queue.
  bool is_immediate() const {
    return kind == Kind::kImmediate || kind == Kind::kPassive || kind == Kind::kDeferred;
  }

  bool is_blocking() const { return kind == Kind::kBlocking || kind == Kind::kForwardedBlocking; }
  bool is_forwarded() const { return kind == Kind::kForwarded || kind == Kind::kForwardedBlocking; }

  const Kind kind;
  const Access access;
  std::optional<bool> hit;  // whether it found its one key, unless kv::Lookups has that
  std::optional<LevelClass> level_class;  // of a data command
  std::unique_ptr<Reads> reads;
  std::unique_ptr<ReplyProbe> probe;
  std::shared_ptr<const void> pending_write;  // what it has reserved under the limits on writes
  // Requests to the same ordered partition are pipelined.
  std::optional<PartitionId> partition;
  // A script whose partition is not final (dispatch/router.cc). It keeps `saved_command`,
  // and nothing starts behind it.
  bool may_redirect = false;
  bool takes_local_lane = false;  // so that it does not wait for other partitions
  kv::Writer sent_by = {};        // decides how much of a reserve it may use
  std::optional<Slot> redirect;   // it had no effect, and must start again in this slot's partition
  std::optional<Duration> timeout;  // replaces Options::request_timeout
  Bytes saved_command;              // encoded, once the request outlives its arguments
  Block pool_block;
};

struct RequestDeleter {
  RequestDeleter() = default;
  template <class Type>
  RequestDeleter(std::default_delete<Type>) {}  // accepts the result of std::make_unique()

  void operator()(Request* request) const {
    const auto block = request->pool_block;
    if (block.pool == nullptr) {
      delete request;
      return;
    }
    void* const memory = dynamic_cast<void*>(request);
    request->~Request();
    block.pool->deallocate(memory, block.bytes);
  }
};
using RequestPtr = std::unique_ptr<Request, RequestDeleter>;

// For the frequent types of request.
template <class Type, class... Arguments>
RequestPtr make_pooled(BlockPool& pool, Arguments&&... arguments) {
  static_assert(alignof(Type) <= alignof(std::max_align_t));
  Request* const request =
      new (pool.allocate(sizeof(Type))) Type(std::forward<Arguments>(arguments)...);
  request->pool_block = {&pool, sizeof(Type)};
  return RequestPtr(request);
}

// Whether a request with this error has waited for other nodes in vain.
constexpr bool is_timeout(ErrorCode code) {
  return code == ErrorCode::kTimeout || code == ErrorCode::kUnknown || code == ErrorCode::kNoLeader;
}

// What stopped one attempt of a KV.ONCE write says nothing about its other attempts.
inline Error unknown_outcome(const Error& cause) {
  return outcome_of(cause.code) == Outcome::kUnknown
             ? cause
             : Error{ErrorCode::kUnknown,
                     "another attempt with this number may take effect; this one failed with: " +
                         to_string(cause)};
}

// For a request that cannot be routed again after the switch.
inline Error interrupted_by_split(bool may_have_written) {
  return may_have_written
             ? Error{ErrorCode::kUnknown, "the keyspace was split while the write was in progress"}
             : Error{ErrorCode::kTimeout,
                     "the keyspace was split while the command was in progress; "
                     "nothing was done"};
}

// A slot of the queue. The started ones are always at the front.
struct Pending {
  // What must not be repeated when a command that was held is dispatched again.
  struct Accounted {
    bool in_quota = false;
    bool in_monitor = false;
    std::uint16_t subscription_change = 0;  // its number, see PubSubState::last_change
  };

  RequestPtr request;
  Instant arrived;
  bool started = false;
  bool setting = false;  // changes the meaning of later requests, as SELECT does
  std::size_t owed = 0;  // counted in Session::owed
  Charge charge = {};    // for the request and its arguments
  Brief brief = {};
  const CommandSpec* row = nullptr;  // of its command or subcommand, if that exists
  bool rejected = false;             // before it could run
  bool is_once = false;              // a numbered KV.ONCE write
  bool has_run = false;              // before a split, and waits only for its turn to reply
  Accounted accounted = {};
  std::unique_ptr<ReplyFilter> filter = {};  // needs Session::has_filters
  // Of a SUBSCRIBE, also while it is deferred.
  std::shared_ptr<UpcomingSubscription> upcoming = {};
  std::unique_ptr<RequestTrace> trace = {};  // from Observer::on_request()

  // Replaces the request by one that carries on its work.
  void continue_with(RequestPtr successor) {
    if (request->probe != nullptr && request->probe->move_to(*successor)) {
      successor->probe = std::move(request->probe);
    }
    request = std::move(successor);
  }
  // The error for giving up on the request.
  Error failure(const Error& error) const { return is_once ? unknown_outcome(error) : error; }
  bool is_passive() const { return request->kind == Request::Kind::kPassive; }
  // Whether all that is left to do is to write its reply.
  bool is_answered() const {
    return is_passive() || request->kind == Request::Kind::kStreamedReply;
  }
  template <class Type>
  Type* as() const {
    return request->kind == Type::kKind ? static_cast<Type*>(request.get()) : nullptr;
  }
};

// What a request with these arguments takes while it waits.
inline std::size_t request_bytes(Args args) {
  constexpr std::size_t kRequestObjectBytes = 320;
  auto bytes = sizeof(Pending) + kRequestObjectBytes + args.size_bytes();
  for (const auto arg : args) {
    bytes += arg.size();
  }
  return bytes;
}
inline std::size_t request_bytes(const Command& command) {
  return request_bytes(Args(command.args.data(), command.args.size()));
}

// The consistency level that a data request asked for, and how it is served.
struct Terms {
  std::optional<Level> asked;  // else the keyspace's own
  Level met;
  LevelSource source = LevelSource::kCluster;
  PartitionId partition;            // of several keys the first one's
  bool with_receipt = false;        // KV.RECEIPT <command>
  bool in_session = false;          // leaderless: it answers no less than its session has seen
  bool causal = false;              // ... and its keyspace is
  bool catches_up = false;          // ... and a write is done where its node has all that
  bool merges = false;              // its keyspace has conflict=merge
  bool has_blocks = false;          // ... and it is a transaction, or concerns scripts
  bool decides_locally = false;     // ... and it needs conditions=local
  Share inherited = Share::kCount;  // if `asked` names one count, and the request uses the other
};

class DataRequest : public Request {
 public:
  [[gnu::always_inline]] DataRequest(Kind its_kind, Access its_access, const Terms& terms)
      : Request(its_kind, its_access), terms_(terms) {
    if (its_access != Access::kNone && its_kind != Kind::kMetadataChange) {
      level_class = class_of(terms.asked ? *terms.asked : terms.met, its_access == Access::kWrite);
    }
  }
  const Terms& terms() const { return terms_; }
  Receipt receipt() const final {
    Receipt known;
    begin_receipt(known);
    return known;
  }
  // The same in place.
  void begin_receipt(Receipt& known) const {
    known = kEmptyReceipt;
    known.asked = terms_.asked ? *terms_.asked : terms_.met;
    known.met = terms_.met;
    known.source = terms_.source;
    known.partition = terms_.partition;
  }

 protected:
  Terms terms_;
};

}  // namespace kvorum::node
