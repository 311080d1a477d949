// What the scripts of a partition share: the texts that EVALSHA may name, the libraries of FCALL,
// and their time. Part of the replicated state, on disk and in snapshots beside the rows.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "base/bytes.h"
#include "kv/machine.h"
#include "model/entry.h"
#include "script/script.h"

namespace kvorum::kv {

class Scripts {
 public:
  // Of the texts together; above, the oldest go, and who still wants one gives it again.
  static constexpr std::size_t kMostBytes = std::size_t{8} << 20;
  static constexpr std::size_t kMostTexts = 1024;
  static constexpr std::size_t kLongest = std::size_t{1} << 20;
  static constexpr std::size_t kMostLibraries = 256;

  Scripts(PartitionId p, const Options& options)
      : partition(p),
        translate(options.translate),
        subscribers(options.subscribers),
        max_value_bytes(options.max_value_bytes) {}

  // By its SHA-1, in any case; null: not known.
  SharedBytes find(ByteView id) const;
  void keep(const Bytes& id, ByteView text, Version version);
  void forget_texts();

  struct Library {
    Bytes id;  // SHA-1 of the text
    SharedBytes text;
    script::Library content;
    bool dirty = true;
  };
  const std::map<Bytes, Library, std::less<>>& libraries() const { return libraries_; }
  // Null: no library has it.
  const Library* find_function(ByteView name) const;
  // What EVALSHA and FCALL run from cluster version 6 on. Copy a library's fields before yielding.
  SharedBytes resolve(ByteView id) const { return find(id); }
  const Library* resolve_function(ByteView name) const { return find_function(name); }
  // Answers its name.
  Result<Bytes> add_library(ByteView text, bool may_replace);
  bool drop_library(ByteView name);
  void drop_libraries();

  // Log time in microseconds. It rises with each script that asks: some use it as a name.
  std::int64_t next_moment(WallMs log_time);
  std::int64_t moment() const { return moment_; }

  static bool has(ByteView row_key);
  bool load(ByteView row_key, ByteView value);
  // Calls gone(row key) and changed(row key, value).
  template <class Gone, class Changed>
  void take_dirty(Gone gone, Changed changed);
  void all_dirty();
  std::uint64_t digest() const;  // scrub.cc

  PartitionId partition;
  MakeTranslate translate;
  const Subscribers* subscribers;
  std::size_t max_value_bytes;  // of their commands
  // Of a script on trial: the cold rows that ended it.
  std::vector<ColdRow>* missing = nullptr;
  std::uint64_t steps = 0;  // that all took

 private:
  friend class Scrubber;
  static constexpr const char* kText = "s";
  static constexpr const char* kLibrary = "f";
  static constexpr const char* kMoment = "t";
  struct Text {
    Version version;
    SharedBytes text;
    bool dirty = true;
  };

  std::map<Bytes, Text, std::less<>> texts_;
  std::size_t bytes_ = 0;
  std::map<Bytes, Library, std::less<>> libraries_;
  std::vector<Bytes> gone_;  // row keys that the disk may have
  std::int64_t moment_ = 0;
  bool moment_dirty_ = false;
};

template <class Gone, class Changed>
void Scripts::take_dirty(Gone gone, Changed changed) {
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
    if (std::exchange(library.dirty, false)) {
      changed(kLibrary + name, *library.text);
    }
  }
  if (std::exchange(moment_dirty_, false)) {
    Bytes value;
    put_fixed(value, moment_);
    changed(Bytes(kMoment), value);
  }
}

}  // namespace kvorum::kv
