// The name, range and description of each simulator option. This is a header because the help of
// `kvorum sim` lists them, also in the partial program, which does not link the simulator.
#pragma once

#include <cstdint>
#include <span>

#include "model/command.h"
#include "sim/engine/options.h"

namespace kvorum::sim {

// What --set and --shrink know about one number of Options.
struct OptionInfo {
  const char* name;
  std::int64_t Options::* field;
  std::int64_t min;
  std::int64_t max;
  const char* description;
};

namespace option_detail {

inline constexpr std::int64_t kMillion = 1'000'000;
inline constexpr std::int64_t kHour = 3'600'000;  // in ms

inline constexpr OptionInfo kTable[] = {
#define KVORUM_SIM_OPTION(name, value, ...) {#name, &Options::name, __VA_ARGS__},
#include "sim/registry.def"
};

}  // namespace option_detail

inline std::span<const OptionInfo> option_table() { return option_detail::kTable; }

}  // namespace kvorum::sim
