// Other spellings of the names of consistency levels and models.
#pragma once

#include <string>

#include "base/bytes.h"

namespace kvorum {

// "Linearisability" becomes "linearizable", "eventual consistency" becomes "eventual", and
// "read_your_writes" becomes "read-your-writes". The result need not be a valid name.
std::string standard_spelling(ByteView name);

}  // namespace kvorum
