// The sentences of a report. Private to positions/.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "check/positions/check.h"

namespace kvorum::check::positions {

// The verdict, with what it rests on.
std::string summary(const History& history, const Findings& findings);
// One for each kind of loss that occurred.
std::vector<std::string> describe_losses(const Losses& losses);
std::string likely_cause(const History& history, const Violation& violation);
// Empty for a reason that this release does not know.
std::string_view explain_unchecked(std::string_view reason);
// "all keys", or "1 in 4 keys", for each class of requests if they differ.
std::string describe_sample(const Coverage& coverage);
// When the request began, as in "2027-01-02 14:31:07.123 UTC". Empty if that is unknown.
std::string time_of_day(const Coverage& coverage, const Request& request);

}  // namespace kvorum::check::positions
