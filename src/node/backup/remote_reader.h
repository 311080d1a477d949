// Reads the records of the partitions that other nodes have captured (source.h), one piece per
// round trip. From kTransferWindowsSince on, StreamReader replaces it.
#pragma once

#include "node/backup/source.h"

namespace kvorum::node {

class RemoteReader {
 public:
  RemoteReader(Runtime& runtime, Queries& queries, ConnId conn)
      : runtime_(runtime), queries_(queries), conn_(conn) {}

  // Returns nothing while it waits; the connection is then woken, and asks for the same piece
  // again.
  Result<std::optional<RecordsPiece>> next(std::uint64_t marker, NodeId source, PartitionId id,
                                           RecordsRequest request);

 private:
  Runtime& runtime_;
  Queries& queries_;
  ConnId conn_;
  std::uint64_t piece_ = 1;
  int attempts_ = 0;  // for that piece
  Timer retry_{runtime_.timers(), [this] { runtime_.wake(conn_); }};
};

}  // namespace kvorum::node
