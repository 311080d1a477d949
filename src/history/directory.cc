#include "history/directory.h"

#include <fcntl.h>
#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <ranges>
#include <string>
#include <system_error>

namespace kvorum::history {
namespace {

// A base's first frame ends with the keyspace table, whose size varies.
constexpr std::size_t kBaseHeaderStepBytes = std::size_t{16} << 10;

std::filesystem::path incomplete_base_path(const std::filesystem::path& directory,
                                           std::uint64_t number) {
  return base_path(directory, number).concat(".incomplete");
}

// The number after the first hyphen, or 0.
std::uint64_t number_in_name(const std::string& name) {
  std::uint64_t number = 0;
  std::from_chars(name.data() + (name.find('-') + 1), name.data() + name.size(), number);
  return number;
}

Result<std::vector<std::string>> names_in_directory(const std::filesystem::path& directory) {
  std::vector<std::string> names;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(directory, error), end; !error && entry != end;
       entry.increment(error)) {
    names.push_back(entry->path().filename().string());
  }
  if (error) {
    return fail(ErrorCode::kConfig, "{}: {}", directory.string(), error.message());
  }
  return names;
}

Result<void> delete_history_file(const std::filesystem::path& path) {
  std::error_code error;
  std::filesystem::remove(path, error);
  return error ? fail(ErrorCode::kIo, "{}: {}", path.string(), error.message()) : Result<void>();
}

// Returns 0 if no base is old enough. An incomplete one does not count, nor one with a damaged
// header.
std::uint64_t oldest_base_to_keep(const std::filesystem::path& directory, const Listing& listing,
                                  std::uint32_t keep, WallMs now) {
  const auto age_ms = std::chrono::milliseconds(std::chrono::days(keep)).count();
  std::uint32_t remaining = 0;
  for (const auto number : listing.bases | std::views::reverse) {
    const auto header =
        File::open(base_path(directory, number), O_RDONLY).and_then(read_base_header);
    if (header && ++remaining >= keep && header->time <= now + -age_ms) {
      return number;
    }
  }
  return 0;
}

}  // namespace

std::filesystem::path base_path(const std::filesystem::path& directory, std::uint64_t number) {
  return directory / fmt::format("base-{:06}.backup", number);
}

std::filesystem::path log_path(const std::filesystem::path& directory, std::uint64_t number) {
  return directory / fmt::format("log-{:06}.history", number);
}

Result<File> open_base(const std::filesystem::path& directory, std::uint64_t number) {
  const auto incomplete = incomplete_base_path(directory, number);
  std::error_code ignored;
  return File::open(
      std::filesystem::exists(incomplete, ignored) ? incomplete : base_path(directory, number),
      O_RDONLY);
}

Result<Listing> list_directory(const std::filesystem::path& directory) {
  return names_in_directory(directory).transform([](const std::vector<std::string>& names) {
    Listing listing;
    for (const auto& name : names) {
      const auto number = number_in_name(name);
      if (name == base_path({}, number).string() ||
          name == incomplete_base_path({}, number).string()) {
        listing.bases.push_back(number);
      } else if (name == log_path({}, number).string()) {
        listing.logs.push_back(number);
      }
    }
    std::ranges::sort(listing.bases);
    std::ranges::sort(listing.logs);
    return listing;
  });
}

Result<node::BackupHeader> read_base_header(const File& base) {
  node::BackupDecoder decoder;
  Bytes bytes;
  for (std::uint64_t offset = 0;; offset += bytes.size()) {
    if (auto read = base.read(offset, kBaseHeaderStepBytes, bytes); !read) {
      return std::unexpected(std::move(read.error()));
    }
    decoder.feed(bytes);
    auto frame = decoder.next();
    if (frame && *frame) {
      return std::get<node::BackupHeader>(std::move(**frame));
    }
    if (!frame || bytes.empty()) {
      const auto error = frame ? decoder.finish().error() : frame.error();
      return fail(error.code, "{}: {}", base.path().string(), error.detail);
    }
  }
}

Result<File> lock_directory(const std::filesystem::path& directory) {
  std::error_code error;
  if (std::filesystem::create_directories(directory, error)) {
    std::filesystem::permissions(directory, std::filesystem::perms::owner_all, error);
  }
  if (error) {
    return fail(ErrorCode::kConfig, "{}: {}", directory.string(), error.message());
  }
  auto lock = File::open(directory / "lock", O_RDWR | O_CREAT);
  const auto is_locked = lock.and_then([](File& file) { return file.try_lock(); });
  if (!is_locked) {
    return fail(ErrorCode::kConfig, "{}", is_locked.error().detail);
  }
  if (!*is_locked) {
    return fail(ErrorCode::kLocked, "another follower is using {}", directory.string());
  }
  delete_unfinished(directory);
  return lock;
}

void delete_unfinished(const std::filesystem::path& directory) {
  for (const auto& name : names_in_directory(directory).value_or(std::vector<std::string>())) {
    const auto number = number_in_name(name);
    for (const auto& finished : {base_path({}, number), log_path({}, number)}) {
      if (name.starts_with(finished.string().append(kPartialMark))) {
        static_cast<void>(delete_history_file(directory / name));  // it only takes space
      }
    }
  }
}

Result<std::vector<std::uint64_t>> delete_expired(const std::filesystem::path& directory,
                                                  std::uint32_t keep, WallMs now) {
  auto listing = list_directory(directory);
  if (!listing) {
    return std::unexpected(std::move(listing.error()));
  }
  const auto oldest = oldest_base_to_keep(directory, *listing, keep, now);
  const auto is_kept = [oldest](std::uint64_t number) { return number >= oldest; };
  std::erase_if(listing->bases, is_kept);
  std::erase_if(listing->logs, is_kept);
  // Bases go first, so that an interruption leaves none without its logs.
  Result<void> deleted;
  for (const auto number : listing->bases) {
    for (const auto& path :
         {base_path(directory, number), incomplete_base_path(directory, number)}) {
      deleted = deleted.and_then([&] { return delete_history_file(path); });
    }
  }
  for (const auto number : listing->logs) {
    deleted = deleted.and_then([&] { return delete_history_file(log_path(directory, number)); });
  }
  return deleted.transform([&] { return std::move(listing->bases); });
}

}  // namespace kvorum::history
