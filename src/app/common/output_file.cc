#include "app/common/output_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>

namespace kvorum::app {
namespace {

// One long sync at the end would delay the log of a node on the same disk.
constexpr std::size_t kOutputSyncBytes = std::size_t{8} << 20;
constexpr const char* kIncompleteSuffix = ".incomplete";

}  // namespace

OutputFile::~OutputFile() {
  if (!partial_.empty()) {
    ::unlink(partial_.c_str());
  }
  if (file_ >= 0) {
    ::close(file_);
  }
}

std::unexpected<Error> OutputFile::failure(ErrorCode code) const {
  return fail(code, "{}: {}", shown_, std::strerror(errno));
}

Result<void> OutputFile::open(const std::string& path) {
  namespace fs = std::filesystem;
  std::signal(SIGPIPE, SIG_IGN);
  shown_ = path == "-" ? "standard output" : path;
  std::error_code ignored;
  if (path == "-") {
    file_ = ::dup(STDOUT_FILENO);
  } else if (fs::exists(path, ignored) && !fs::is_regular_file(path, ignored)) {
    file_ = ::open(path.c_str(), O_WRONLY | O_CLOEXEC);
  } else {
    target_ = fs::weakly_canonical(fs::absolute(path, ignored), ignored);
    auto name = (target_.empty() ? path : target_.string()) + ".partial-XXXXXX";
    file_ = ::mkostemp(name.data(), O_CLOEXEC);
    partial_ = file_ >= 0 ? name : "";
  }
  if (file_ < 0) {
    return failure(ErrorCode::kConfig);
  }
  if (::isatty(file_) == 1) {
    return fail(ErrorCode::kConfig, "{} is a terminal; redirect it to a file or a pipe", shown_);
  }
  return {};
}

Result<void> OutputFile::write(ByteView bytes) {
  unsynced_ += bytes.size();
  while (!bytes.empty()) {
    const auto written = ::write(file_, bytes.data(), bytes.size());
    if (written < 0) {
      return failure();
    }
    bytes.remove_prefix(static_cast<std::size_t>(written));
  }
  if (!partial_.empty() && unsynced_ >= kOutputSyncBytes) {
    unsynced_ = 0;
    return ::fdatasync(file_) == 0 ? Result<void>() : failure();
  }
  return {};
}

Result<void> OutputFile::commit() {
  if (partial_.empty()) {
    return {};
  }
  return rename_to(target_.string()).transform([this] {
    ::unlink((target_.string() + kIncompleteSuffix).c_str());
  });
}

Result<std::string> OutputFile::commit_incomplete() {
  if (partial_.empty()) {
    return "the output";
  }
  const auto name = target_.string() + kIncompleteSuffix;
  return rename_to(name).transform([&name] { return std::string(name); });
}

Result<void> OutputFile::rename_to(const std::string& name) {
  if (::fsync(file_) != 0 || ::rename(partial_.c_str(), name.c_str()) != 0) {
    return failure();
  }
  partial_.clear();
  ::close(file_);
  file_ = ::open(target_.parent_path().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  return file_ >= 0 && ::fsync(file_) == 0 ? Result<void>() : failure();
}

}  // namespace kvorum::app
