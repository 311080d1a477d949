// Numbers and sizes, formatted for messages.
#pragma once

#include <cstdint>
#include <string>

namespace kvorum::app {

// "1,234,567"
std::string with_commas(std::uint64_t number);
// "1.5 KB", "20.0 MB"
std::string size_text(std::uint64_t bytes);

}  // namespace kvorum::app
