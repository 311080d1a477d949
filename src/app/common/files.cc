#include "app/common/files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <fstream>
#include <regex>

#include "base/text_in.h"

namespace kvorum::app {
namespace {

// The text only ever goes into a file that was created with this mode.
Result<void> replace_with_mode(const std::filesystem::path& path, const std::string& text,
                               mode_t mode) {
  const auto fresh = path.string() + ".new";
  ::unlink(fresh.c_str());  // one left by a crash may have another mode
  const int file = ::open(fresh.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
  bool written =
      file >= 0 && ::write(file, text.data(), text.size()) == static_cast<ssize_t>(text.size());
  written = written && ::fsync(file) == 0;
  written = (file < 0 || ::close(file) == 0) && written;
  written = written && ::rename(fresh.c_str(), path.c_str()) == 0;
  const auto parent = path.has_parent_path() ? path.parent_path() : ".";
  const int folder = written ? ::open(parent.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
  written = folder >= 0 && ::fsync(folder) == 0;
  const int why = errno;
  if (folder >= 0) {
    ::close(folder);
  }
  return written ? Result<void>()
                 : fail(ErrorCode::kIo, "{}: {}", path.string(), std::strerror(why));
}

// Some file systems have no permissions, and a file may belong to another user.
void remove_permissions_of_others(const std::filesystem::path& path) {
  std::error_code ignored;
  std::filesystem::permissions(path, std::filesystem::perms::others_all,
                               std::filesystem::perm_options::remove, ignored);
}

}  // namespace

void close_to_others(const std::filesystem::path& path) {
  if (std::error_code ignored; std::filesystem::is_regular_file(path, ignored)) {
    remove_permissions_of_others(path);
  }
}

void close_own_files(const std::filesystem::path& directory, const char* names) {
  const std::regex own(names);
  bool has_others = false;
  std::error_code error;
  for (std::filesystem::directory_iterator at(directory, error), end; !error && at != end;
       at.increment(error)) {
    if (std::error_code ignored;
        !at->is_symlink(ignored) && std::regex_match(at->path().filename().string(), own)) {
      remove_permissions_of_others(at->path());
    } else {
      has_others = true;
    }
  }
  has_others = has_others || error;
  const auto sticky =
      std::filesystem::status(directory, error).permissions() & std::filesystem::perms::sticky_bit;
  if (!has_others && sticky == std::filesystem::perms::none) {  // unlike /tmp
    remove_permissions_of_others(directory);
  }
}

Result<void> write_file(const std::filesystem::path& path, const std::string& text) {
  std::error_code ignored;
  std::filesystem::create_directories(path.parent_path(), ignored);
  close_to_others(path);
  std::ofstream file(path, std::ios::binary);
  if (!(file << text) || !file.flush()) {
    return fail(ErrorCode::kIo, "cannot write {}", path.string());
  }
  return {};
}

Result<void> write_secret(const std::filesystem::path& path, const std::string& text) {
  std::error_code ignored;
  std::filesystem::create_directories(path.parent_path(), ignored);
  return replace_with_mode(path, text, S_IRUSR | S_IWUSR);
}

Result<void> replace_file(const std::filesystem::path& path, const std::string& text) {
  struct stat old {};
  return replace_with_mode(path, text,
                           ::stat(path.c_str(), &old) == 0 ? old.st_mode & ACCESSPERMS : 0644);
}

Result<std::string> read_file(const std::filesystem::path& path, std::size_t max_bytes) {
  std::ifstream file(path, std::ios::binary);
  std::error_code ignored;
  if (!file || std::filesystem::is_directory(path, ignored)) {
    return fail(ErrorCode::kIo, "{}: {}", path.string(),
                file ? "it is a directory" : std::strerror(errno));
  }
  auto text = read_text(file, max_bytes);
  if (!text) {
    return fail(ErrorCode::kConfig, "{}: {}", path.string(), text.error().detail);
  }
  return text;
}

}  // namespace kvorum::app
