#include "psync/snapshot.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zlib.h>

#include <cerrno>
#include <cstring>
#include <functional>
#include <memory>

#include "psync/temp_file.h"

namespace kvorum::app::importer {
namespace {

constexpr int kMaxGzipLayers = 3;  // a download may compress a compressed file again
constexpr std::size_t kCopiedBlockBytes = std::size_t{2} << 20;
constexpr ByteView kGzipSignature = "\x1f\x8b";

std::unexpected<Error> input_error(const std::string& path) {
  return fail(ErrorCode::kConfig, "{}: {}", path, std::strerror(errno));
}

// zlib decompresses gzip data, and passes other data on unchanged.
Result<void> copy_decompressed(int file, TempFile& copy, const std::string& path, Console& console,
                               Snapshot::Filter is_expected) {
  const std::unique_ptr<gzFile_s, int (*)(gzFile)> input(::gzdopen(::dup(file), "rb"), ::gzclose);
  if (!input) {
    return input_error(path);
  }
  Bytes buffer(kCopiedBlockBytes, '\0');
  for (std::uint64_t total = 0;;) {
    const int count = ::gzread(input.get(), buffer.data(), static_cast<unsigned>(buffer.size()));
    int status = Z_OK;
    ::gzerror(input.get(), &status);
    if (auto running = console.check_interrupted(); !running) {
      return running;
    }
    if (status == Z_ERRNO) {
      return input_error(path);
    }
    if (status != Z_OK) {
      return fail(ErrorCode::kCorrupt, "{}: the gzip data is {}", path,
                  status == Z_BUF_ERROR ? "truncated" : "damaged");
    }
    const auto bytes = ByteView(buffer).substr(0, static_cast<std::size_t>(count));
    const bool is_rejected = total == 0 && is_expected != nullptr &&
                             !bytes.starts_with(kGzipSignature) && !is_expected(bytes);
    if (auto written = copy.append(bytes); !written || bytes.empty() || is_rejected) {
      return written;
    }
    console.progress("Reading", total += bytes.size(), 0);
  }
}

Result<Snapshot> map_decompressed(int file, const std::string& path, int layers, Console& console,
                                  Snapshot::Filter is_expected) {
  struct stat status{};
  if (::fstat(file, &status) == 0 && S_ISREG(status.st_mode)) {
    auto mapped = Snapshot::map(file);
    if (!mapped || !mapped->bytes().starts_with(kGzipSignature) || layers == 0) {
      return mapped;
    }
    ::lseek(file, 0, SEEK_SET);
  }
  return TempFile::create().and_then([&](TempFile copy) {
    return copy_decompressed(file, copy, path, console, is_expected).and_then([&] {
      return map_decompressed(copy.descriptor(), path, layers - 1, console, is_expected);
    });
  });
}

}  // namespace

Result<Snapshot> Snapshot::open(const std::string& path, Console& console, Filter is_expected) {
  const int file = path == "-" ? ::dup(STDIN_FILENO) : ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0) {
    return input_error(path);
  }
  auto snapshot = map_decompressed(file, path, kMaxGzipLayers, console, is_expected);
  ::close(file);
  return snapshot;
}

Result<Snapshot> Snapshot::map(int file) {
  const auto size = ::lseek(file, 0, SEEK_END);
  if (size <= 0) {
    return Snapshot({});
  }
  const auto count = static_cast<std::size_t>(size);
  const void* const start = ::mmap(nullptr, count, PROT_READ, MAP_SHARED, file, 0);
  if (start == MAP_FAILED) {
    return fail(ErrorCode::kIo, "the snapshot cannot be mapped: {}", std::strerror(errno));
  }
  return Snapshot({static_cast<const char*>(start), count});
}

Snapshot::~Snapshot() {
  if (!bytes_.empty()) {
    ::munmap(const_cast<char*>(bytes_.data()), bytes_.size());
  }
}

rdb::ReadOptions read_options(std::vector<ByteView> snapshots, Console& console, ByteView phase) {
  auto on_progress = [files = std::move(snapshots), &console, phase](ByteView rest) {
    const std::less_equal<> in_order;
    std::uint64_t done = 0;
    std::uint64_t total = 0;
    for (const auto file : files) {
      if (in_order(file.data(), rest.data()) && in_order(rest.data(), file.data() + file.size())) {
        ::madvise(const_cast<char*>(file.data()), file.size(), MADV_DONTNEED);
        done = total + static_cast<std::uint64_t>(rest.data() - file.data());
      }
      total += file.size();
    }
    console.progress(phase, done, total);
    return console.check_interrupted();
  };
  return {.on_progress = std::move(on_progress), .accepts_obsolete = true};
}

}  // namespace kvorum::app::importer
