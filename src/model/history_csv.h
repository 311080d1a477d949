// The rows of a CSV history, such as output_log1.txt (docs/reference/histories.md).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "model/history.h"

namespace kvorum {

// The operation of a row that stands for a write which the format cannot express. Its key is the
// command's name.
inline constexpr std::string_view kUnrecordedWrite = "unrecorded";

// "session,client,op,key,ms,req|resp,value", without a newline. A cas has an eighth cell with the
// value that it expected. Both values are empty in the response if its comparison failed.
std::string csv_row(std::string_view session, const HistoryRecord& record, std::int64_t unix_ms,
                    bool is_response);

}  // namespace kvorum
