#include "text/units.h"

#include <fmt/format.h>

#include <string>

namespace kvorum::app {

std::string size_text(std::uint64_t bytes) {
  const auto kilobytes = static_cast<double>(bytes) / 1024;
  if (kilobytes >= 1024 * 1024) {
    return fmt::format("{:.1f} GB", kilobytes / (1024 * 1024));
  }
  return kilobytes < 1024 ? fmt::format("{:.1f} KB", kilobytes)
                          : fmt::format("{:.1f} MB", kilobytes / 1024);
}

}  // namespace kvorum::app
