// The file in which a server of `kvorum run` records its events.
#pragma once

#include <memory>
#include <string>

#include "base/error.h"
#include "trace/tracer.h"

namespace kvorum::app {

// Each iteration's events are written before its messages leave, so they survive a SIGKILL. The
// file is never synced.
class TraceFile final : public trace::Sink {
 public:
  // Appends to what an earlier process has left. Null if the path is empty. Errors: kIo.
  static Result<std::unique_ptr<TraceFile>> open(const std::string& path, NodeId self,
                                                 const Keyspace& keyspace);
  TraceFile(int file, NodeId self, const Keyspace& keyspace)
      : file_(file), tracer_(self, keyspace, *this) {}
  ~TraceFile() override;
  TraceFile(const TraceFile&) = delete;
  TraceFile& operator=(const TraceFile&) = delete;

  node::Observer& observer() { return tracer_; }

 private:
  std::int64_t now_ns() override;
  std::size_t size() override;
  void append(ByteView bytes) override;

  const int file_;
  trace::Tracer tracer_;
  bool failed_ = false;
};

}  // namespace kvorum::app
