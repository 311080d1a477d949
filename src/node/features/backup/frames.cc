#include "node/features/backup/frames.h"

#include "base/checksum.h"
#include "base/codec.h"

namespace kvorum::node {
namespace {

std::uint32_t head_checksum(ByteView frame) {
  return static_cast<std::uint32_t>(checksum(frame.substr(0, 1 + sizeof(std::uint32_t))));
}

std::uint64_t chained_checksum(std::uint64_t previous, ByteView frame) {
  Bytes both;
  put_fixed(both, previous);
  put_fixed(both, checksum(frame));
  return checksum(both);
}

}  // namespace

std::optional<FrameHead> FrameHead::read(ByteView frame) {
  Reader reader(frame);
  const FrameHead head{reader.fixed<std::uint8_t>(), reader.fixed<std::uint32_t>()};
  return reader.fixed<std::uint32_t>() == head_checksum(frame) ? std::optional(head) : std::nullopt;
}

std::size_t begin_frame(Bytes& out) {
  out.resize(out.size() + FrameHead::kBytes);
  return out.size() - FrameHead::kBytes;
}

void end_frame(std::uint8_t type, std::size_t start, std::uint64_t& chain, Bytes& out) {
  Bytes head(1, static_cast<char>(type));
  put_fixed(head, static_cast<std::uint32_t>(out.size() - start - FrameHead::kBytes));
  put_fixed(head, head_checksum(head));
  out.replace(start, FrameHead::kBytes, head);
  chain = chained_checksum(chain, ByteView(out).substr(start));
  put_fixed(out, chain);
}

std::optional<ByteView> open_frame(ByteView frame, std::uint64_t& chain) {
  const auto covered = frame.substr(0, frame.size() - sizeof chain);
  const auto stored = Reader(frame.substr(covered.size())).fixed<std::uint64_t>();
  if (stored != chained_checksum(chain, covered)) {
    return std::nullopt;
  }
  chain = stored;
  return covered.substr(FrameHead::kBytes);
}

}  // namespace kvorum::node
