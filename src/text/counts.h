// Counts in messages.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace kvorum {

enum class Digits : std::uint8_t { kPlain, kWithCommas };

// "1,234,567"
std::string with_commas(std::uint64_t number);
// "1 key", "2 keys". The noun must form its plural with an s.
std::string counted(std::uint64_t count, std::string_view noun, Digits digits = Digits::kPlain);

}  // namespace kvorum
