// Divides a transaction into one block of commands for each key, and assembles its reply. A script
// is a single block. The client's node itself answers the commands without a key.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "dynamo/core.h"
#include "model/command.h"
#include "model/reply.h"

namespace kvorum::node {

class ScriptCache;

class KeyBlocks {
 public:
  // A replica runs them without yielding.
  static constexpr std::int64_t kMaxCommandsPerKey = 20'000;

  struct Block {
    Bytes key;
    std::size_t position = 0;  // of its first use, among the keys that each_key() visits
    Bytes command = {};        // for MergeInterpreter
  };

  // The command has passed check_merge().
  static Result<std::unique_ptr<KeyBlocks>> of(const Command& command, ScriptCache& scripts,
                                               WallMs now);

  std::span<Block> blocks() { return blocks_; }
  // `results` are those of the blocks, and all are done.
  void reply(std::span<const dynamo::Result> results, ReplyWriter& reply) const;

 private:
  class Builder;
  struct Step {
    Op op = Op::kNoop;
    std::size_t parts = 0;
    Bytes reply = {};  // recorded, if it has no parts
  };

  bool is_transaction_ = false;
  std::vector<Block> blocks_;
  std::vector<Step> steps_;
  std::vector<std::uint32_t> block_of_part_;  // for the parts of all steps, in their order
};

}  // namespace kvorum::node
