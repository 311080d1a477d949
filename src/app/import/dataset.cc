#include "app/import/dataset.h"

#include <algorithm>
#include <set>
#include <utility>

#include "app/import/aof_reader.h"
#include "app/import/replayer.h"
#include "base/ascii.h"
#include "base/parse.h"

namespace kvorum::app::importer {

Result<Dataset> Dataset::check(std::vector<Part> parts, Console& console) {
  Dataset dataset(std::move(parts));
  const auto options = dataset.read_options(console, "Checking");
  for (auto& part : dataset.parts_) {
    Result<void> checked;
    if (part.has_snapshot) {
      checked = dataset.check_snapshot(part, options);
    } else {
      part.commands_offset = 0;
    }
    if (checked && part.commands_offset) {
      checked = dataset.check_commands(part, options, console);
    }
    if (!checked) {
      return fail(checked.error().code, "{}: {}", part.name, checked.error().detail);
    }
  }
  return dataset;
}

Result<void> Dataset::check_snapshot(Part& part, const rdb::ReadOptions& options) {
  const auto file = part.file.bytes();
  const rdb::FileVisitor visitor{
      .on_key =
          [&](const rdb::Key& key) {
            ++summary_.keys;
            summary_.scope.databases.insert(key.database);
            if (has_key(part.importing, key.name)) {
              moved_keys_.insert(key_hash(key.database, key.name));
            }
            return Result<void>();
          },
      .on_library = [this](ByteView) { summary_.scope.functions = true; },
      .on_property =
          [&](ByteView name, ByteView value) {
            if (name == "repl-stream-db") {
              part.stream_database = parse_number<std::uint64_t>(value).value_or(0);
            } else if (name == "aof-base") {
              summary_.is_aof_base = value == "1";
            } else if (name == "redis-ver") {
              summary_.has_relative_ttls |=
                  parse_number<int>(value.substr(0, value.find('.'))).value_or(0) < 7;
            }
          },
      .on_rest = [&](ByteView rest) { part.commands_offset = file.size() - rest.size(); }};
  return rdb::check_file(file, options, visitor);
}

Result<void> Dataset::check_commands(const Part& part, const rdb::ReadOptions& options,
                                     Console& console) {
  std::uint64_t database = 0;
  const auto note = [&](Arguments command) {
    database = selected_database(command).value_or(database);
    if (changes_data(command)) {
      ++summary_.commands;
      summary_.scope.functions |= same_word(command[0], "FUNCTION");
      summary_.scope.databases.insert({database, other_database(command).value_or(database)});
    }
    return Result<void>();
  };
  const auto file = part.file.bytes();
  const auto end = read_commands(file, *part.commands_offset, options, note);
  if (!end || *end == file.size()) {
    return end.map([](std::size_t) {});
  }
  const bool is_last = std::all_of(&part + 1, std::as_const(parts_).data() + parts_.size(),
                                   [](const Part& later) { return later.file.bytes().empty(); });
  if (!is_last) {
    return fail(ErrorCode::kCorrupt, "the file is truncated at byte {}, and later files follow it",
                *end);
  }
  console.print(fmt::format("{} ends with an incomplete command or transaction. Ignoring {}.",
                            part.name, counted(file.size() - *end, "byte")));
  return {};
}

rdb::ReadOptions Dataset::read_options(Console& console, ByteView phase) const {
  std::vector<ByteView> files;
  files.reserve(parts_.size());
  for (const auto& part : parts_) {
    files.push_back(part.file.bytes());
  }
  return importer::read_options(std::move(files), console, phase);
}

// A key that was moved between two snapshots is in both. The importing shard's is the later one.
bool Dataset::is_current(const Part& part, const rdb::Key& key) const {
  return has_key(part.slots, key.name)
             ? moved_keys_.empty() || !moved_keys_.contains(key_hash(key.database, key.name))
             : has_key(part.importing, key.name);
}

Result<void> Dataset::read(const rdb::ReadOptions& options, const rdb::FileVisitor& visitor) const {
  std::set<std::uint64_t> libraries;
  auto filtered = visitor;
  filtered.on_rest = [](ByteView) {};
  filtered.on_library = [&](ByteView code) {
    if (visitor.on_library && libraries.insert(checksum(code)).second) {
      visitor.on_library(code);
    }
  };
  for (const auto& part : parts_) {
    filtered.on_key = [&](const rdb::Key& key) {
      return is_current(part, key) ? visitor.on_key(key) : Result<void>();
    };
    if (!part.has_snapshot) {
      continue;
    }
    if (auto done = rdb::read_file(part.file.bytes(), options, filtered); !done) {
      return done;
    }
  }
  return {};
}

}  // namespace kvorum::app::importer
