#include "importer/target/existing_keys.h"

#include <algorithm>
#include <utility>

namespace kvorum::app::importer {
namespace {

Result<void> check_live_destinations(const Scope& scope, const TargetInfo& info) {
  for (const auto number : scope.databases) {
    if (info.merging.contains(number)) {
      return fail(ErrorCode::kConfig,
                  "--missing-only and --overwrite need an ordered destination, and the keyspace {} "
                  "is leaderless",
                  info.keyspaces.at(number));
    }
    if (info.importing.contains(number)) {
      return fail(ErrorCode::kConfig,
                  "another import has closed database {}; wait until it ends, or if it was killed, "
                  "run kvorum import --finish",
                  number);
    }
  }
  return {};
}

}  // namespace

Result<ExistingKeys> ExistingKeys::find(const Dataset& dataset, Target& target,
                                        const TargetInfo& info, Console& console) {
  ExistingKeys keys;
  const auto ask = [&](const rdb::Key& key) {
    if (info.databases.contains(key.database)) {
      const ByteView request[] = {"EXISTS", key.name};
      target.select(key.database);
      target.begin_key(key.name);
      target.read(request,
                  [&keys, hash = key_hash(key.database, key.name)](const wire::Reply& reply) {
                    if (!reply.is_error() && reply.integer != 0) {
                      keys.found_.push_back(hash);
                    }
                  });
    }
    return target.status();
  };
  const auto read = check_live_destinations(dataset.summary().scope, info).and_then([&] {
    return dataset.read(dataset.read_options(console, "Looking up keys"), {.on_key = ask});
  });
  const auto drained = target.drain();  // also after an error, because replies refer to `keys`
  return (read ? drained : read).transform([&keys] {
    std::ranges::sort(keys.found_);
    return std::move(keys);
  });
}

bool ExistingKeys::contains(const rdb::Key& key) const {
  const auto hash = key_hash(key.database, key.name);
  return std::ranges::binary_search(found_, hash) || added_.contains(hash);
}

}  // namespace kvorum::app::importer
