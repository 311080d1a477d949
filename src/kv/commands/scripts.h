// What the scripts of a partition share: the texts that EVALSHA may name, the libraries of FCALL,
// and their time. Part of the replicated state, on disk and in snapshots beside the rows.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "base/bytes.h"
#include "kv/base/options.h"
#include "kv/base/subscribers.h"
#include "kv/commands/script_catalog.h"
#include "kv/storage/cold_row.h"
#include "model/commands/table.h"
#include "model/entry.h"
#include "script/script.h"

namespace kvorum::kv {

class Scripts {
 public:
  // Of the cached scripts together. Beyond either limit, the one with the oldest use mark goes.
  static constexpr std::size_t kMostBytes = std::size_t{8} << 20;
  static constexpr std::size_t kMostTexts = 1024;
  // Only for legacy::has_fixed_code_limits().
  static constexpr std::size_t kLongest = std::size_t{1} << 20;
  static constexpr std::size_t kMostLibraries = 256;

  Scripts(PartitionId p, const Options& options)
      : partition(p),
        translate(options.translate),
        subscribers(options.subscribers),
        max_value_bytes(options.max_value_bytes),
        command_memory_bytes(options.command_memory_bytes),
        directory_(options.script_directory) {}

  // By its SHA-1, in any case; null: not known.
  SharedBytes find(ByteView id) const;
  // Caches a script that is not known yet, unless it is longer than `max_bytes`.
  void keep(const Bytes& id, ByteView text, Version version, std::size_t max_bytes = kLongest);
  // Whether no use of this one has been marked since the newest script was cached.
  bool needs_use_mark(ByteView id) const;
  void mark_used(ByteView id, Version version);
  // Stores a script that only SCRIPT FLUSH removes.
  void pin(const Bytes& id, ByteView text, Version version);
  bool is_pinned(ByteView id) const;
  // The memory that pinned scripts and libraries take. Log entries are refused by these formulas,
  // so they cannot change.
  std::size_t loaded_bytes() const { return pinned_bytes_ + library_bytes_; }
  std::size_t library_bytes() const { return library_bytes_; }
  static std::size_t loaded_size(ByteView text, const script::Library& content = {});
  std::size_t cached_bytes() const { return cached_bytes_; }
  std::size_t text_count() const { return texts_.size(); }
  void forget_texts();
  // The command that last cached a text in this process.
  Version last_kept() const { return last_kept_; }

  struct Library {
    Bytes id;  // SHA-1 of the text
    SharedBytes text;
    script::Library content;
    bool dirty = true;
    bool stored_with_metadata = false;
  };
  const std::map<Bytes, Library, std::less<>>& libraries() const { return libraries_; }
  // Null: no library has it.
  const Library* find_function(ByteView name) const;
  // Answers its name.
  Result<Bytes> add_library(ByteView text, bool may_replace);
  Result<Bytes> add_library(CheckedLibrary library, bool may_replace,
                            std::size_t max_libraries = kMostLibraries);
  bool drop_library(ByteView name);
  void drop_libraries();

  // Lookups from cluster version 6 on: in this partition, then in the catalog, then in the other
  // partitions. They require is_current(). Copy a library's fields before yielding.
  bool is_current() const;
  SharedBytes resolve(ByteView id) const;
  // Whether it resolves in all partitions of this keyspace. `is_new`: this one is about to cache
  // it.
  bool resolves_everywhere(ByteView id, bool is_new) const;
  const Library* resolve_function(ByteView name) const;
  // The name of a function that resolves and differs at most in case; empty if there is none.
  Bytes resolve_function_name(ByteView name) const;
  // Whether the text, SHA-1 or function name that the command takes has the flag no-writes.
  bool is_declared_read_only(const cmd::CommandSpec& spec, ByteView target) const;
  std::map<ByteView, const Library*> resolve_libraries() const;
  // Whether this partition's library of that name was replaced or deleted through the catalog.
  bool is_retired(const Bytes& name) const;

  const CatalogState& catalog_state() const { return catalog_; }
  CatalogState& next_revision();
  void fence(std::int64_t revision, std::int64_t flushed_at);

  // Log time in microseconds. It rises with each script that asks: some use it as a name.
  std::int64_t next_moment(std::int64_t earliest_us);
  std::int64_t moment() const { return moment_; }

  static bool has(ByteView row_key);
  bool load(ByteView row_key, ByteView value);
  // Keeps only what digest() covers, and runs no Lua. Nothing else may be called afterwards.
  bool load_for_digest(ByteView row_key, ByteView value);
  // Calls gone(row key) and changed(row key, value). `with_metadata`: libraries are stored in the
  // format of version 6, which loads without Lua.
  template <class Gone, class Changed>
  void take_dirty(bool with_metadata, Gone gone, Changed changed);
  void all_dirty();
  std::uint64_t digest() const;  // scrub.cc

  PartitionId partition;
  MakeTranslate translate;
  const Subscribers* subscribers;
  std::size_t max_value_bytes;       // of their commands
  std::size_t command_memory_bytes;  // this node's, for reads that carry no limit
  // Of a script on trial: the cold rows that ended it.
  std::vector<ColdRow>* missing = nullptr;
  std::uint64_t steps = 0;  // that all took

 private:
  friend class Scrubber;
  static constexpr const char* kText = "s";
  static constexpr const char* kLibrary = "f";
  static constexpr const char* kMoment = "t";
  static constexpr const char* kCatalog = "tc";
  static constexpr Version kPinned{UINT64_MAX};
  struct Text {
    Version version;  // of the command that cached it or last marked its use, or kPinned
    SharedBytes text;
    bool dirty = true;
  };

  // Visits the partitions in the order of lookup, until `visit` returns true.
  template <class Visit>
  void search(Visit visit) const;
  SharedBytes find_in(const Scripts& other, ByteView id) const;
  void erase_library(ByteView name);
  void add_text(const Bytes& id, Text text);
  void erase_text(ByteView id);

  const ScriptDirectory* directory_;
  CatalogState catalog_;
  bool catalog_dirty_ = false;
  std::map<Bytes, Text, std::less<>> texts_;
  std::size_t cached_texts_ = 0;  // that are not pinned
  std::size_t cached_bytes_ = 0;
  std::size_t pinned_bytes_ = 0;
  std::size_t library_bytes_ = 0;
  Version last_kept_;
  Version newest_cached_;
  std::map<Bytes, Library, std::less<>> libraries_;
  // Keeps names together that differ only in case, with capitals first.
  struct FunctionOrder {
    using is_transparent = void;
    bool operator()(ByteView a, ByteView b) const;
  };
  std::map<Bytes, SharedBytes, FunctionOrder> library_of_function_;
  std::vector<Bytes> gone_;  // row keys that the disk may have
  std::int64_t moment_ = 0;
  bool moment_dirty_ = false;
};

template <class Gone, class Changed>
void Scripts::take_dirty(bool with_metadata, Gone gone, Changed changed) {
  for (const auto& key : std::exchange(gone_, {})) {
    gone(key);
  }
  for (auto& [id, text] : texts_) {
    if (std::exchange(text.dirty, false)) {
      Bytes value;
      put_fixed(value, text.version.packed);
      changed(kText + id, value + *text.text);
    }
  }
  for (auto& [name, library] : libraries_) {
    if (std::exchange(library.dirty, false) || library.stored_with_metadata != with_metadata) {
      library.stored_with_metadata = with_metadata;
      changed(kLibrary + name,
              with_metadata ? CheckedLibrary{library.id, *library.text, library.content}.encode()
                            : *library.text);
    }
  }
  if (std::exchange(catalog_dirty_, false)) {
    changed(Bytes(kCatalog), catalog_.encode());
  }
  if (std::exchange(moment_dirty_, false)) {
    Bytes value;
    put_fixed(value, moment_);
    changed(Bytes(kMoment), value);
  }
}

// Writes the field `engines` of FUNCTION STATS.
void reply_engines(std::size_t libraries, std::size_t functions, ReplyWriter& reply);

}  // namespace kvorum::kv
