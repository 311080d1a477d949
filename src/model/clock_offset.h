// How far the system time of a majority is ahead of a partition's log time. Stored times are log
// times, so a step of the system clocks moves no TTL. Clients send and see system times.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "base/codec.h"
#include "base/time.h"
#include "model/entry.h"

namespace kvorum {

// The payload of a kEmpty entry that sets the offset, from cluster version 21 on.
struct ClockStep {
  static constexpr ByteView kPayloadPrefix = "clock-offset";
  // From this cluster version on, a step keeps the previous offset, and slows TIME by only a tenth.
  static constexpr std::uint32_t kHistoryVersion = 22;

  std::int64_t offset_ms = 0;
  std::uint32_t version = kHistoryVersion;  // that it needs; 0: version 21

  Bytes encode() const {
    Bytes payload(kPayloadPrefix);
    put_fixed(payload, offset_ms);
    if (version != 0) {
      put_fixed(payload, version);
    }
    return payload;
  }
  static std::optional<ClockStep> of(const Entry& entry) {
    if (entry.type != EntryType::kEmpty || !entry.payload->starts_with(kPayloadPrefix)) {
      return std::nullopt;
    }
    Reader reader(ByteView(*entry.payload).substr(kPayloadPrefix.size()));
    ClockStep step{reader.fixed<std::int64_t>(), 0};
    if (!reader.rest().empty()) {
      step.version = reader.fixed<std::uint32_t>();
    }
    return reader.done() ? std::optional(step) : std::nullopt;
  }
};

// Of two estimates of log time, the one that is nearer to `stamp`, a time that the log has reached.
// If either one is right, the result is not ahead of it.
inline WallMs nearer_to(WallMs stamp, WallMs a, WallMs b) {
  const auto distance = [stamp](WallMs time) {
    return static_cast<std::uint64_t>(std::max(time, stamp).value()) -
           static_cast<std::uint64_t>(std::min(time, stamp).value());
  };
  return distance(a) <= distance(b) ? a : b;
}

struct ClockOffset {
  static constexpr std::int64_t kSlowUsPerMs = 900;
  static constexpr std::int64_t kVersion21SlowUsPerMs = 50;

  std::int64_t ms = 0;
  std::int64_t slow_base_us = 0;  // of rising_us(); 0: the clocks have never stepped back
  std::int64_t slow_us_per_ms = kVersion21SlowUsPerMs;  // the rate that belongs to that base
  std::array<std::int64_t, 3> earlier_ms = {};          // the previous offsets, newest first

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

  // Estimates log time after an outage, during which the clocks may have returned to an earlier
  // offset, or to 0. The log had reached `stamp`. An earlier offset only ever lowers the estimate:
  // a higher one could expire keys whose deadlines no clock has reached.
  WallMs estimate_log_time(WallMs system_time, WallMs stamp) const {
    const auto current = to_log(system_time);
    auto nearest = nearer_to(stamp, current, system_time);
    for (const auto earlier : earlier_ms) {
      nearest = nearer_to(stamp, nearest, ClockOffset{earlier}.to_log(system_time));
    }
    return std::max(std::min(nearest, current), stamp);
  }

  // Whether estimate_log_time() can be too low although the clocks have not changed.
  bool has_lower_estimate() const { return ms < 0 || ms < std::ranges::max(earlier_ms); }

  // The system time in microseconds, except that it advances slowly instead of following a step
  // back. It depends on no earlier call, so all nodes agree on it.
  std::int64_t rising_us(WallMs log_time) const {
    const auto system_us = 1000 * to_system(log_time).value();
    return slow_base_us == 0
               ? system_us
               : std::max(system_us, slow_base_us + slow_us_per_ms * log_time.value());
  }
  // The lower limit of TIME in ordered keyspaces, which ignore a base from cluster version 21.
  std::int64_t ordered_script_us(WallMs log_time) const {
    return slow_us_per_ms == kSlowUsPerMs ? rising_us(log_time)
                                          : 1000 * to_system(log_time).value();
  }
  void apply(ClockStep step, WallMs log_time) {
    const bool keeps_history = step.version >= ClockStep::kHistoryVersion;
    if (step.offset_ms < ms) {
      const auto reached_us = rising_us(log_time);
      slow_us_per_ms = keeps_history ? kSlowUsPerMs : kVersion21SlowUsPerMs;
      slow_base_us = reached_us - slow_us_per_ms * log_time.value();
    }
    if (keeps_history) {
      earlier_ms = {ms, earlier_ms[0], earlier_ms[1]};
    }
    ms = step.offset_ms;
  }

  bool operator==(const ClockOffset&) const = default;

  // The end of a partition record. Fields that have their defaults are omitted from the end, so
  // cluster version 21 can read the result of its own steps.
  void append_to(Bytes& record) const {
    const bool has_history = *this != ClockOffset{ms, slow_base_us};
    put_fixed(record, ms);
    if (slow_base_us != 0 || has_history) {
      put_fixed(record, slow_base_us);
    }
    if (has_history) {
      put_fixed(record, slow_us_per_ms);
      for (const auto earlier : earlier_ms) {
        put_fixed(record, earlier);
      }
    }
  }
  static ClockOffset read(Reader& reader) {
    ClockOffset offset{reader.fixed<std::int64_t>()};
    if (!reader.rest().empty()) {
      offset.slow_base_us = reader.fixed<std::int64_t>();
    }
    if (!reader.rest().empty()) {
      offset.slow_us_per_ms = reader.fixed<std::int64_t>();
      for (auto& earlier : offset.earlier_ms) {
        earlier = reader.fixed<std::int64_t>();
      }
    }
    return offset;
  }

  // For the times of stream consumers, where 0 and -1 mean "never".
  std::int64_t to_system_if_set(std::int64_t log_ms) const {
    return log_ms > 0 ? to_system(WallMs(log_ms)).value() : log_ms;
  }
  std::int64_t to_log_if_set(std::int64_t system_ms) const {
    return system_ms > 0 ? to_log(WallMs(system_ms)).value() : system_ms;
  }
};

}  // namespace kvorum
