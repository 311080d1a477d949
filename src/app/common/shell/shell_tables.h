// The replies to `search` and `dump` as tables for a terminal.
#pragma once

#include <string>

#include "wire/reply_parser.h"

namespace kvorum::app {

// One line per node and sibling, below a header. The vector clocks follow, if the reply has any. No
// line break at the end.
std::string format_search_table(const wire::Reply& reply);
// One line per key and sibling, below a header. No line break at the end.
std::string format_dump_table(const wire::Reply& reply);

}  // namespace kvorum::app
