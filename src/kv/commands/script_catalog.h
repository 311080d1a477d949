// From cluster version 6 on, group 0 stores loaded scripts and libraries for all databases. Each
// change raises the catalog's revision. Before the change is acknowledged, every ordered partition
// logs that revision as a fence, and a replica looks nothing up for a partition until its copy of
// the catalog has reached the partition's fence.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>

#include "base/ids.h"
#include "model/command.h"
#include "script/script.h"

namespace kvorum::kv {

class Scripts;
struct WriteStep;

// Replicated. A data partition uses only the first two fields, as its fence.
struct CatalogState {
  std::int64_t revision = 0;
  std::int64_t flushed_at = 0;     // the revision of the last SCRIPT FLUSH
  std::int64_t flushed_below = 0;  // partitions from this number on were created after it
  // Libraries that version 5 stored in single databases, and that were replaced or deleted since.
  std::set<Bytes> retired;

  Bytes encode() const;
  bool decode(ByteView bytes);
};

// The scripts of all partitions on this node. They differ between nodes at any moment, so applying
// an entry never consults them.
class ScriptDirectory {
 public:
  virtual ~ScriptDirectory() = default;
  virtual const Scripts& catalog() const = 0;
  // Whether the catalog has all changes from before the partition was created, which left no fence.
  virtual bool covers(PartitionId partition) const = 0;
  // Whether the scripts that `owner` has cached are found wherever the keyspace of `user` runs one.
  virtual bool shares_cache(PartitionId owner, PartitionId user) const = 0;
  // Visits the data partitions until `visit` returns true.
  virtual void each_partition(const std::function<bool(const Scripts&)>& visit) const = 0;
};

// A library with its metadata, as logged and stored.
struct CheckedLibrary {
  ByteView id;
  ByteView text;
  script::Library content;

  Bytes encode() const;
  // Fails for a plain text, which is what version 5 stored.
  static std::optional<CheckedLibrary> decode(ByteView bytes);
};

// Op::kCatalogRemove has one of these as its number.
enum class Removal : std::uint8_t { kScripts, kLibrary, kLibraries };

// The error for a load that does not fit.
Error too_much_code(std::size_t limit);
// Applies one of the Op::kCatalog commands.
void change_catalog(const Command& command, const WriteStep& step);
// Whether the command, or one inside it, looks a script or library up by name.
bool uses_catalog(const Command& command);

}  // namespace kvorum::kv
