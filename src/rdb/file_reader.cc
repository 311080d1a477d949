#include "rdb/file_reader.h"

#include <algorithm>
#include <cctype>
#include <utility>

#include "base/parse.h"

namespace kvorum::rdb {
namespace {

constexpr std::size_t kSignatureBytes = 9;
constexpr unsigned kFirstVersionWithChecksum = 5;

Result<unsigned> read_version(ByteView file) {
  const ByteView magic = file.starts_with("VALKEY") ? "VALKEY" : "REDIS";
  const auto version =
      file.starts_with(magic) && file.size() >= kSignatureBytes
          ? parse_number<unsigned>(file.substr(magic.size(), kSignatureBytes - magic.size()))
          : std::nullopt;
  if (!version) {
    return fail(ErrorCode::kFormat, "this is not an RDB file{}",
                file.empty()                   ? ": it is empty"
                : file.starts_with("\x1f\x8b") ? ": decompress it with gunzip"
                : file.starts_with('*')        ? ": load an append-only file into Redis first"
                                               : "");
  }
  if (!is_known_version(*version)) {
    return fail(
        ErrorCode::kFormat,
        "RDB version {} is not supported; the newest are {} (Redis 8.8) and {} (Valkey 9.1)",
        *version, kNewestRedisVersion, kValkeyVersion);
  }
  return *version;
}

// `redis-cli --rdb -` cannot remove the delimiter from its output.
bool is_delimiter(ByteView bytes) {
  return bytes.size() == kDelimiterBytes &&
         std::ranges::all_of(bytes, [](unsigned char c) { return std::isxdigit(c) != 0; });
}

class FileReader {
 public:
  // Where the checksummed bytes end, and their stored checksum, which is 0 if there is none.
  struct Footer {
    std::size_t offset = 0;
    std::uint64_t checksum = 0;
  };

  FileReader(ByteView file, const ReadOptions& options, const FileVisitor& visitor)
      : file_(file), in_(file, options), visitor_(visitor) {}

  Result<Footer> read() {
    const auto version = read_version(file_);
    if (!version) {
      return tl::unexpected(version.error());
    }
    key_.value.version = *version;
    in_.take(kSignatureBytes);
    for (auto type = in_.fixed<Opcode>(); in_.ok() && type != Opcode::kEnd;
         type = in_.fixed<Opcode>()) {
      read_record(type);
    }
    const Footer footer{offset(),
                        *version >= kFirstVersionWithChecksum ? in_.fixed<std::uint64_t>() : 0};
    if (!in_.ok()) {
      return explained_error();
    }
    if (!in_.rest().empty() && !is_delimiter(in_.rest())) {
      return fail(ErrorCode::kCorrupt,
                  "{} bytes follow the end of the snapshot; if this is an append-only file, load "
                  "it into Redis first",
                  in_.rest().size());
    }
    return footer;
  }

 private:
  std::size_t offset() const { return file_.size() - in_.rest().size(); }

  tl::unexpected<Error> explained_error() const {
    const auto& error = in_.error();
    if (in_.is_truncated()) {
      return fail(error.code, "the file is truncated or damaged: it ends in a record, at byte {}",
                  file_.size());
    }
    if (error.code == ErrorCode::kCorrupt || error.code == ErrorCode::kFormat) {
      return fail(error.code, "the file is damaged{} near byte {}: {}",
                  error.code == ErrorCode::kFormat ? " or too new" : "", offset(), error.detail);
    }
    return tl::unexpected(error);
  }

  void skip_lengths(int count) {
    for (; count > 0; --count) {
      in_.length();
    }
  }

  template <class Callback, class... Strings>
  void report(const Callback& callback, const Strings&... strings) {
    if (in_.ok() && callback) {
      callback(strings...);
    }
  }

  void read_record(Opcode type) {
    switch (type) {
      case Opcode::kDatabase:
        key_.database = in_.length();
        return;
      case Opcode::kDeadlineMs:
        key_.deadline_ms = in_.fixed<std::int64_t>();
        return;
      case Opcode::kDeadlineSeconds:
        key_.deadline_ms = std::int64_t{1000} * in_.fixed<std::int32_t>();
        return;
      case Opcode::kFrequency:
        return void(in_.take(1));
      case Opcode::kIdleTime:
        return skip_lengths(1);
      case Opcode::kTableSizes:
        return skip_lengths(2);
      case Opcode::kSlotSizes:
        return skip_lengths(3);
      case Opcode::kLibrary:
        return report(visitor_.on_library, in_.string(value_));
      case Opcode::kModuleData:
        return report(visitor_.on_module_data, skip_module_data(in_));
      case Opcode::kProperty: {
        const auto name = in_.string(name_);
        return report(visitor_.on_property, name, in_.string(value_));
      }
      default:
        return read_key(static_cast<Encoding>(type));
    }
  }

  void read_key(Encoding encoding) {
    key_.name = in_.string(name_);
    const auto begin = offset();
    key_.info = read_value(in_, encoding, key_.value.version, {});
    key_.value.encoding = encoding;
    key_.value.bytes = file_.substr(begin, offset() - begin);
    if (in_.ok() && visitor_.on_key) {
      visitor_.on_key(key_).map_error([this](const Error& error) { in_.stop(error); });
    }
    key_.deadline_ms.reset();
  }

  ByteView file_;
  Input in_;
  const FileVisitor& visitor_;
  Key key_;
  Bytes name_;
  Bytes value_;
};

}  // namespace

Result<void> read_file(ByteView file, const ReadOptions& options, const FileVisitor& visitor) {
  return FileReader(file, options, visitor).read().map([](const auto&) {});
}

Result<void> check_file(ByteView file, const ReadOptions& options, const FileVisitor& visitor) {
  const auto footer = FileReader(file, options, visitor).read();
  if (!footer || footer->checksum == 0) {
    return footer.map([](const auto&) {});
  }
  Checksum checksum;
  Input in(file.substr(0, footer->offset), options);
  while (in.ok() && !in.rest().empty()) {
    checksum.add(in.take(std::min(in.rest().size(), Input::kProgressBytes)));
  }
  if (checksum.value() != footer->checksum) {
    in.reject("the file is damaged: its checksum does not match");
  }
  return in.ok() ? Result<void>() : tl::unexpected(in.error());
}

}  // namespace kvorum::rdb
