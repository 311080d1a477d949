#include "app/common/host/archive_files.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <system_error>
#include <utility>

namespace kvorum::app {
namespace {

constexpr const char* kArchivePrefix = "unreplicated-";
constexpr const char* kArchiveSuffix = ".rdb";
constexpr const char* kUnfinishedArchiveInfix = ".rdb.partial-";  // of OutputFile, after a crash

}  // namespace

ArchiveFiles::ArchiveFiles(const std::string& directory) : directory_(directory) {
  std::error_code error;
  for (std::filesystem::directory_iterator at(directory_, error), end; !error && at != end;
       at.increment(error)) {
    const auto name = at->path().filename().string();
    if (name.starts_with(kArchivePrefix) && name.ends_with(kArchiveSuffix)) {
      paths_.insert(at->path().string());
    } else if (name.starts_with(kArchivePrefix) && name.contains(kUnfinishedArchiveInfix)) {
      std::error_code ignored;
      std::filesystem::remove(at->path(), ignored);
    }
  }
}

void ArchiveFiles::append(const std::string& name, Bytes piece, bool is_first, bool is_last) {
  auto file_name = kArchivePrefix + name + kArchiveSuffix;
  std::ranges::replace(file_name, '/', '_');
  const auto path = (directory_ / file_name).string();
  paths_.insert(path);
  write_ = std::async(std::launch::async, [=, this, piece = std::move(piece)] {
    return (is_first ? file_.emplace().open(path) : Result<void>())
        .and_then([&] { return file_->write(piece); })
        .and_then([&] { return is_last ? file_->commit() : Result<void>(); });
  });
}

std::optional<Result<void>> ArchiveFiles::poll() {
  if (!write_.valid()) {
    return Result<void>();
  }
  if (write_.wait_for(std::chrono::seconds(0)) != std::future_status::ready) {
    return std::nullopt;
  }
  return write_.get();
}

std::vector<std::string> ArchiveFiles::files() const {
  std::vector<std::string> existing;
  std::ranges::copy_if(paths_, std::back_inserter(existing), [](const std::string& path) {
    std::error_code unreadable;
    return std::filesystem::exists(path, unreadable);
  });
  return existing;
}

}  // namespace kvorum::app
