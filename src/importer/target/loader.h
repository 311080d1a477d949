// Writes a snapshot to the target. Collections are sent in batches, with ordinary commands.
// In a live database, each key appears atomically.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "importer/replay/deadlines.h"
#include "importer/source/dataset.h"
#include "importer/target/batch.h"
#include "importer/target/existing_keys.h"
#include "rdb/stream_reader.h"

namespace kvorum::app::importer {

// Whether it is a stream with message IDs of XADD IDMP, or limits of XCFGSET.
bool has_idempotency(const rdb::Key& key);
// Whether the consumer only stands for the entries that XNACK has released.
bool holds_released_entries(const rdb::Consumer& consumer);

class Loader {
 public:
  struct Counts {
    std::uint64_t keys = 0;  // that the target has begun to acknowledge, and has not refused
    std::uint64_t expired = 0;
    std::uint64_t libraries = 0;
    std::uint64_t kept = 0;  // existing keys that were not overwritten
  };
  struct Live {
    ExistingKeys* existing = nullptr;  // null: the destination is empty, and has no other writers
    bool overwrites = false;
    std::uint64_t command_memory_bytes = 0;  // of the target
  };

  using Sink = std::function<void(const rdb::Key&, Arguments request, Target::OnReply)>;

  // `postponed` is null unless commands are replayed afterwards.
  Loader(Target& target, const TargetInfo& info, Console& console, PostponedDeadlines* postponed)
      : target_(target), info_(info), console_(console), postponed_(postponed) {}

  // Writes all libraries, and all keys or those that are wanted.
  Result<void> load(const Dataset& dataset,
                    const std::function<bool(const rdb::Key&)>& is_wanted = nullptr);
  // Writes one key, which may exist only in a live database. Its value must have been checked.
  Result<void> load_key(const rdb::Key& key, ByteView tag = {});
  // The sink gets the commands for keys instead of the target. Null restores the default.
  void redirect(Sink sink) { sink_ = std::move(sink); }
  // The same for a pass that writes nothing, and so lists no omissions.
  void measure(Sink sink) {
    redirect(std::move(sink));
    lists_omissions_ = false;
  }
  // Does not work with a sink or with postponed deadlines.
  void set_live(Live live) { live_ = live; }
  const Counts& counts() const { return counts_; }
  // After a failure in a live database: names the temporary key that may remain, if any.
  const std::string& unfinished_key() const { return unfinished_key_; }

 private:
  void load_library(ByteView code);
  void omit(const rdb::Key& key, const std::string& reason);
  void keep(std::uint64_t database, ByteView name);
  Result<void> write_live(const rdb::Key& key, ByteView deadline, ByteView tag);
  Result<void> write_listed_pieces(const rdb::Key& key, ByteView deadline, ByteView tag,
                                   ByteView reason);
  Result<void> write_temporary(const rdb::Key& key, ByteView deadline, ByteView tag,
                               std::string& refusal);
  void send_whole(const rdb::Key& key, ByteView option);
  Result<void> write_key(const rdb::Key& key, ByteView deadline, ByteView tag);
  void prepare_set(const rdb::Key& key, ByteView value, ByteView deadline, ByteView tag);
  Result<void> write_string(const rdb::Key& key, ByteView deadline, ByteView tag);
  void write_long_string(const rdb::Key& key, ByteView value, ByteView deadline, ByteView tag);
  Result<void> write_collection(const rdb::Key& key);
  void write_field_with_ttl(const rdb::Key& key, const rdb::Item& field);
  Result<void> write_stream(const rdb::Key& key);
  void release_pending(const rdb::Key& key, const rdb::Group& group);
  Result<void> write_entries(const rdb::Key& key, const rdb::Producers& producers);
  void send(const rdb::Key& key, Arguments request);
  void send(const rdb::Key& key, std::initializer_list<ByteView> request) {
    send(key, Arguments(request));
  }

  Target& target_;
  const TargetInfo& info_;
  Console& console_;
  PostponedDeadlines* postponed_;
  Sink sink_;
  Live live_;
  std::string unfinished_key_;
  bool lists_omissions_ = true;
  rdb::ReadOptions options_{.accepts_obsolete = true};
  Batch batch_;
  std::vector<ByteView> request_;
  Counts counts_;
  // Keys are numbered from 1, so that replies can tell them apart.
  std::uint64_t current_ = 0;
  std::uint64_t last_answered_ = 0;
  std::uint64_t last_refused_ = 0;
};

}  // namespace kvorum::app::importer
