// Makes the target equal to a dataset, by rewriting only the keys that differ.
#pragma once

#include "importer/source/dataset.h"

namespace kvorum::app::importer {

// Covers all numbered databases and the functions. Returns the number of keys that it has written
// or deleted. What cannot be imported is listed.
Result<std::uint64_t> repair(const Dataset& dataset, Target& target, const TargetInfo& info,
                             Console& console);

}  // namespace kvorum::app::importer
