// Delays logins after repeated failures, separately for each user and address.
#pragma once

#include <map>
#include <string>

#include "base/bytes.h"
#include "base/time.h"
#include "model/login_delay.h"

namespace kvorum::node {

class Guesses {
 public:
  static constexpr Duration kLongest = kMaxLoginDelay;

  // How long the next login as this user from there has to wait.
  Duration wait(ByteView user, ByteView address, Instant now) const;
  void failed(ByteView user, ByteView address, Instant now);
  void forget(ByteView user);

 private:
  static constexpr std::size_t kMostKept = 10'000;
  static constexpr Duration kForgotten = 60s;  // after the last one
  static constexpr int kFree = 3;              // people mistype
  static constexpr Duration kFirstWait = 100ms;

  struct Count {
    int failures = 0;
    Instant last;
  };
  static std::string key_of(ByteView user, ByteView address);

  std::map<std::string, Count> counts_;
};

}  // namespace kvorum::node
