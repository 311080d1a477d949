#include "app/import/source_files.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <optional>
#include <sstream>
#include <utility>

#include "app/import/aof_reader.h"
#include "wire/resp.h"

namespace kvorum::app::importer {
namespace {

using Path = std::filesystem::path;

constexpr ByteView kUtf8Mark = "\xef\xbb\xbf";
constexpr std::size_t kMaxManifestBytes = std::size_t{1} << 20;

// Its name as Redis wrote it. `gzip -r` appends .gz to each file of a directory.
std::string original_name(const Path& file) {
  return (file.extension() == ".gz" ? file.stem() : file.filename()).string();
}

std::vector<Path> list_files(const Path& directory) {
  std::vector<Path> files;
  std::error_code error;
  for (std::filesystem::directory_iterator file(directory, error);
       !error && file != std::filesystem::directory_iterator(); file.increment(error)) {
    files.push_back(file->path());
  }
  std::ranges::sort(files);
  return files;
}

// The directory may also be Redis' working directory, which has the append-only directory.
Result<Path> find_manifest(const Path& directory) {
  std::vector<Path> found;
  for (const auto& place : {directory, directory / "appendonlydir"}) {
    for (const auto& file : list_files(place)) {
      const auto name = original_name(file);
      if (name.ends_with(".manifest") && !name.starts_with("temp-") && !name.starts_with("._")) {
        found.push_back(file);
      }
    }
  }
  if (found.size() == 1) {
    return found[0];
  }
  return fail(ErrorCode::kConfig, "{}: the directory has {}; name the file to import",
              directory.string(),
              found.empty() ? "no manifest of an append-only file" : "several manifests");
}

// The PREFIX. of PREFIX.SEQUENCE.base.rdb, .base.aof or .incr.aof.
std::optional<std::string> aof_prefix(const Path& file) {
  const auto name = original_name(file);
  if (name.ends_with(".base.rdb") || name.ends_with(".base.aof") || name.ends_with(".incr.aof")) {
    return Path(name).stem().stem().stem().string();
  }
  return std::nullopt;
}

Result<void> check_is_whole(const std::string& path) {
  std::error_code error;
  const auto file = std::filesystem::canonical(path, error);
  const auto prefix = aof_prefix(file);
  for (const auto& other : prefix ? list_files(file.parent_path()) : std::vector<Path>()) {
    if (original_name(other) != original_name(file) && aof_prefix(other) == prefix &&
        std::filesystem::file_size(other, error) != 0) {
      return fail(ErrorCode::kConfig,
                  "{} is a part of an append-only file (AOF), and lacks the data in {}. Import the "
                  "directory, or copy this file elsewhere to import it alone.",
                  path, other.filename().string());
    }
  }
  return {};
}

// Empty if it is not a known archive or compression format.
ByteView container_format(ByteView file) {
  constexpr std::size_t kTarMagicOffset = 257;
  constexpr std::pair<ByteView, ByteView> kFormats[] = {{"\xfd\x37zXZ", "xz"},
                                                        {"\x28\xb5\x2f\xfd", "zstd"},
                                                        {"BZh", "bzip2"},
                                                        {"\x04\x22\x4d\x18", "lz4"},
                                                        {"PK\3\4", "zip"}};
  for (const auto& [magic, name] : kFormats) {
    if (file.starts_with(magic)) {
      return name;
    }
  }
  return file.substr(std::min(kTarMagicOffset, file.size())).starts_with("ustar") ? "tar" : "";
}

bool begins_with_snapshot(ByteView file) {
  return file.starts_with("REDIS") || file.starts_with("VALKEY");
}

Result<std::vector<Part>> open_listed_files(const Path& manifest, ByteView text, Console& console) {
  const auto names = parse_manifest(text);
  if (!names) {
    return fail(names.error().code, "{}: {}", manifest.string(), names.error().detail);
  }
  std::vector<Part> parts;
  for (const auto& name : *names) {
    auto path = (manifest.parent_path() / name).string();
    if (std::error_code error;
        !std::filesystem::exists(path, error) && std::filesystem::exists(path + ".gz", error)) {
      path += ".gz";
    }
    auto file = Snapshot::open(path, console);
    if (!file) {
      return tl::unexpected(file.error());
    }
    const bool has_snapshot = parts.empty() && begins_with_snapshot(file->bytes());
    parts.push_back({std::move(*file), path, has_snapshot});
  }
  return parts;
}

Result<std::vector<Part>> open_single_file(const std::string& path, Snapshot file) {
  const auto bytes = file.bytes();
  const bool has_snapshot = begins_with_snapshot(bytes);
  if (!has_snapshot && !begins_with_command(bytes)) {
    const auto format = container_format(bytes);
    return fail(ErrorCode::kFormat, "{}: this is not an RDB file or an append-only file{}", path,
                bytes.empty()    ? ": it is empty"
                : format.empty() ? ""
                                 : fmt::format(": unpack this {} file first", format));
  }
  return check_is_whole(path).map([&] {
    std::vector<Part> parts;
    parts.push_back({std::move(file), path, has_snapshot});
    return parts;
  });
}

}  // namespace

// Each line has pairs of a name and a value, which are quoted like an inline command.
Result<std::vector<std::string>> parse_manifest(ByteView text) {
  text.remove_prefix(text.starts_with(kUtf8Mark) ? kUtf8Mark.size() : 0);
  std::vector<std::string> names;
  bool has_base = false;
  std::istringstream lines{std::string(text.substr(0, kMaxManifestBytes))};
  std::size_t number = 0;
  for (std::string line; std::getline(lines, line);) {
    ++number;
    if (line.starts_with('#') || line.find_first_not_of(" \t\r") == std::string::npos) {
      continue;
    }
    wire::RequestParser parser;
    parser.feed(line += '\n');
    const auto words =
        parser.next() == wire::RequestParser::Status::kRequest ? parser.args() : Arguments();
    std::map<ByteView, ByteView> fields;
    for (std::size_t i = 0; i + 1 < words.size(); i += 2) {
      fields[words[i]] = words[i + 1];
    }
    const bool has_pairs = words.size() == 2 * fields.size();
    const auto name = fields["file"];
    const auto type = fields["type"];
    if (!has_pairs || name.empty() || name.find('/') != ByteView::npos ||
        (type == "b" ? std::exchange(has_base, true) : type != "i" && type != "h")) {
      return fail(ErrorCode::kCorrupt, "line {} of the manifest is malformed", number);
    }
    if (type != "h") {  // history, which a rewrite has replaced
      names.emplace(type == "b" ? names.begin() : names.end(), name);
    }
  }
  if (names.empty()) {
    return fail(ErrorCode::kCorrupt, "the manifest lists no files");
  }
  return names;
}

Result<std::vector<Part>> open_source_files(const std::string& path, Console& console) {
  if (std::error_code error; path != "-" && std::filesystem::is_directory(path, error)) {
    return find_manifest(path).and_then([&](const Path& manifest) {
      return Snapshot::open(manifest.string(), console).and_then([&](const Snapshot& file) {
        return open_listed_files(manifest, file.bytes(), console);
      });
    });
  }
  return Snapshot::open(path, console).and_then([&](Snapshot file) {
    const bool is_manifest =
        original_name(path).ends_with(".manifest") || parse_manifest(file.bytes()).has_value();
    return is_manifest ? open_listed_files(path, file.bytes(), console)
                       : open_single_file(path, std::move(file));
  });
}

}  // namespace kvorum::app::importer
