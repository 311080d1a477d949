// The lines of INFO that have the form `name0:field=value,field=value`.
#pragma once

#include <map>
#include <vector>

#include "base/bytes.h"

namespace kvorum::front {

using InfoRecord = std::map<ByteView, ByteView>;  // views the text

// Those whose name is `kind` followed by a number, in the order of the text.
std::vector<InfoRecord> info_records(ByteView info, ByteView kind);

}  // namespace kvorum::front
