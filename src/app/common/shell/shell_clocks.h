// The vector clocks in a reply of KV.SEARCH key VECTORS.
#pragma once

#include <string>

#include "dynamo/records/version.h"
#include "wire/reply_parser.h"

namespace kvorum::app {

// `versions` is the fifth element of a leaderless record.
dynamo::Context parse_vector_clock(const wire::Reply& versions);

// A line for each replica that has answered: its vector clock, and how that compares with the
// others. Empty if no replica has one. No line break at the end.
std::string format_clock_table(const wire::Reply& search);

// A leaderless version as the log shows it, "n2:7". Other text stays as it is.
std::string short_version(ByteView version);

}  // namespace kvorum::app
