#include "model/command.h"

#include <algorithm>
#include <iterator>

#include "base/checksum.h"
#include "base/parse.h"
#include "base/short_bytes.h"

namespace kvorum {
namespace {

constexpr unsigned kRunCountBits = 24;
constexpr std::size_t kMaxReservedArguments = 1024;  // the count is not trusted

std::uint64_t zigzag(std::int64_t n) {
  return (static_cast<std::uint64_t>(n) << 1) ^ static_cast<std::uint64_t>(n >> 63);
}
std::int64_t unzigzag(std::uint64_t n) {
  return static_cast<std::int64_t>(n >> 1) ^ -static_cast<std::int64_t>(n & 1);
}

}  // namespace

std::uint32_t tag_of(const Command& command) {
  return command.args.size() > 2 ? parse_number<std::uint32_t>(command.args[2]).value_or(0) : 0;
}

void limit_memory(Command& command, std::size_t bytes) {
  const auto op = command.op;
  if (op == Op::kCall || op == Op::kAsk || op == Op::kMGet || is_transaction(op) ||
      op == Op::kLibraries || (op == Op::kGet && command.number != 0) || op == Op::kGetDel ||
      op == Op::kGetEx || (op == Op::kSet && (command.has(kReturnOld) || command.has(kByDigest)))) {
    command.memory_limit_kb =
        static_cast<std::uint32_t>(std::clamp<std::size_t>(bytes >> 10, 1, UINT32_MAX));
  }
}

// Short commands are assembled on the stack, and appended in one piece.
void encode(const Command& command, Bytes& out) {
  constexpr std::size_t kMaxVarintBytes = 10;
  char buffer[256];
  char* at = buffer;
  const auto add = [&at](std::uint64_t value) {
    for (; value >= 0x80; value >>= 7) {
      *at++ = static_cast<char>(value | 0x80);
    }
    *at++ = static_cast<char>(value);
  };
  *at++ = static_cast<char>(command.op);
  add(command.flags | (command.memory_limit_kb != 0 ? unsigned{kHasMemoryLimit} : 0U) |
      (command.value_limit != 0 ? unsigned{kHasValueLimit} : 0U));
  if (command.memory_limit_kb != 0) {
    add(command.memory_limit_kb);
  }
  if (command.value_limit != 0) {
    add(command.value_limit);
  }
  add(zigzag(command.number));
  add(zigzag(command.number2));
  add(command.args.size());
  for (const auto arg : command.args) {
    add(arg.size());
    if (arg.size() + kMaxVarintBytes <= static_cast<std::size_t>(std::end(buffer) - at)) {
      at = copy_short(arg, at);
    } else {
      out.append(buffer, static_cast<std::size_t>(at - buffer)).append(arg);
      at = buffer;
    }
  }
  out.append(buffer, static_cast<std::size_t>(at - buffer));
}

bool decode(Reader& from, Command& command) {
  auto reader = from;  // a copy can stay in registers
  command.op = static_cast<Op>(reader.fixed<std::uint8_t>());
  const auto flags = reader.varint();
  command.flags = static_cast<std::uint32_t>(flags) & ~unsigned{kHasMemoryLimit | kHasValueLimit};
  command.memory_limit_kb =
      (flags & kHasMemoryLimit) != 0 ? static_cast<std::uint32_t>(reader.varint()) : 0;
  command.value_limit = 0;
  if (flags >= kHasValueLimit) {
    if (flags > UINT32_MAX) {
      reader.fail();
    } else if ((flags & kHasValueLimit) != 0) {
      command.value_limit = static_cast<std::uint32_t>(reader.varint());
    }
  }
  command.number = unzigzag(reader.varint());
  command.number2 = unzigzag(reader.varint());
  const auto count = reader.varint();
  command.args.clear();
  if (count > command.args.capacity() && count <= kMaxReservedArguments) {
    command.args.reserve(count);
  }
  // Each argument takes a byte at least, so a huge count ends with the bytes.
  for (std::uint64_t i = 0; i < count && reader.ok(); ++i) {
    command.args.push_back(reader.bytes());
  }
  from = reader;
  return reader.ok();
}

void encode(const RunHead& head, Bytes& out) {
  put_fixed(out, head.client.value());
  put_fixed(out, head.first_seq);
  const auto version = head.version >= kFirstNamedVersion ? head.version : 0;
  put_fixed(out, head.count | version << kRunCountBits);
  put_fixed(out, head.bytes);
}

std::optional<RunHead> decode_run_head(Reader& reader) {
  RunHead head;
  head.client = ClientId(reader.fixed<std::uint64_t>());
  head.first_seq = reader.fixed<std::uint64_t>();
  const auto packed = reader.fixed<std::uint32_t>();
  head.count = packed & ((1U << kRunCountBits) - 1);
  head.version = packed >> kRunCountBits;
  head.bytes = reader.fixed<std::uint32_t>();
  if (!reader.ok() || head.bytes > reader.rest().size() || head.client == ClientId() ||
      head.first_seq == 0) {
    return std::nullopt;
  }
  return head;
}

ClientId client_of(NodeId node, Incarnation incarnation, std::uint64_t boot) {
  Bytes name;
  put_fixed(name, node.value());
  put_fixed(name, incarnation.value());
  put_fixed(name, boot);
  const auto hash = checksum(name);
  return ClientId(hash == 0 ? 1 : hash);
}

}  // namespace kvorum
