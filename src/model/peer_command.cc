#include "model/peer_command.h"

#include "model/command.h"

namespace kvorum {

Bytes PeerCommand::encode() const {
  Bytes out;
  kvorum::encode(Command{static_cast<Op>(op), 0, number, number2, args}, out);
  return out;
}

std::optional<PeerCommand> PeerCommand::decode(PeerOp expected, ByteView bytes) {
  Reader reader(bytes);
  Command command;
  if (Reader(bytes).fixed<PeerOp>() != expected || !kvorum::decode(reader, command) ||
      !reader.done()) {
    return std::nullopt;
  }
  return PeerCommand{expected, command.number, command.number2, std::move(command.args)};
}

}  // namespace kvorum
