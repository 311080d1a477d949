// Tells a node how large a reply has grown, for the writes that do not report its size beforehand.
#pragma once

#include <cstddef>

namespace kvorum::kv {

// The size of the reply that a ReplyRecorder of this thread has last added a string to.
// tidy: allow pure, because it decides no result, and a recorder has no access to its partition
inline constinit thread_local std::size_t recording_bytes = 0;

}  // namespace kvorum::kv
