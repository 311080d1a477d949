#include "importer/source/aof_age.h"

#include <sys/stat.h>

#include <algorithm>
#include <cstdint>
#include <fstream>
#include <optional>

#include "base/parse.h"
#include "rdb/file_reader.h"

namespace kvorum::app::importer {
namespace {

// Times are in seconds since the Unix epoch.
using FileTime = std::optional<std::int64_t>;

constexpr std::size_t kRdbHeaderBytes = 512;
constexpr std::size_t kSavedBytesPerSecond = std::size_t{10} << 20;  // by a slow server

FileTime creation_time(ByteView snapshot) {
  FileTime time;
  const auto on_property = [&time](ByteView name, ByteView value) {
    time = name == "ctime" ? parse_number<std::int64_t>(value) : time;
  };
  // It fails where the header ends.
  static_cast<void>(
      rdb::read_file(snapshot.substr(0, kRdbHeaderBytes), {}, {.on_property = on_property}));
  return time;
}

FileTime modification_time(const std::filesystem::path& file) {
  struct stat status = {};
  return stat(file.c_str(), &status) == 0 ? FileTime(status.st_mtime) : std::nullopt;
}

}  // namespace

bool is_aof_newer(const std::vector<Part>& aof, const std::filesystem::path& snapshot) {
  const auto& base = aof.front();
  const auto base_created = creation_time(base.file.bytes());
  if (!base_created) {
    return false;
  }
  Bytes header(kRdbHeaderBytes, '\0');
  std::ifstream(snapshot, std::ios::binary).read(header.data(), kRdbHeaderBytes);
  const auto snapshot_created = creation_time(header);
  if (snapshot_created && *snapshot_created < *base_created) {
    return true;
  }
  const auto base_written = modification_time(base.name);
  const auto longest_save =
      1 + static_cast<std::int64_t>(base.file.bytes().size() / kSavedBytesPerSecond);
  if (base_written < base_created || *base_written - longest_save > *base_created) {
    return false;
  }
  // A write within the time of the base's own save could still be that of a copy.
  const auto snapshot_written = std::max(
      {modification_time(snapshot), snapshot_created, FileTime(*base_created + longest_save)});
  return std::ranges::any_of(
      aof, [&](const Part& part) { return modification_time(part.name) > snapshot_written; });
}

}  // namespace kvorum::app::importer
