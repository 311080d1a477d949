#include "kv/machine/hand_over.h"

#include <utility>
#include <variant>

#include "base/check.h"
#include "base/work_containers.h"
#include "kv/machine/state.h"

namespace kvorum::kv {
namespace {

void load_checkpoint(const store::Batch& batch, Machine& child) {
  const auto load = [&child](ByteView key, ByteView value) {
    const bool is_loaded = child.load_row(key, value);
    CHECK(is_loaded, "a machine cannot load its own record");
    work::charge(work::kKeyChangeNs + 4 * static_cast<std::int64_t>(value.size()));
  };
  for (const auto& operation : batch.operations) {
    if (const auto* const rows = std::get_if<store::ChangeRows>(&operation)) {
      rows->changes.each(load, [](ByteView) {});
    } else {
      const auto record = Machine::decode(std::get<store::PutPartition>(operation).value);
      const bool is_loaded = record && child.load_record(*record);
      CHECK(is_loaded, "a machine cannot load its own state record");
    }
  }
}

}  // namespace

bool can_hand_over(const Machine& parent) {
  const auto& state = *parent.state_;
  return state.table.is_clean() && !state.dropped && !state.rewriter && parent.feed() == nullptr &&
         state.stored_feed == nullptr;
}

std::vector<std::unique_ptr<Machine>> hand_over(Machine& parent, const Division& division,
                                                std::span<const std::uint64_t> key_digests,
                                                const Options& options) {
  CHECK(can_hand_over(parent) && key_digests.size() == division.children.size());
  // The children load everything but the keys from a checkpoint that has no keys.
  auto& state = *parent.state_;
  state.nodes.all_dirty();
  state.once_clients.all_dirty();
  state.scripts.all_dirty();
  state.table.deletions().all_dirty();
  store::Batch shared_state;
  parent.take_dirty({}, shared_state, true);

  std::vector<std::unique_ptr<Machine>> children;
  std::vector<Table::Part> parts;
  for (const auto id : division.children) {
    auto& child = *children.emplace_back(std::make_unique<Machine>(id, options));
    load_checkpoint(shared_state, child);
    parts.push_back({&child.state_->table, key_digests[parts.size()]});
  }
  state.table.divide(parts, [&division](Slot slot) {
    const auto position = division.child_with(slot);
    CHECK(position.has_value(), "the copy has accepted a key of another partition");
    return *position;
  });
  children.front()->state_->changes = std::exchange(state.changes, 0);
  parent.drop_keys();
  return children;
}

}  // namespace kvorum::kv
