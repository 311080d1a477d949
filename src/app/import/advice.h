// What to do after an import has failed.
#pragma once

#include <string>

#include "base/error.h"
#include "importer/job_options.h"

namespace kvorum::app::importer {

inline constexpr ByteView kStartOver = "Run the import again with --replace.";

// `unfinished_key` names a temporary key that may remain in a live database.
std::string advice_after(const Error& error, const JobOptions& options,
                         ByteView unfinished_key = {});

}  // namespace kvorum::app::importer
