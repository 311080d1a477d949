#include "rdb/file_reader.h"

#include <algorithm>
#include <cctype>
#include <utility>

#include "base/ascii.h"
#include "base/parse.h"
#include "base/shown_text.h"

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
  if (!version || *version == 0) {
    return fail(ErrorCode::kFormat, "this is not an RDB file{}",
                file.empty() ? ": it is empty" : "");
  }
  return *version;
}

// `redis-cli --rdb -` cannot remove the delimiter from its output.
bool is_delimiter(ByteView bytes) {
  return bytes.size() == kDelimiterBytes &&
         std::ranges::all_of(bytes, [](unsigned char c) { return std::isxdigit(c) != 0; });
}

// A module that has nothing to save may still write its record, with no fields or with counts of 0.
bool is_empty_module_record(ByteView record) {
  constexpr std::uint64_t kLastIntegerField = 2;
  const ReadOptions options;
  Input in(record, options);
  in.length();  // the module
  in.length();  // the type of the next field
  in.length();  // whether the record precedes or follows the keys
  for (auto field = in.length(); field != 0; field = in.length()) {
    if (field > kLastIntegerField || in.length() != 0) {
      return false;
    }
  }
  return in.ok();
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
      return std::unexpected(version.error());
    }
    key_.value.version = *version;
    key_.value.templates = &templates_;
    in_.take(kSignatureBytes);
    for (auto type = in_.fixed<Opcode>(); in_.ok() && type != Opcode::kEnd;
         type = in_.fixed<Opcode>()) {
      record_offset_ = offset() - 1;
      read_record(type);
    }
    const Footer footer{offset(),
                        *version >= kFirstVersionWithChecksum ? in_.fixed<std::uint64_t>() : 0};
    if (!in_.ok()) {
      return explained_error();
    }
    if (!in_.rest().empty() && !is_delimiter(in_.rest())) {
      if (!visitor_.on_rest) {
        return fail(ErrorCode::kCorrupt, "{} bytes follow the end of the snapshot",
                    in_.rest().size());
      }
      visitor_.on_rest(in_.rest());
    }
    return footer;
  }

 private:
  std::size_t offset() const { return file_.size() - in_.rest().size(); }

  std::unexpected<Error> explained_error() const {
    const auto& error = in_.error();
    if (unknown_type_) {
      return fail(ErrorCode::kFormat,
                  "the file has RDB version {}, and its record type {} at byte {} is unknown",
                  key_.value.version, static_cast<unsigned>(*unknown_type_), record_offset_);
    }
    if (in_.is_truncated()) {
      return fail(error.code, "the file is truncated or damaged: it ends in a record, at byte {}{}",
                  file_.size(), failed_key_);
    }
    if (error.code == ErrorCode::kCorrupt || error.code == ErrorCode::kFormat) {
      return fail(error.code, "the file is damaged{} near byte {}{}: {}",
                  error.code == ErrorCode::kFormat ? " or too new" : "", offset(), failed_key_,
                  error.detail);
    }
    return std::unexpected(error);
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
      case Opcode::kEnterpriseIdleTime:
        return skip_lengths(1);
      case Opcode::kTableSizes:
        return skip_lengths(2);
      case Opcode::kSlotSizes:
        return skip_lengths(3);
      case Opcode::kLibrary:
        return report(visitor_.on_library, in_.string(value_));
      case Opcode::kPreviewLibrary:
        return read_preview_library();
      case Opcode::kKeyMetadata:
        return is_valkey(key_.value.version) ? skip_slot_migration() : skip_key_metadata();
      case Opcode::kNoEvict:
        if (!has_bitmaps(key_.value.version)) {
          return read_key(static_cast<Encoding>(type));
        }
        attributes_ = "NO-EVICT attributes";
        return;
      case Opcode::kHashTemplate:
        if (is_valkey(key_.value.version)) {
          // Valkey sends these only to a replica that asks for them.
          return in_.stop({ErrorCode::kFormat,
                           "record type 242 is a replicated command of Valkey, which kvorum cannot "
                           "apply inside a snapshot"});
        }
        return has_hash_templates(key_.value.version) ? read_template()
                                                      : read_key(static_cast<Encoding>(type));
      case Opcode::kModuleData:
        return read_module_data();
      case Opcode::kProperty: {
        const auto name = in_.string(name_);
        return report(visitor_.on_property, name, in_.string(value_));
      }
      default:
        return read_key(static_cast<Encoding>(type));
    }
  }

  void read_template() {
    const auto id = in_.length();
    if (!templates_.emplace(id, read_field_names(in_)).second) {
      in_.reject(fmt::format("hash template {} is defined twice", id));
    }
  }

  void read_module_data() {
    const bool is_empty = is_empty_module_record(in_.rest());
    const auto name = skip_module_data(in_);
    if (!is_empty) {
      report(visitor_.on_module_data, name);
    }
  }

  // The previews of Redis 7.0 stored what is now the first line of the code apart from it.
  void read_preview_library() {
    const auto name = in_.string(name_);
    auto code = fmt::format("#!{} name={}\n", lower(in_.string(value_)), name);
    if (in_.length() != 0) {
      in_.skip_string();  // the description
    }
    report(visitor_.on_library, code.append(in_.string(value_)));
  }

  void skip_slot_migration() {
    in_.skip_string();  // its name
    for (auto ranges = in_.length(); ranges > 0 && in_.ok(); --ranges) {
      skip_lengths(2);
    }
  }

  void skip_key_metadata() {
    for (auto classes = in_.length(); classes > 0 && in_.ok(); --classes) {
      attributes_ = "the metadata entries of modules";
      in_.take(4);  // the name and version of the class
      skip_module_fields(in_);
    }
  }

  void read_key(Encoding encoding) {
    // A new type may be an opcode, which no key follows.
    const auto last =
        is_valkey(key_.value.version) ? Encoding::kValkeyPathHash : Encoding::kSetWithTtls;
    if (is_later_version(key_.value.version) && encoding > last) {
      unknown_type_ = encoding;
      return in_.stop({ErrorCode::kFormat, {}});
    }
    key_.name = in_.string(name_);
    if (!in_.ok()) {
      return;
    }
    const auto begin = offset();
    key_.info = read_value(in_, encoding, key_.value.version, {}, &templates_);
    key_.value.encoding = encoding;
    key_.value.bytes = file_.substr(begin, offset() - begin);
    if (key_.info.kind == Kind::kStream) {
      key_.info.unsupported.clear();  // the visitor can use read_producers()
    }
    if (const auto attributes = std::exchange(attributes_, {}); key_.info.unsupported.empty()) {
      key_.info.unsupported = attributes;
    }
    if (!in_.ok()) {
      failed_key_ = fmt::format(", in key {} of database {}", shown(key_.name), key_.database);
    } else if (visitor_.on_key) {
      if (const auto visited = visitor_.on_key(key_); !visited) {
        in_.stop(visited.error());
      }
    }
    key_.deadline_ms.reset();
  }

  ByteView file_;
  Input in_;
  const FileVisitor& visitor_;
  HashTemplates templates_;
  Key key_;
  std::size_t record_offset_ = 0;
  std::optional<Encoding> unknown_type_;
  ByteView attributes_;     // of the next key, which kvorum cannot hold
  std::string failed_key_;  // the part of an error message that names it
  Bytes name_;
  Bytes value_;
};

}  // namespace

Result<void> read_file(ByteView file, const ReadOptions& options, const FileVisitor& visitor) {
  return FileReader(file, options, visitor).read().transform([](const auto&) {});
}

Result<void> check_file(ByteView file, const ReadOptions& options, const FileVisitor& visitor) {
  const auto footer = FileReader(file, options, visitor).read();
  if (!footer || footer->checksum == 0) {
    return footer.transform([](const auto&) {});
  }
  Checksum checksum;
  Input in(file.substr(0, footer->offset), options);
  while (in.ok() && !in.rest().empty()) {
    checksum.add(in.take(std::min(in.rest().size(), Input::kProgressBytes)));
  }
  if (checksum.value() != footer->checksum) {
    in.reject("the file is damaged: its checksum does not match");
  }
  return in.ok() ? Result<void>() : std::unexpected(in.error());
}

}  // namespace kvorum::rdb
