#include "importer/source/source_files.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <map>
#include <optional>
#include <sstream>
#include <utility>

#include "base/parse.h"
#include "base/text_in.h"
#include "importer/source/aof_age.h"
#include "importer/source/aof_reader.h"
#include "node/features/backup/format.h"
#include "wire/resp.h"

namespace kvorum::app::importer {
namespace {

using Path = std::filesystem::path;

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

// Redis is still writing it, or macOS has added it.
bool is_scratch_file(const Path& file) {
  const auto name = file.filename().string();
  return name.starts_with("temp-") || name.starts_with("._") || name == ".DS_Store";
}

// The directory may also be Redis' working directory, which has the append-only directory.
std::vector<Path> find_manifests(const Path& directory) {
  std::vector<Path> found;
  for (const auto& place : {directory, directory / "appendonlydir"}) {
    for (const auto& file : list_files(place)) {
      if (original_name(file).ends_with(".manifest") && !is_scratch_file(file)) {
        found.push_back(file);
      }
    }
  }
  return found;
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

bool begins_with_snapshot(ByteView file) {
  return file.starts_with("REDIS") || file.starts_with("VALKEY");
}

// The SEQUENCE of PREFIX.SEQUENCE.incr.aof; 0 for other files.
std::uint64_t incr_sequence(const Path& file) {
  const auto name = original_name(file);
  const auto number = Path(name).stem().stem().extension().string();
  return name.ends_with(".incr.aof") && !number.empty()
             ? parse_number<std::uint64_t>(ByteView(number).substr(1)).value_or(0)
             : 0;
}

// Redis lists a new file in the manifest before it writes to that file.
Result<void> check_manifest_is_current(const Path& manifest,
                                       const std::vector<std::string>& names) {
  const auto prefix = aof_prefix(names.back());
  std::uint64_t last = 0;
  for (const auto& name : names) {
    last = std::max(last, incr_sequence(name));
  }
  std::error_code error;
  for (const auto& file : list_files(std::filesystem::absolute(manifest, error).parent_path())) {
    if (aof_prefix(file) == prefix && incr_sequence(file) > last &&
        std::filesystem::file_size(file, error) != 0) {
      return fail(ErrorCode::kCorrupt,
                  "{} does not list {}, which has later writes; the manifest is truncated or older "
                  "than that file, so copy the directory again",
                  manifest.string(), file.filename().string());
    }
  }
  return {};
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
      return std::unexpected(file.error());
    }
    const bool has_snapshot = parts.empty() && begins_with_snapshot(file->bytes());
    parts.push_back({std::move(*file), path, has_snapshot});
  }
  return check_manifest_is_current(manifest, *names).transform([&parts] {
    return std::move(parts);
  });
}

bool begins_with_data(ByteView file) {
  return begins_with_snapshot(file) || begins_with_command(file) || node::is_backup(file);
}

Result<std::vector<Part>> open_single_file(const std::string& path, Snapshot file) {
  const auto bytes = file.bytes();
  const bool has_snapshot = begins_with_snapshot(bytes);
  if (!begins_with_data(bytes)) {
    return fail(ErrorCode::kFormat,
                "{}: this is not an RDB file, an append-only file or a kvorum backup: {}", path,
                bytes.empty() ? "it is empty" : "unpack it if it is an archive");
  }
  return check_is_whole(path).transform([&] {
    std::vector<Part> parts;
    parts.push_back({std::move(file), path, has_snapshot});
    return parts;
  });
}

Result<std::vector<Part>> open_file(const std::string& path, Console& console) {
  const auto is_expected = [](ByteView head) {
    return begins_with_data(head) || head.size() <= kMaxManifestBytes;
  };
  return Snapshot::open(path, console, is_expected).and_then([&](Snapshot file) {
    const bool is_manifest =
        original_name(path).ends_with(".manifest") || parse_manifest(file.bytes()).has_value();
    return is_manifest ? open_listed_files(path, file.bytes(), console)
                       : open_single_file(path, std::move(file));
  });
}

bool is_named_as_snapshot(const Path& file) {
  return original_name(file).ends_with(".rdb") && !aof_prefix(file) && !is_scratch_file(file);
}

bool is_named_as_data(const Path& file) {
  const auto name = original_name(file);
  return (name.ends_with(".rdb") || name.ends_with(".aof")) && !is_scratch_file(file);
}

// Whether an entry of a directory looks like a snapshot or an append-only file, may be a compressed
// one, or is a directory with such files.
bool may_hold_data(const Path& entry) {
  constexpr std::size_t kHeadBytes = 512;
  if (std::error_code error; !std::filesystem::is_regular_file(entry, error)) {
    return is_named_as_data(entry) || std::ranges::any_of(list_files(entry), is_named_as_data);
  }
  Bytes head(kHeadBytes, '\0');
  head.resize(static_cast<std::size_t>(
      std::ifstream(entry, std::ios::binary).read(head.data(), kHeadBytes).gcount()));
  constexpr std::size_t kCutCharacterBytes = 3;
  const bool is_binary = text_prefix_bytes(head) + kCutCharacterBytes < head.size();
  return !is_scratch_file(entry) &&
         (is_named_as_data(entry) || begins_with_snapshot(head) || is_binary);
}

// The entries of the directory, and the snapshots of Redis' working directory if that is above it.
std::vector<Path> files_beside(const Path& manifest, const Path& directory) {
  auto files = list_files(directory);
  std::error_code error;
  if (!std::filesystem::equivalent(manifest.parent_path(), directory, error)) {
    return files;
  }
  const auto real = std::filesystem::canonical(directory, error);
  for (const auto& file : list_files(real.parent_path())) {
    if (real.filename() == "appendonlydir" ? is_named_as_snapshot(file)
                                           : original_name(file) == "dump.rdb") {
      files.push_back(file);
    }
  }
  return files;
}

Result<void> check_is_newest(const std::vector<Part>& parts, const Path& manifest,
                             const Path& directory, Console& console) {
  std::error_code error;
  for (const auto& file : files_beside(manifest, directory)) {
    const auto is_file = [&file](const Part& part) { return Path(part.name) == file; };
    if (file == manifest || aof_prefix(file) || std::ranges::any_of(parts, is_file) ||
        std::filesystem::is_directory(file, error) || !may_hold_data(file)) {
      continue;
    }
    if (!is_aof_newer(parts, file)) {
      return fail(ErrorCode::kConfig,
                  "{} may be newer than the append-only file; name that file, or if Redis ran with "
                  "'appendonly yes', name {}",
                  file.string(), manifest.string());
    }
    console.print(
        fmt::format("Importing the append-only file. Ignoring {}, which is older.", file.string()));
  }
  return {};
}

using OpenPath = Result<std::vector<Part>> (*)(const std::string&, Console&);

Result<std::vector<Part>> open_each(const std::vector<std::string>& paths, OpenPath open,
                                    Console& console) {
  std::vector<Part> all;
  for (const auto& path : paths) {
    auto parts = open(path, console);
    if (!parts) {
      return parts;
    }
    for (auto& part : *parts) {
      all.push_back(std::move(part));
    }
  }
  return all;
}

Result<std::vector<Part>> open_snapshots(const Path& directory, Console& console) {
  std::vector<std::string> snapshots;
  for (const auto& file : list_files(directory)) {
    if (is_named_as_snapshot(file)) {
      snapshots.push_back(file.string());
    } else if (may_hold_data(file)) {
      return fail(ErrorCode::kConfig,
                  "{}: the directory has no manifest of an append-only file, and {} is not an .rdb "
                  "file but may hold data; name the files to import",
                  directory.string(), file.filename().string());
    }
  }
  if (snapshots.empty()) {
    return fail(ErrorCode::kConfig,
                "{}: the directory has no manifest of an append-only file, and no .rdb files",
                directory.string());
  }
  return open_each(snapshots, open_file, console);
}

Result<std::vector<Part>> open_path(const std::string& path, Console& console) {
  if (std::error_code error; path == "-" || !std::filesystem::is_directory(path, error)) {
    return open_file(path, console);
  }
  const auto manifests = find_manifests(path);
  if (manifests.empty()) {
    return open_snapshots(path, console);
  }
  if (manifests.size() > 1) {
    return fail(ErrorCode::kConfig,
                "{}: the directory has several manifests; name the file to import", path);
  }
  return open_file(manifests[0].string(), console).and_then([&](std::vector<Part> parts) {
    return check_is_newest(parts, manifests[0], path, console).transform([&parts] {
      return std::move(parts);
    });
  });
}

}  // namespace

// Each line has pairs of a name and a value, which are quoted like an inline command.
Result<std::vector<std::string>> parse_manifest(ByteView text) {
  const auto checked = text.size() > kMaxManifestBytes
                           ? fail(ErrorCode::kTooLong, "larger than the limit of 1 MiB")
                           : text_in(Bytes(text));
  if (!checked) {
    return fail(ErrorCode::kCorrupt, "{}", checked.error().detail);
  }
  std::vector<std::string> names;
  bool has_base = false;
  std::istringstream lines(*checked);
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

Result<std::vector<Part>> open_source_files(const std::vector<std::string>& paths,
                                            Console& console) {
  return open_each(paths, open_path, console);
}

}  // namespace kvorum::app::importer
