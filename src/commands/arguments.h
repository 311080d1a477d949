// A client's arguments, and the forms in which queues and logs keep them.
#pragma once

#include <array>
#include <boost/smart_ptr/intrusive_ptr.hpp>
#include <boost/smart_ptr/intrusive_ref_counter.hpp>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "commands/command_table.h"
#include "model/command.h"

namespace kvorum::node {

using Args = std::span<const ByteView>;

// Logs and errors show at most this much of an argument.
inline constexpr std::size_t kShownWord = 128;
inline constexpr ByteView kRedacted = "(redacted)";  // recorded in place of a password

Bytes pack(Args words);
// The result borrows from `packed`.
std::vector<ByteView> unpack(ByteView packed);
ByteView unpack_first(ByteView packed);
// Decodes a command that this node encoded itself. The result borrows from `encoded`.
Command decoded(ByteView encoded);
Bytes encoded(const Command& command);

// The arguments of consecutive requests share a block, so that keeping them allocates little.
class ArgumentBlocks {
 public:
  struct Block : boost::intrusive_ref_counter<Block, boost::thread_unsafe_counter> {
    std::unique_ptr<char[]> bytes;
  };
  struct Kept {
    boost::intrusive_ptr<Block> block;
    std::uint16_t offset = 0;
    std::uint16_t size = 0;

    char* data() const { return block->bytes.get() + offset; }
  };

  static constexpr std::size_t kBlockBytes = 2048;

  Kept allocate(std::size_t size);

 private:
  boost::intrusive_ptr<Block> open_;
  std::size_t used_ = 0;
};

// What the slow log keeps of a request's arguments.
struct Brief {
  const CommandSpec* spec = nullptr;
  std::uint32_t bytes = 0;      // of the first argument
  std::uint32_t arguments = 0;  // behind the name
  std::array<char, 32> first{};
  ArgumentBlocks::Kept all = {};  // see keep_all()

  Brief() = default;
  Brief(const CommandSpec& command, Args args);

  // Keeps as much as Redis does. A plain GET or SET does without it.
  void keep_all(Args args, ArgumentBlocks& blocks);
  // The command and its arguments, with notes on what was left out.
  std::vector<Bytes> words() const;

  // For a node command, whose arguments may be passwords: keeps only the name of a subcommand.
  // `row` is that of the subcommand, or else `spec`.
  void redact(const CommandSpec& row);
};

}  // namespace kvorum::node
