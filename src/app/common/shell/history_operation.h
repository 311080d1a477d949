// How a command on a string appears in a history for `kvorum check`.
#pragma once

#include <optional>
#include <span>

#include "base/bytes.h"
#include "model/history.h"

namespace kvorum::app {

// The operation, key and arguments of a command without wrappers. Empty if histories have no such
// operation.
std::optional<HistoryRecord> history_operation(std::span<const ByteView> args);

}  // namespace kvorum::app
