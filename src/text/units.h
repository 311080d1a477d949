// Sizes, formatted for messages.
#pragma once

#include <cstdint>
#include <string>

namespace kvorum::app {

// "1.5 KB", "20.0 MB"
std::string size_text(std::uint64_t bytes);

}  // namespace kvorum::app
