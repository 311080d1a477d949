#include "node/replication/leaderless/key_blocks.h"

#include <algorithm>
#include <boost/unordered/unordered_flat_map.hpp>
#include <utility>

#include "kv/base/kept_reply.h"
#include "model/calls.h"
#include "model/transaction.h"
#include "node/replication/leaderless/key_parts.h"
#include "node/replication/scripts/cache.h"

namespace kvorum::node {

class KeyBlocks::Builder {
 public:
  Builder(KeyBlocks& made, ScriptCache& scripts, WallMs now)
      : made_(made), scripts_(scripts), now_(now) {}

  void add(const Command& command) {
    Step& step = made_.steps_.emplace_back(Step{command.op});
    kv::ReplyRecorder reply(step.reply);
    if (command.op == Op::kSay) {
      command.has(kIfPresent) ? reply.status(command.args[0]) : reply.bulk(command.args[0]);
    } else if (command.op == Op::kRefuse) {
      reply.error({static_cast<ErrorCode>(command.number), Bytes(command.args[0])});
    } else if (is_script_lookup(command)) {
      scripts_.answer(command, now_, reply);
    } else {
      each_key_part(command, [&](ByteView key, const Command& part) { add_part(key, part, step); });
    }
  }

  Result<void> finish(const Command& whole) {
    constexpr std::size_t kMinBlockKb = 64;
    const auto limit_kb = static_cast<std::uint32_t>(
        std::max(kMinBlockKb, whole.memory_limit_kb / std::max<std::size_t>(contents_.size(), 1)));
    for (std::size_t i = 0; i < contents_.size(); ++i) {
      const auto& [commands, sources, count] = contents_[i];
      Bytes& out = made_.blocks_[i].command;
      if (count > kMaxCommandsPerKey) {
        return fail(ErrorCode::kTooLong,
                    "in a leaderless keyspace, a transaction may have at most {} commands for one "
                    "key; nothing was done",
                    kMaxCommandsPerKey);
      }
      if (made_.is_transaction_) {
        encode(Command{.op = whole.op,
                       .number = count,
                       .args = {ByteView(), commands},
                       .memory_limit_kb = limit_kb},
               out);
      } else {
        out = commands;
      }
      out += sources;
    }
    return {};
  }

 private:
  struct Contents {
    Bytes commands;
    Bytes sources;
    std::int64_t count = 0;
  };

  void add_part(ByteView key, const Command& part, Step& step) {
    const auto position = keys_++;
    const auto known = block_of_key_.find(key);
    Bytes new_sources;
    if (is_script(part)) {
      auto& sources = known != block_of_key_.end() ? contents_[known->second].sources : new_sources;
      if (const auto added = scripts_.add_source(part, sources); !added) {
        return kv::ReplyRecorder(step.reply).error(added.error());
      }
    }
    const auto [at, is_new] = block_of_key_.try_emplace(key, contents_.size());
    if (is_new) {
      made_.blocks_.push_back({Bytes(key), position});
      contents_.push_back({{}, std::move(new_sources)});
    }
    encode(part, contents_[at->second].commands);
    ++contents_[at->second].count;
    made_.block_of_part_.push_back(at->second);
    ++step.parts;
  }

  KeyBlocks& made_;
  ScriptCache& scripts_;
  const WallMs now_;
  boost::unordered_flat_map<ByteView, std::uint32_t> block_of_key_;
  std::vector<Contents> contents_;  // of each block
  std::size_t keys_ = 0;
};

Result<std::unique_ptr<KeyBlocks>> KeyBlocks::of(const Command& command, ScriptCache& scripts,
                                                 WallMs now) {
  auto made = std::make_unique<KeyBlocks>();
  made->is_transaction_ = is_transaction(command.op);
  Builder builder(*made, scripts, now);
  if (made->is_transaction_) {
    each_command(command, [&builder](const Command& inner) { return builder.add(inner), true; });
  } else {
    builder.add(command);
  }
  return builder.finish(command).transform([&made] { return std::move(made); });
}

void KeyBlocks::reply(std::span<const dynamo::Result> results, ReplyWriter& reply) const {
  if (!is_transaction_) {
    return reply_from_replica(results.empty() ? steps_.front().reply : results.front().reply,
                              reply);
  }
  std::vector<Reader> unread;
  unread.reserve(results.size());
  for (const auto& result : results) {
    unread.emplace_back(result.reply);
  }
  reply.array(steps_.size());
  auto block = block_of_part_.begin();
  std::vector<ByteView> parts;
  for (const Step& step : steps_) {
    parts.clear();
    while (parts.size() < step.parts) {
      parts.push_back(unread[*block++].bytes());
    }
    parts.empty() ? kv::replay_own(step.reply, reply) : reply_from_parts(step.op, parts, reply);
  }
}

}  // namespace kvorum::node
