#include "commands/arguments.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>

#include "base/ascii.h"
#include "base/check.h"
#include "base/codec.h"
#include "base/short_bytes.h"
#include "commands/commands.h"

namespace kvorum::node {

Bytes pack(Args words) {
  Bytes packed;
  put_varint(packed, words.size());
  for (const auto word : words) {
    put_bytes(packed, word);
  }
  return packed;
}

ByteView unpack_first(ByteView packed) {
  Reader reader(packed);
  reader.varint();
  return reader.bytes();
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
    copy_short(shown.substr(0, first.size()), first.data());
  }
}

ArgumentBlocks::Kept ArgumentBlocks::allocate(std::size_t size) {
  if (open_ == nullptr || used_ + size > kBlockBytes) {
    open_ = new Block;
    open_->bytes = std::make_unique_for_overwrite<char[]>(std::max(size, kBlockBytes));
    used_ = 0;
  }
  const auto offset = std::exchange(used_, used_ + size);
  return {open_, static_cast<std::uint16_t>(offset), static_cast<std::uint16_t>(size)};
}

void Brief::keep_all(Args args, ArgumentBlocks& blocks) {
  constexpr std::size_t kMaxWords = 32;  // including the note on further ones
  if (arguments <= 1 && bytes <= first.size()) {
    return;  // `first` has it all
  }
  const auto kept = args.first(args.size() > kMaxWords ? kMaxWords - 1 : args.size());
  std::size_t size = 0;
  for (const auto word : kept) {
    size += sizeof(std::uint32_t) + std::min(word.size(), kShownWord);
  }
  all = blocks.allocate(size);
  char* next = all.data();
  for (const auto word : kept) {
    const auto length = static_cast<std::uint32_t>(word.size());
    std::memcpy(next, &length, sizeof length);
    next = copy_short(word.substr(0, kShownWord), next + sizeof length);
  }
}

std::vector<Bytes> Brief::words() const {
  std::vector<Bytes> shown;
  const auto add = [&shown](ByteView start, std::size_t size) {
    shown.push_back(start.size() < size
                        ? fmt::format("{}... ({} more bytes)", start, size - start.size())
                        : Bytes(start));
  };
  if (all.size > 0) {
    for (Reader reader(ByteView(all.data(), all.size)); !reader.done();) {
      const std::size_t size = reader.fixed<std::uint32_t>();
      add(reader.take(std::min(size, kShownWord)), size);
    }
  } else {
    shown.push_back(upper(spec->name.substr(0, spec->name.find('|'))));
    if (arguments > 0) {
      add(ByteView(first.data(), std::min<std::size_t>(bytes, first.size())), bytes);
    }
  }
  if (const auto omitted = arguments + 1 - shown.size(); omitted > 0) {
    shown.push_back(fmt::format("... ({} more arguments)", omitted));
  }
  return shown;
}

void Brief::redact(const CommandSpec& row) {
  if (&row == spec) {
    bytes = static_cast<std::uint32_t>(kRedacted.size());
    std::ranges::copy(kRedacted, first.begin());
  }
  spec = &row;
}

}  // namespace kvorum::node
