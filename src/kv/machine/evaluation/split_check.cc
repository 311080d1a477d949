#include "kv/machine/evaluation/split_check.h"

#include <utility>

#include "model/keys.h"
#include "model/slot_filter.h"

namespace kvorum::kv {

void SplitCheck::begin_script(SplitCounter* counter, PartitionId parent, const Command& script) {
  const auto* const layout = counter != nullptr ? counter->planned_layout(parent) : nullptr;
  counter_ = nullptr;
  if (layout == nullptr || is_counted_) {
    return;
  }
  parent_ = parent;
  script_ = &script;
  script_slot_.reset();
  each_key(script, [&](ByteView key) {
    script_slot_ = script_slot_.value_or(slot_of(key));
    is_counted_ = is_counted_ || leaves(*layout, slot_of(key));
  });
  if (!command_slot_) {
    const bool may_divide = layout->partition_scope && !layout->atomic_transactions;
    each_key(*command_, [&](ByteView key) {
      const auto home = command_slot_.value_or(slot_of(key));
      command_slot_ = home;
      is_counted_ = is_counted_ || (!may_divide && layout->partition_of(slot_of(key)) !=
                                                       layout->partition_of(home));
    });
  }
  counter_ = is_counted_ ? nullptr : counter;
}

bool SplitCheck::leaves(const Keyspace& layout, Slot slot) const {
  const auto home = script_slot_.value_or(command_slot_.value_or(slot));
  return layout.partition_of(slot) != layout.partition_of(home);
}

// The rules are those of ScriptHost::prepare().
void SplitCheck::check(const Command& call) {
  const auto* const layout = counter_->planned_layout(parent_);  // the script may have yielded
  if (layout == nullptr) {
    return;
  }
  bool is_refused = sorts_across(*layout, call);
  const auto use = [&](Slot slot) {
    command_slot_ = command_slot_.value_or(slot);
    is_refused = is_refused || leaves(*layout, slot);
  };
  if (call.op == Op::kScan || cmd::spec_of(call).has(cmd::kAllPartitions)) {
    const auto slot = slot_filter_of(call);
    is_refused = !slot;
    if (slot) {
      use(*slot);
    }
  }
  each_key(call, [&](ByteView key) { use(slot_of(key)); });
  if (is_refused) {
    is_counted_ = true;
    std::exchange(counter_, nullptr)->count(parent_, Crossing::kRefused, *script_);
  }
}

}  // namespace kvorum::kv
