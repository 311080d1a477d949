#include "importer/selection.h"

#include <algorithm>

#include "base/parse.h"
#include "base/shown_text.h"
#include "importer/source/backup_file.h"
#include "node/features/backup/format.h"

namespace kvorum::app::importer {
namespace {

bool is_backup_part(const Part& part) { return node::is_backup(part.file.bytes()); }

std::string keyspace_names(const KeyspaceTable& table) {
  std::string names;
  for (const auto& keyspace : table.keyspaces) {
    names += (names.empty() ? "" : ", ") + keyspace.name;
  }
  return names;
}

// Its destination is found by name, because in the target its number may stand for other data.
Result<Selection> select_keyspace(const Part& backup, ByteView name) {
  return read_backup_keyspaces(backup).and_then([&](const auto& table) -> Result<Selection> {
    if (const auto* keyspace = table.find(name)) {
      return Selection{keyspace->id.value(), keyspace->name, *keyspace};
    }
    return fail(ErrorCode::kConfig, "--only-db: the backup has no database {}; it has {}",
                shown(name), keyspace_names(table));
  });
}

Result<Selection> select_number(ByteView text) {
  if (const auto number = parse_number<std::uint64_t>(text)) {
    return Selection{*number};
  }
  return fail(ErrorCode::kConfig,
              "--only-db: {} must be a database number; only a kvorum backup has keyspace names",
              shown(text));
}

Result<Selection> with_destination(Selection selection, const SelectionFlags& flags) {
  for (const auto& [from, to] : flags.mappings) {
    if (parse_number<std::uint64_t>(from) != selection.database &&
        !(selection.keyspace && selection.keyspace->name == from)) {
      return fail(ErrorCode::kConfig,
                  "--map-db: database {} is not imported, because --only-db selects database {} "
                  "of the source",
                  shown(from), flags.database);
    }
    selection.destination = to;
  }
  if (flags.mappings.size() > 1) {
    return fail(ErrorCode::kConfig, "--map-db: database {} is mapped twice", flags.database);
  }
  return selection;
}

}  // namespace

Result<Selection> select_database(const SelectionFlags& flags, const std::vector<Part>& files) {
  const auto backup = std::ranges::find_if(files, is_backup_part);
  if (backup != files.end() && files.size() > 1) {
    return fail(ErrorCode::kConfig, "{} is a kvorum backup, which must be the only SOURCE",
                backup->name);
  }
  return (backup != files.end() ? select_keyspace(*backup, flags.database)
                                : select_number(flags.database))
      .and_then([&](Selection found) { return with_destination(std::move(found), flags); });
}

Result<void> check_has_no_backup(const std::vector<Part>& files) {
  const auto backup = std::ranges::find_if(files, is_backup_part);
  if (backup == files.end()) {
    return {};
  }
  return read_backup_keyspaces(*backup).and_then([&](const KeyspaceTable& table) -> Result<void> {
    return fail(ErrorCode::kConfig,
                "{} is a kvorum backup; choose one of its databases with --only-db ({}), or make a "
                "new cluster from it with kvorum restore",
                backup->name, keyspace_names(table));
  });
}

}  // namespace kvorum::app::importer
