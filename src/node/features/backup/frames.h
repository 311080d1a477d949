// The framing of backups and of a history's logs. A frame has a head, a payload, and a checksum
// that covers both and the previous frame's checksum.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/bytes.h"

namespace kvorum::node {

struct FrameHead {
  // The type, the payload's length, and a checksum of both, so that a damaged length is not
  // believed.
  static constexpr std::size_t kBytes = 1 + 2 * sizeof(std::uint32_t);

  std::uint8_t type = 0;
  std::uint32_t payload_bytes = 0;

  // Takes at least kBytes. Returns nothing if the head is damaged.
  static std::optional<FrameHead> read(ByteView frame);
  std::size_t frame_bytes() const { return kBytes + payload_bytes + sizeof(std::uint64_t); }
};

// Reserves the head, and returns the start of the frame. The caller then appends the payload.
std::size_t begin_frame(Bytes& out);
// `chain` is the checksum of the previous frame, or 0, and becomes that of this one.
void end_frame(std::uint8_t type, std::size_t start, std::uint64_t& chain, Bytes& out);

// Returns the payload of a whole frame and advances `chain`, unless the frame is damaged.
std::optional<ByteView> open_frame(ByteView frame, std::uint64_t& chain);

}  // namespace kvorum::node
