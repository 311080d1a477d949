// When the node is told that a long message moves (node::Node::moving): not of short ones, nor of
// each piece.
#pragma once

#include "base/time.h"

namespace kvorum::net {

class Moving {
 public:
  void begin(Instant now) { since_ = told_ = now; }
  Instant since() const { return since_; }
  // Another piece went.
  bool due(Instant now) {
    const bool due = now - told_ >= kInterval;
    told_ = due ? now : told_;
    return due;
  }

 private:
  static constexpr Duration kInterval = 20ms;

  Instant since_;
  Instant told_;
};

}  // namespace kvorum::net
