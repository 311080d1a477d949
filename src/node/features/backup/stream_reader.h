// Receives the partitions that one other node has captured (stream_sender.h), and holds their
// pieces until the backup's client asks for them.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "node/features/backup/source.h"

namespace kvorum::node {

class StreamReader {
 public:
  struct Setup {
    ConnId conn;
    std::uint64_t marker = 0;
    NodeId source;
    std::vector<PartitionId> partitions;  // in the order of the file
    bool as_rdb = false;
    std::size_t memory_bytes = 0;  // limits the window
  };

  // A distant source begins at once, and a near one at the first next().
  StreamReader(Runtime& runtime, Queries& queries, Setup setup);

  // Returns nothing while it waits; the connection is then woken.
  Result<std::optional<RecordsPiece>> next();
  void on_message(const BackupMessage& message);

 private:
  void send_credit(bool resends = false);

  Runtime& runtime_;
  Queries& queries_;
  Setup setup_;
  std::map<std::uint64_t, StreamPiece> pieces_;  // by number
  raft::TransferWindows::Share share_{&runtime_.windows()};
  std::uint64_t received_ = 0;  // without a gap
  std::uint64_t taken_ = 0;
  std::uint64_t taken_bytes_ = 0;
  bool has_begun_ = false;
  bool is_released_ = false;  // by the source
  int attempts_ = 0;          // for the next piece
  Timer retry_{runtime_.timers(), [this] { runtime_.wake(setup_.conn); }};
};

}  // namespace kvorum::node
