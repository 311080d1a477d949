// The session of a lane (node/features/forwarding/lane.h) has no client. Its outlet replaces
// Connections.
#pragma once

#include <cstddef>
#include <vector>

#include "model/reply.h"
#include "node/base/options.h"
#include "node/base/session/request.h"

namespace kvorum::node {

// Set in the id of every lane, and of no connection.
inline constexpr ConnId::rep kLaneBit = ConnId::rep{1} << 62;
inline bool is_lane(ConnId id) { return (id.value() & kLaneBit) != 0; }

// What a lane's empty queue allocates.
inline constexpr std::size_t kEmptyDequeBytes = 576;

class LaneOutlet {
 public:
  virtual ~LaneOutlet() = default;
  virtual const Session& connection() const = 0;
  // These concern the lane's first request. After false, the lane is woken when it may continue.
  virtual ReplyWriter& reply() = 0;
  virtual bool has_room() = 0;
  virtual bool has_memory(std::size_t reply_bytes) = 0;
  virtual void on_finished(const Request& request) = 0;
  // In its place, for a request that had no effect when a split replaced the lane's partition.
  virtual void on_returned(Bytes command) = 0;
};

// The node of a forwarded blocking command's client, as the command's waiter sees it. The lane is
// woken when a confirmation arrives, and when is_silent() changes.
class WaitOrigin {
 public:
  virtual ~WaitOrigin() = default;
  // Returns whether one pop is allowed now.
  virtual bool take_confirmation() = 0;
  virtual bool is_silent() const = 0;
  // Whether the command has been waiting on another host.
  virtual bool is_resumed() const = 0;
  // The call came with a confirmation, and found nothing to pop.
  virtual void on_unused_confirmation() = 0;
  // It waits for a grant of the leader. The command's stream IDs are resolved.
  virtual void on_blocked(const Command& command) = 0;
  // Requests a confirmation. Until it arrives, the waiter must not report that it is blocked.
  virtual void ask() = 0;
};

// For a lane whose connection is on another node (node/features/forwarding/hosted_lane.h). It also
// finishes a request that has Request::redirect, without a reply.
class HostedOutlet : public LaneOutlet {
 public:
  virtual ByteView user() const = 0;
  virtual void on_script_denials(ByteView denials) = 0;
  // The encoded commands that undo a blocking pop, should its client turn out to be gone.
  virtual void on_popped(std::vector<Bytes> put_back) = 0;
  // For the lane's blocking command. Null if it has none.
  virtual WaitOrigin* wait_origin() = 0;
  // As Connections::cut().
  virtual void cut() = 0;
};

}  // namespace kvorum::node
