// Replies that are maps, or lists of maps, as tables for a terminal.
#pragma once

#include <optional>
#include <span>
#include <string>

#include "wire/reply_parser.h"

namespace kvorum::app {

// One line per field of a map, or per map of a list. No line break at the end. Empty for other
// replies. RESP2 sends a map as a flat array, so only the command `args` tells the two apart.
std::optional<std::string> format_map_table(std::span<const ByteView> args,
                                            const wire::Reply& reply);

}  // namespace kvorum::app
