// The value of HTTP's Date field (RFC 9110, 5.6.7), formatted at most once a second.
#pragma once

#include <fmt/chrono.h>

#include <chrono>

#include "base/bytes.h"

namespace kvorum::app {

class DateField {
 public:
  ByteView now() {
    const auto second = std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
    if (second != second_) {
      second_ = second;
      text_ = fmt::format("{:%a, %d %b %Y %H:%M:%S} GMT", fmt::gmtime(second_));
    }
    return text_;
  }

 private:
  std::chrono::sys_seconds second_;
  Bytes text_;
};

}  // namespace kvorum::app
