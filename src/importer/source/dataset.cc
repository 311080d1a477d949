#include "importer/source/dataset.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "base/ascii.h"
#include "base/parse.h"
#include "base/shown_text.h"
#include "importer/replay/replayer.h"
#include "importer/replay/write_filter.h"
#include "importer/source/aof_reader.h"
#include "importer/source/aux_fields.h"
#include "node/features/backup/rdb_layout.h"
#include "rdb/writer.h"

namespace kvorum::app::importer {

Result<Dataset> Dataset::check(std::vector<Part> parts, const DatabaseMap& mapping,
                               Console& console) {
  Dataset dataset(std::move(parts), mapping);
  std::vector<std::uint64_t> hashes;
  const auto options = dataset.read_options(console, "Checking");
  for (auto& part : dataset.parts_) {
    Result<void> checked;
    if (part.has_snapshot) {
      checked = dataset.check_snapshot(part, options, hashes);
    } else {
      part.commands_offset = 0;
    }
    if (checked && part.commands_offset) {
      checked = dataset.check_commands(part, options);
    }
    if (!checked) {
      return fail(checked.error().code, "{}: {}", part.name, checked.error().detail);
    }
  }
  for (const auto& name : dataset.summary_.unknown_fields) {
    console.print(fmt::format("note: the auxiliary field {} is unknown, and is ignored", name));
  }
  std::ranges::sort(hashes);
  for (std::size_t i = 1; i < hashes.size(); ++i) {
    if (hashes[i] == hashes[i - 1]) {
      dataset.repeated_keys_.insert(hashes[i]);
    }
  }
  return dataset;
}

Result<void> Dataset::add_to_scope(std::uint64_t source_database) {
  if (!mapping_.includes(source_database)) {
    return {};
  }
  return mapping_.target_of(source_database).transform([this](std::uint64_t database) {
    summary_.scope.databases.insert(database);
  });
}

Result<void> Dataset::check_snapshot(Part& part, const rdb::ReadOptions& options,
                                     std::vector<std::uint64_t>& key_hashes) {
  const auto file = part.file.bytes();
  const rdb::FileVisitor visitor{
      .on_key =
          [&](const rdb::Key& key) {
            if (!mapping_.includes(key.database)) {
              summary_.skipped_databases.insert(key.database);
              return Result<void>();
            }
            if (!mapping_.includes_key(key.name)) {
              return Result<void>();
            }
            ++summary_.keys;
            if (!part.is_download) {
              key_hashes.push_back(key_hash(key.database, key.name));
            }
            if (has_key(part.importing, key.name)) {
              moved_keys_.insert(key_hash(key.database, key.name));
            }
            return add_to_scope(key.database);
          },
      .on_library =
          [this](ByteView) {
            summary_.has_functions = true;
            summary_.scope.functions = mapping_.includes_functions();
          },
      .on_property =
          [&](ByteView name, ByteView value) {
            if (name == "repl-stream-db") {
              part.stream_database = parse_number<std::uint64_t>(value).value_or(0);
            } else if (name == "aof-base") {
              summary_.is_aof_base |= value == "1";
            } else if (name == "redis-ver") {
              summary_.has_relative_ttls |=
                  parse_number<int>(value.substr(0, value.find('.'))).value_or(0) < 7;
            } else if (name.starts_with(rdb::kOmittedFeedProperty)) {
              summary_.omitted_feeds.insert(
                  printable(name.substr(rdb::kOmittedFeedProperty.size())));
            } else if (name != node::kRdbTagProperty &&
                       classify_aux_field(name, value) == AuxField::kUnknown) {
              summary_.unknown_fields.insert(shown(name));
            }
          },
      .on_rest = [&](ByteView rest) { part.commands_offset = file.size() - rest.size(); }};
  return rdb::check_file(file, options, visitor);
}

Result<void> Dataset::check_commands(Part& part, const rdb::ReadOptions& options) {
  std::uint64_t database = 0;
  const auto note = [&](Arguments command) {
    database = selected_database(command).value_or(database);
    if (!changes_data(command)) {
      return Result<void>();
    }
    const auto effect = effect_of(command, database, mapping_);
    if (effect == WriteEffect::kNeedsOtherDatabase) {
      return Result<void>(fail(ErrorCode::kConfig,
                               "--only-db cannot replay {} {}, which may involve another database; "
                               "rewrite the file with BGREWRITEAOF first",
                               upper(command[0]), shown(command.size() > 1 ? command[1] : "")));
    }
    if (effect == WriteEffect::kNone) {
      if (!mapping_.includes(database)) {
        summary_.skipped_databases.insert(database);
      }
      return Result<void>();
    }
    ++summary_.commands;
    summary_.scope.functions |= same_word(command[0], "FUNCTION");
    if (!writes_selected_database(command, database, mapping_)) {
      return Result<void>();
    }
    return add_to_scope(database).and_then(
        [&] { return add_to_scope(other_database(command).value_or(database)); });
  };
  const auto file = part.file.bytes();
  const auto end = read_commands(file, *part.commands_offset, options, note);
  if (!end || *end == file.size()) {
    return end.transform([](std::size_t) {});
  }
  const bool is_last = std::all_of(&part + 1, parts_.data() + parts_.size(),
                                   [](const Part& later) { return later.file.bytes().empty(); });
  if (!is_last) {
    return fail(ErrorCode::kCorrupt, "the file is truncated at byte {}, and later files follow it",
                *end);
  }
  part.incomplete_bytes = file.size() - *end;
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

// The state of one call of read().
class Dataset::Pass {
 public:
  Pass(const Dataset& dataset, const rdb::FileVisitor& visitor, const OnOmission& on_omission)
      : dataset_(dataset), visitor_(visitor), on_omission_(on_omission) {}

  Result<void> read(const Part& part, const rdb::ReadOptions& options) {
    part_ = &part;
    last_database_.reset();
    return rdb::read_file(part.file.bytes(), options,
                          {.on_key = std::bind_front(&Pass::on_key, this),
                           .on_library = std::bind_front(&Pass::on_library, this),
                           .on_property = std::bind_front(&Pass::on_aux_field, this),
                           .on_module_data = std::bind_front(&Pass::on_module_data, this),
                           .on_rest = [](ByteView) {}});
  }

 private:
  Result<void> on_key(const rdb::Key& key) {
    last_database_ = key.database;
    last_key_ = key.name;
    const auto tag = std::exchange(next_tag_, {});
    if (!is_selected(key.database, key.name) || !dataset_.is_current(*part_, key) ||
        is_duplicate(key)) {
      return {};
    }
    if (!tag.empty() && visitor_.on_property) {
      visitor_.on_property(node::kRdbTagProperty, tag);
    }
    return dataset_.mapping_.target_of(key.database).and_then([&](std::uint64_t database) {
      if (database == key.database) {
        return visitor_.on_key(key);
      }
      auto mapped = key;
      mapped.database = database;
      return visitor_.on_key(mapped);
    });
  }

  bool is_selected(std::uint64_t database, ByteView name) const {
    return dataset_.mapping_.includes(database) && dataset_.mapping_.includes_key(name);
  }

  bool is_duplicate(const rdb::Key& key) {
    const auto& repeated = dataset_.repeated_keys_;
    if (repeated.empty() || !repeated.contains(key_hash(key.database, key.name))) {
      return false;
    }
    const auto [first, is_new] = first_parts_.try_emplace({key.database, Bytes(key.name)}, part_);
    if (!is_new) {
      on_omission_(fmt::format("{} in {}", key_text(key.database, key.name), part_->name),
                   fmt::format("the key occurs twice; its first value, in {}, is used",
                               first->second->name));
    }
    return !is_new;
  }

  // Every shard has a copy of each library, whose first line is "#!lua name=NAME".
  void on_library(ByteView code) {
    if (!dataset_.mapping_.includes_functions()) {
      return;
    }
    const auto line = code.substr(0, code.find('\n'));
    const auto start = line.find("name=");
    const auto rest = start == ByteView::npos ? line : line.substr(start + 5);
    const auto name = rest.substr(0, rest.find_first_of(" \t\r"));
    const auto [first, is_new] = libraries_.try_emplace(Bytes(name), checksum(code));
    if (is_new && visitor_.on_library) {
      visitor_.on_library(code);
    } else if (first->second != checksum(code)) {
      on_omission_(fmt::format("the library {} in {}", shown(name), part_->name),
                   "an earlier library has the same name and other code");
    }
  }

  void on_aux_field(ByteView name, ByteView value) {
    if (name == node::kRdbTagProperty) {
      next_tag_ = value;
      return;
    }
    const auto kind = classify_aux_field(name, value);
    if (kind == AuxField::kMemberTtl && last_database_ && is_selected(*last_database_, last_key_)) {
      on_omission_(key_text(*last_database_, last_key_),
                   "the TTLs of its members (KeyDB); the key is imported without them");
    } else if (kind == AuxField::kSearch) {
      on_omission_(fmt::format("the {} {}", name, shown(value)), "kvorum has no search indexes");
    } else if (kind == AuxField::kWarning) {
      on_omission_("keys that " + part_->name + " may lack", Bytes(value));
    }
  }

  void on_module_data(ByteView name) {
    on_omission_(fmt::format("the data of the module {}", name), "kvorum has no modules");
  }

  const Dataset& dataset_;
  const rdb::FileVisitor& visitor_;
  const OnOmission& on_omission_;
  const Part* part_ = nullptr;
  std::optional<std::uint64_t> last_database_;  // empty before the part's first key
  Bytes last_key_;
  Bytes next_tag_;  // reported only if its key is
  std::map<std::pair<std::uint64_t, Bytes>, const Part*> first_parts_;  // of repeated keys
  std::map<Bytes, std::uint64_t> libraries_;  // the checksum of the code, by name
};

Result<void> Dataset::read(const rdb::ReadOptions& options, const rdb::FileVisitor& visitor,
                           const OnOmission& on_omission) const {
  Pass pass(*this, visitor, on_omission);
  Result<void> done;
  for (const auto& part : parts_) {
    if (done && part.has_snapshot) {
      done = pass.read(part, options);
    }
    if (done && part.incomplete_bytes > 0) {
      on_omission(
          fmt::format("the last {} of {}", counted(part.incomplete_bytes, "byte"), part.name),
          "they are an incomplete command or transaction; Redis crashed while writing it, or this "
          "copy of the file is truncated");
    }
  }
  return done;
}

}  // namespace kvorum::app::importer
