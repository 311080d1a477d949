// Reads the properties with which an export names the data that it lacks (writer.h). A file with
// any of them is incomplete, for `kvorum export` and for `redis-cli --rdb` alike.
#pragma once

#include <string>

#include "base/bytes.h"

namespace kvorum::rdb {

// Describes the missing data. Empty for all other properties.
std::string omission_of(ByteView name, ByteView value);

// The first omission among the properties with which `records` begin. Empty if there is none.
std::string leading_omission(ByteView records);

}  // namespace kvorum::rdb
