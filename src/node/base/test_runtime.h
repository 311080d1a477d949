// For tests: the Runtime of node 1 of 3, with a clock that the test advances.
#pragma once

#include <gtest/gtest.h>

#include <optional>

#include "node/base/runtime.h"

namespace kvorum::node {

struct RuntimeFixture : testing::Test {
  static Options first_of_three() {
    Options first;
    first.cluster = ClusterId(7);
    first.self = NodeId(1);
    first.incarnation = Incarnation(1);
    first.members = {NodeId(1), NodeId(2), NodeId(3)};
    return first;
  }
  template <class Value>
  static std::optional<ErrorCode> error_of(const Result<Value>& result) {
    return result ? std::nullopt : std::optional(result.error().code);
  }

  Now now() const { return runtime.now(); }
  void elapse(Duration time) { runtime.set_now({now().mono + time, now().wall + time / 1ms}); }

  Options options = first_of_three();
  Runtime runtime{options, {Instant(1s), WallMs(1'000'000)}};
  Output out;
};

}  // namespace kvorum::node
