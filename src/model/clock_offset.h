// How far the system time of a majority is ahead of a partition's log time. Stored times are log
// times, so a step of the system clocks moves no TTL. Clients send and see system times.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "base/codec.h"
#include "base/time.h"
#include "model/entry.h"

namespace kvorum {

struct ClockOffset {
  static constexpr ByteView kPayloadPrefix = "clock-offset";
  static constexpr std::int64_t kSlowUsPerMs = 50;

  std::int64_t ms = 0;
  std::int64_t slow_base_us = 0;  // of rising_us(); 0: the clocks have never stepped back

  // Both stop at the limits of the type.
  WallMs to_system(WallMs log_time) const {
    std::int64_t sum = 0;
    return WallMs(!__builtin_add_overflow(log_time.value(), ms, &sum) ? sum
                  : ms > 0                                            ? INT64_MAX
                                                                      : INT64_MIN);
  }
  WallMs to_log(WallMs system_time) const {
    std::int64_t rest = 0;
    return WallMs(!__builtin_sub_overflow(system_time.value(), ms, &rest) ? rest
                  : ms < 0                                                ? INT64_MAX
                                                                          : INT64_MIN);
  }

  // The system time in microseconds, except that it advances slowly instead of following a step
  // back. It depends on no earlier call, so all nodes agree on it.
  std::int64_t rising_us(WallMs log_time) const {
    const auto system_us = 1000 * to_system(log_time).value();
    return slow_base_us == 0 ? system_us
                             : std::max(system_us, slow_base_us + kSlowUsPerMs * log_time.value());
  }
  void step_to(std::int64_t next_ms, WallMs log_time) {
    if (next_ms < ms) {
      slow_base_us = rising_us(log_time) - kSlowUsPerMs * log_time.value();
    }
    ms = next_ms;
  }

  // For the times of stream consumers, where 0 and -1 mean "never".
  std::int64_t to_system_if_set(std::int64_t log_ms) const {
    return log_ms > 0 ? to_system(WallMs(log_ms)).value() : log_ms;
  }
  std::int64_t to_log_if_set(std::int64_t system_ms) const {
    return system_ms > 0 ? to_log(WallMs(system_ms)).value() : system_ms;
  }

  // The payload of the kEmpty entry that sets it, from cluster version 21 on.
  Bytes encode() const {
    Bytes payload(kPayloadPrefix);
    put_fixed(payload, ms);
    return payload;
  }
  static std::optional<ClockOffset> of(const Entry& entry) {
    if (entry.type != EntryType::kEmpty || !entry.payload->starts_with(kPayloadPrefix)) {
      return std::nullopt;
    }
    Reader reader(ByteView(*entry.payload).substr(kPayloadPrefix.size()));
    const ClockOffset offset{reader.fixed<std::int64_t>()};
    return reader.done() ? std::optional(offset) : std::nullopt;
  }
};

}  // namespace kvorum
