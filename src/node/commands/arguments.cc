#include "node/commands/arguments.h"

#include <algorithm>

#include "base/check.h"
#include "base/codec.h"
#include "node/commands/commands.h"

namespace kvorum::node {

Bytes pack(Args words) {
  Bytes packed;
  put_varint(packed, words.size());
  for (const auto word : words) {
    put_bytes(packed, word);
  }
  return packed;
}

std::vector<ByteView> unpack(ByteView packed) {
  Reader reader(packed);
  std::vector<ByteView> args;
  for (auto left = reader.varint(); left > 0; --left) {
    args.push_back(reader.bytes());
  }
  CHECK(reader.done(), "arguments that the node packed itself");
  return args;
}

Command decoded(ByteView encoded) {
  Command command;
  Reader reader(encoded);
  CHECK(decode(reader, command), "a queued command that the node encoded itself");
  return command;
}

Bytes encoded(const Command& command) {
  Bytes bytes;
  encode(command, bytes);
  return bytes;
}

Brief::Brief(const CommandSpec& command, Args args)
    : spec(&command), arguments(static_cast<std::uint32_t>(args.size() - 1)) {
  if (args.size() > 1) {
    const bool secret = command.handler == Handler::kAuth || command.handler == Handler::kHello;
    const auto shown = secret ? kRedacted : args[1];
    bytes = static_cast<std::uint32_t>(shown.size());
    std::copy_n(shown.data(), std::min(shown.size(), first.size()), first.data());
  }
}

void Brief::redact(const CommandSpec& row) {
  if (&row == spec) {
    bytes = static_cast<std::uint32_t>(kRedacted.size());
    std::ranges::copy(kRedacted, first.begin());
  }
  spec = &row;
}

}  // namespace kvorum::node
