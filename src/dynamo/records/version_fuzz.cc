// Any bytes as a row and as a client's context: refused, or what they hold is what its own encoding
// holds, merging it with itself changes nothing, and a rule leaves at least one sibling.
// A mergeable record or a patch that is accepted leaves a record that can be stored and loaded.
#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/check.h"
#include "dynamo/merge/patch.h"
#include "dynamo/records/version.h"

namespace kvorum::dynamo {
namespace {

void check_loadable(const MergeRecord& record) {
  Row row;
  record.to_row(row);
  MergeRecord loaded;
  CHECK(loaded.load(row));
  record.each([](ByteView, const ElementValue&) {});
}

void try_record(const Row& row) {
  MergeRecord record;
  if (!record.load(row)) {
    return;
  }
  MergeRecord merged;
  std::vector<Loser> losers;
  merged.merge(record, {}, losers);
  CHECK(!merged.merge(record, {}, losers).changed);
  check_loadable(merged);
}

void try_patch(ByteView bytes) {
  Patch patch;
  if (!decode(bytes, patch)) {
    return;
  }
  MergeRecord record;
  std::vector<Loser> losers;
  for (const Patch::Step& step : patch.steps) {
    if (Delta delta; decode(step.delta, delta)) {
      record.apply(delta, delta.base, losers);
      check_loadable(record);
    }
  }
}

void try_row(ByteView bytes) {
  Row row;
  Reader reader(bytes);
  if (!decode(reader, row)) {
    return;
  }
  try_record(row);
  Bytes again;
  encode(row, again);
  Row back;
  Reader second(again);
  CHECK(decode(second, back) && second.done());
  CHECK(back == row);
  CHECK(fingerprint("key", back) == fingerprint("key", row));
  CHECK(!merge(back, row) && back == row);
  for (const auto conflict : {Conflict::kLww, Conflict::kLexical}) {
    std::vector<Sibling> losers;
    settle(back, conflict, losers);
    CHECK_EQ(back.siblings.size(), row.siblings.empty() ? 0u : 1u);
    CHECK_EQ(back.siblings.size() + losers.size(), row.siblings.size());
    back = row;
  }
}

void try_context(ByteView text) {
  if (const auto context = parse_context(text)) {
    CHECK(to_text(*context) == text);
  }
}

}  // namespace
}  // namespace kvorum::dynamo

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const kvorum::ByteView bytes(reinterpret_cast<const char*>(data), size);
  kvorum::dynamo::try_row(bytes);
  kvorum::dynamo::try_patch(bytes);
  kvorum::dynamo::try_context(bytes);
  return 0;
}
