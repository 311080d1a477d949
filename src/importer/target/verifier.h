// Compares a snapshot with the target, by reading each key back in batches.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <vector>

#include "importer/source/dataset.h"
#include "importer/target/batch.h"
#include "importer/target/existing_keys.h"

namespace kvorum::app::importer {

class Verifier {
 public:
  static constexpr std::uint64_t kMaxListed = 100;

  // Gets each key that differs or has expired, possibly several times. Nothing is listed then.
  using OnDifference = std::function<void(std::uint64_t database, ByteView key)>;

  // Without `exact_deadlines`, it compares only whether a key has a TTL.
  Verifier(Target& target, const TargetInfo& info, Console& console, bool exact_deadlines,
           OnDifference on_difference = nullptr)
      : target_(target),
        info_(info),
        console_(console),
        exact_deadlines_(exact_deadlines),
        on_difference_(std::move(on_difference)) {}

  // The databases of the scope may have no other keys.
  Result<void> verify(const Dataset& dataset, const Scope& scope,
                      const ExistingKeys& skipped = ExistingKeys());
  std::uint64_t keys() const { return current_; }
  std::uint64_t differences() const { return differences_; }

 private:
  using Matches = std::function<bool(const wire::Reply&)>;

  Result<void> count_keys(const Scope& scope);
  // Change feeds are not imported, and survive --replace.
  Result<void> discount_feeds();
  void check_libraries(const std::vector<Bytes>& codes);
  Result<void> check_key(const rdb::Key& key);
  void check_deadline(const rdb::Key& key);
  Result<void> check_string(const rdb::Key& key);
  void check_long_string(const rdb::Key& key, ByteView value);
  Result<void> check_collection(const rdb::Key& key);
  Result<void> check_hash_with_ttls(const rdb::Key& key);
  Result<void> check_stream(const rdb::Key& key);
  void check_groups(const rdb::Key& key);
  // `problem` is a literal.
  void expect(const rdb::Key& key, Arguments request, const char* problem, Matches matches);
  void report(const std::string& difference);

  Target& target_;
  const TargetInfo& info_;
  Console& console_;
  bool exact_deadlines_;
  OnDifference on_difference_;
  rdb::ReadOptions options_;
  std::int64_t counted_at_ms_ = 0;
  std::map<std::uint64_t, std::int64_t> surplus_;  // by database: keys that the snapshot lacks
  std::uint64_t differences_ = 0;
  // Keys are numbered from 1, so that each is reported once.
  std::uint64_t current_ = 0;
  std::uint64_t last_reported_ = 0;
};

}  // namespace kvorum::app::importer
