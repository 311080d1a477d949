// Turns the state machine of a parent into those of its children without reading the store
// (docs/internals/splits.md).
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "kv/machine/divide.h"
#include "kv/machine/machine.h"

namespace kvorum::kv {

// Whether the last checkpoint is complete, no key has been written since, and the machine has no
// rewrite and no feed. An evaluation or a trial counts as a write, although it is undone.
bool can_hand_over(const Machine& parent);

// Moves the state of `parent` to one new machine for each of division.children. It requires
// can_hand_over(), and that the last checkpoint is written. `key_digests` has each child's
// Machine::digest() as of that checkpoint, so no value is read. The first child continues the
// statistics changes() and expired().
//
// It reports its work (base/work.h), and nothing else may use `parent` until it returns. `parent`
// is then as after Machine::drop_keys(), and must write no further checkpoint.
std::vector<std::unique_ptr<Machine>> hand_over(Machine& parent, const Division& division,
                                                std::span<const std::uint64_t> key_digests,
                                                const Options& options);

}  // namespace kvorum::kv
