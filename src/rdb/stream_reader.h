// Decodes a stream. Its entries come first, in listpacks called nodes:
//
//   node    live count, deleted count, field count, fields..., 0, entry...
//   entry   flags, ID minus the node's ID, values... or (field count, (field, value)...), cell
//   count
#pragma once

#include "rdb/format.h"
#include "rdb/input.h"
#include "rdb/value.h"

namespace kvorum::rdb {

// Pending entries that XNACK has released belong to a consumer with the empty name.
ValueInfo read_stream(Input& input, Encoding encoding, const Visitor& visitor);

}  // namespace kvorum::rdb
