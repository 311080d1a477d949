#include "rdb/valkey_writer.h"

#include <optional>
#include <utility>

#include "rdb/writer.h"

namespace kvorum::rdb {
namespace {

constexpr ByteView kValkeySignature = "VALKEY080";

class ValkeyWriter {
 public:
  ValkeyWriter(const ReadOptions& options, const std::function<Result<void>(ByteView)>& write)
      : options_(options), write_(write) {}

  void add_library(ByteView code) {
    put_fixed(out_, Opcode::kLibrary);
    put_string(out_, code);
  }

  Result<void> add_key(const Key& key) {
    if (std::exchange(database_, key.database) != key.database) {
      put_fixed(out_, Opcode::kDatabase);
      put_length(out_, key.database);
    }
    if (key.deadline_ms) {
      put_fixed(out_, Opcode::kDeadlineMs);
      put_fixed(out_, *key.deadline_ms);
    }
    const bool converts = key.value.encoding == Encoding::kHashWithTtls;
    put_fixed(out_, converts ? Encoding::kValkeyHashWithTtls : key.value.encoding);
    put_string(out_, key.name);
    if (converts) {
      add_hash(key);
    } else if (key.value.bytes.size() < Input::kProgressBytes) {
      out_ += key.value.bytes;
    } else {
      flush();
      emit(key.value.bytes);
    }
    flush_if_full();
    return status_;
  }

  Result<void> finish() {
    put_fixed(out_, Opcode::kEnd);
    flush();
    put_fixed(out_, checksum_.value());
    flush();
    return status_;
  }

 private:
  void add_hash(const Key& key) {
    put_length(out_, key.info.elements);
    const auto add_field = [this](const Item& field) {
      put_item(out_, Kind::kHash, field);
      put_fixed(out_, field.deadline_ms != 0 ? field.deadline_ms : std::int64_t{-1});
      flush_if_full();
    };
    if (const auto read = read_value(key.value, options_, {.on_item = add_field}); !read) {
      status_ = std::unexpected(read.error());
    }
  }

  void emit(ByteView bytes) {
    checksum_.add(bytes);
    status_ = status_.and_then([&] { return write_(bytes); });
  }
  void flush() {
    emit(out_);
    out_.clear();
  }
  void flush_if_full() {
    if (out_.size() >= Input::kProgressBytes) {
      flush();
    }
  }

  const ReadOptions& options_;
  const std::function<Result<void>(ByteView)>& write_;
  Bytes out_{kValkeySignature};
  std::optional<std::uint64_t> database_;
  Checksum checksum_;
  Result<void> status_;
};

}  // namespace

Result<void> write_for_valkey(ByteView file, const ReadOptions& options,
                              const std::function<Result<void>(ByteView)>& write) {
  ValkeyWriter writer(options, write);
  const FileVisitor visitor{.on_key = [&writer](const Key& key) { return writer.add_key(key); },
                            .on_library = [&writer](ByteView code) { writer.add_library(code); }};
  return read_file(file, options, visitor).and_then([&writer] { return writer.finish(); });
}

}  // namespace kvorum::rdb
