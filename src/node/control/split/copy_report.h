// How far one replica is with its part of a running split.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/bytes.h"
#include "base/ids.h"

namespace kvorum::node {

enum class CopyState : std::uint8_t { kCopying, kVerifying, kReady, kStored, kFailed };

struct CopyReport {
  static constexpr std::size_t kMaxFailureBytes = 256;

  PartitionId parent;
  PartitionId first_child;  // Split::first_child: a report counts only for its own attempt
  CopyState state = CopyState::kCopying;
  Bytes failure = {};  // for kFailed: the cause, such as "the disk is almost full"

  static void each_field(auto& self, auto& field) {
    field(self.parent, self.first_child, self.state, self.failure);
    field.require(self.state <= CopyState::kFailed && self.failure.size() <= kMaxFailureBytes);
  }
  friend bool operator==(const CopyReport&, const CopyReport&) = default;
};

}  // namespace kvorum::node
