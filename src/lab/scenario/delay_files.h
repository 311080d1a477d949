// The formats of the files that read_delay_file() accepts.
#pragma once

#include <cstdint>
#include <string>

namespace kvorum::lab {

enum class DelayFileFormat : std::uint8_t {
  kServerList,  // "min max", and then "id ip port" for each server
  kMatrix,      // JSON with addresses and mean delays
  kMachines,    // "host:port" for each web server, and no delays
};

// A list of machines has HTTP ports. Each server's data port is this far below.
inline constexpr std::uint16_t kMachinePortOffset = 2000;

// Also of a malformed file, so that its error is about the format that was meant.
DelayFileFormat delay_file_format(const std::string& text);

}  // namespace kvorum::lab
