#include "importer/target/repair.h"

#include <algorithm>
#include <unordered_set>
#include <vector>

#include "importer/target/loader.h"
#include "importer/target/verifier.h"

namespace kvorum::app::importer {

Result<std::uint64_t> repair(const Dataset& dataset, Target& target, const TargetInfo& info,
                             Console& console) {
  std::vector<std::uint64_t> known;
  std::unordered_set<std::uint64_t> differing;
  std::uint64_t surplus = 0;
  const auto note_key = [&](const rdb::Key& key) {
    known.push_back(key_hash(key.database, key.name));
    if (has_idempotency(key)) {  // the verifier cannot read this state from the target
      differing.insert(known.back());
    }
    return Result<void>();
  };
  const auto note_difference = [&differing](std::uint64_t database, ByteView key) {
    differing.insert(key_hash(database, key));
  };
  const auto is_wrong = [&](std::uint64_t database, ByteView key) {
    const auto hash = key_hash(database, key);
    const bool is_surplus = !std::ranges::binary_search(known, hash);
    surplus += is_surplus ? 1 : 0;
    return is_surplus || differing.contains(hash);
  };
  const auto is_missing = [&differing](const rdb::Key& key) {
    return differing.contains(key_hash(key.database, key.name));
  };
  Verifier verifier(target, info, console, true, note_difference);
  Loader loader(target, info, console, nullptr);
  return dataset.read(dataset.read_options(console, "Listing keys"), {.on_key = note_key})
      .and_then([&] {
        std::ranges::sort(known);
        return verifier.verify(dataset, {});
      })
      .and_then([&] { return delete_keys(target, info.claimed, is_wrong); })
      .and_then(
          [&] { return make_empty(target, {.functions = info.mapping.includes_functions()}); })
      .and_then([&] { return loader.load(dataset, is_missing); })
      .transform([&] { return surplus + loader.counts().keys; });
}

}  // namespace kvorum::app::importer
