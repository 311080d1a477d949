// Counts the scripts that would get -CROSSSLOT after a planned split, because of keys that they do
// not declare. Routing counts the declared ones.
#pragma once

#include <optional>

#include "base/ids.h"
#include "model/command.h"
#include "model/keyspaces/split_counter.h"

namespace kvorum::kv {

class SplitCheck {
 public:
  // For a script, or a transaction that may contain some.
  void begin(const Command& command) {
    command_ = &command;
    command_slot_.reset();
    is_counted_ = false;
  }
  // Does nothing without a plan. The counter may be null.
  void begin_script(SplitCounter* counter, PartitionId parent, const Command& script);
  void on_call(const Command& call) {
    if (counter_ != nullptr) [[unlikely]] {
      check(call);
    }
  }

 private:
  void check(const Command& call);
  // Whether the slot would be in another partition than the script.
  bool leaves(const Keyspace& layout, Slot slot) const;

  const Command* command_ = nullptr;
  std::optional<Slot> command_slot_;  // of its first declared key, or else the first one it uses
  bool is_counted_ = false;           // here or by routing
  // Of the current script.
  SplitCounter* counter_ = nullptr;  // null: it is counted already, or there is no plan
  PartitionId parent_;
  const Command* script_ = nullptr;
  std::optional<Slot> script_slot_;  // of its first declared key
};

}  // namespace kvorum::kv
