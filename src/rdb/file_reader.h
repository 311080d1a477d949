// Reads an RDB file that is in memory or mapped.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "rdb/value_reader.h"

namespace kvorum::rdb {

// A key whose value has been checked. read_value() returns its elements.
struct Key {
  std::uint64_t database = 0;
  ByteView name;
  std::optional<std::int64_t> deadline_ms;
  EncodedValue value;
  ValueInfo info;
};

// Each is optional. Their arguments are valid only during the call.
struct FileVisitor {
  std::function<Result<void>(const Key&)> on_key = nullptr;  // an error stops the reader
  std::function<void(ByteView code)> on_library = nullptr;
  std::function<void(ByteView name, ByteView value)> on_property = nullptr;
  std::function<void(ByteView type_name)> on_module_data = nullptr;
  // Gets the bytes after the snapshot, which an append-only file has. Without it they are an error.
  std::function<void(ByteView rest)> on_rest = nullptr;
};

// Errors are kCorrupt, kFormat for a file that is too new or not RDB, and those of the callbacks.
// It does not compare the checksum.
Result<void> read_file(ByteView file, const ReadOptions& options, const FileVisitor& visitor);
// The same, and then compares the checksum if the file has one.
Result<void> check_file(ByteView file, const ReadOptions& options, const FileVisitor& visitor);

}  // namespace kvorum::rdb
