// The JSON that audit files and reports share. Private to positions/.
#pragma once

#include <string>

#include "check/positions/history.h"
#include "text/json_writer.h"

namespace kvorum::check::positions {

// Release 0.7.0 reads only the first version, in which every request has a position.
inline constexpr std::uint32_t kFirstFileVersion = 1;
inline constexpr std::uint32_t kFileVersion = 2;

inline constexpr BySampleClass<const char*> kSampleClassNames{{"strong", "lease", "weak"}};

// "12", or "12:3" with a tiebreak. A string, because timestamps do not fit into a double.
std::string position_text(const Request& request);

// These add members to the object that is open.
void write_members(const Coverage& coverage, JsonWriter& json);
void write_members(const Group& group, JsonWriter& json);
void write_members(const Partition& partition, JsonWriter& json);
void write_members(const History& history, const Request& request, JsonWriter& json);

}  // namespace kvorum::check::positions
