// The fmt library, with its formatting engine compiled once.
#pragma once

#include <fmt/format.h>

// In version 9, every translation unit that calls format_to() would compile the engine again, which
// takes about five seconds. Later versions have it in the library.
#if FMT_VERSION / 10000 == 9
extern template void fmt::detail::vformat_to<char>(fmt::detail::buffer<char>&, fmt::string_view,
                                                   fmt::format_args, fmt::detail::locale_ref);
#endif
