#include "app/server/trace_file.h"

#include <fcntl.h>
#include <spdlog/spdlog.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <utility>

namespace kvorum::app {

Result<std::unique_ptr<TraceFile>> TraceFile::open(const std::string& path, NodeId self,
                                                   const Keyspace& keyspace) {
  if (path.empty()) {
    return nullptr;
  }
  const int file = ::open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
  if (file < 0) {
    return fail(ErrorCode::kIo, "{}: {}", path, std::strerror(errno));
  }
  return std::make_unique<TraceFile>(file, self, keyspace);
}

TraceFile::~TraceFile() { ::close(file_); }

// The clock of the clients in lab/runner/play.cc.
std::int64_t TraceFile::now_ns() {
  return Duration(std::chrono::steady_clock::now().time_since_epoch()).count();
}

std::size_t TraceFile::size() {
  return static_cast<std::size_t>(std::max<off_t>(::lseek(file_, 0, SEEK_END), 0));
}

// Nothing may follow an incomplete event.
void TraceFile::append(ByteView bytes) {
  if (!failed_ && std::cmp_not_equal(::write(file_, bytes.data(), bytes.size()), bytes.size())) {
    failed_ = true;
    spdlog::warn("the trace file cannot be written, so the trace ends here");
  }
}

}  // namespace kvorum::app
