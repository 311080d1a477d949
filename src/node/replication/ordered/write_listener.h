// How a partition reports the writes of this node's own clients while it applies them.
#pragma once

#include <cstdint>
#include <functional>

#include "kv/base/job_shape.h"
#include "model/command.h"
#include "model/entry.h"
#include "model/reply.h"
#include "node/base/options.h"
#include "node/replication/ordered/reads/read_task.h"

namespace kvorum::kv {
class Table;
}  // namespace kvorum::kv

namespace kvorum::node {

// Set in the outbox owner of a write that may outlive its connection. No connection has this bit.
inline constexpr ConnId::rep kDetachedWrite = ConnId::rep{1} << 63;
inline bool is_detached(ConnId owner) { return (owner.value() & kDetachedWrite) != 0; }
// For a command that returns popped elements to their key. No connection has this id.
inline constexpr ConnId kPutBackOwner((ConnId::rep{1} << 62) - 1);

class WriteListener {
 public:
  struct Applied {
    PartitionId partition;
    Term term;
    LogPosition at;
    Version version;  // 0 if it has changed no key
    std::uint64_t seq = 0;
    Index last_index;               // of the write's entry, or of the last part of its series
    ClientId client = {};           // whose number `seq` is
    std::size_t placed_voters = 0;  // of a placed partition; otherwise those of the cluster count
    kv::Taken taken = {};

    std::size_t voters(std::size_t of_cluster) const {
      return placed_voters != 0 ? placed_voters : of_cluster;
    }
  };
  // `writes` of the same connection are ahead of the read.
  using VisitRead = std::function<void(const Command& read, std::size_t writes)>;

  virtual ~WriteListener() = default;
  // Answers the reads ahead of the connection's next write. If it returns one, that read has to
  // run, or a part of its reply was written; call again afterwards.
  virtual std::shared_ptr<ReadTask> reply_ahead(ConnId) { return nullptr; }
  // The reply of the connection's next write is a redirect. Returns whether the write follows it,
  // in which case nothing else is reported.
  virtual bool redirect_write(ConnId, Slot) { return false; }
  // The keys as a detached write is about to find them.
  virtual void before_detached_write(ConnId /*owner*/, const kv::Table&) {}
  // Returns where the reply of the connection's next write goes.
  virtual ReplyWriter& before_write(ConnId conn) = 0;
  virtual void log_denials(ConnId, ByteView /*denials*/) {}
  // `long_reply` is the recorded reply if that is longer than kReplyPartBytes, and was therefore
  // not written. Otherwise it is empty.
  virtual void after_write(ConnId conn, const Applied& applied, Bytes long_reply) = 0;
  // The write took effect inside a snapshot, which has no replies.
  virtual void write_missed(ConnId conn) = 0;
  // Visits the connection's started reads that cannot fetch cold data themselves.
  virtual void each_read(ConnId conn, const VisitRead& visit) = 0;
};

}  // namespace kvorum::node
