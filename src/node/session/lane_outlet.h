// The session of a lane (forwarding/lane.h) has no client. Its outlet replaces Connections.
#pragma once

#include <cstddef>
#include <vector>

#include "model/reply.h"
#include "node/options.h"
#include "node/session/request.h"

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
};

// For a lane whose connection is on another node (forwarding/hosted_lane.h). It also finishes a
// request that has Request::redirect, without a reply.
class HostedOutlet : public LaneOutlet {
 public:
  virtual ByteView user() const = 0;
  virtual void on_script_denials(ByteView denials) = 0;
  // The encoded commands that undo a blocking pop, should its client turn out to be gone.
  virtual void on_popped(std::vector<Bytes> put_back) = 0;
  // As Connections::cut().
  virtual void cut() = 0;
};

}  // namespace kvorum::node
