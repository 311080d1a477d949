// One run of a script or function on a mergeable record. It cannot yield, so its time limit is
// short.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "base/prng.h"
#include "kv/base/options.h"
#include "node/replication/leaderless/merge_block.h"
#include "script/script.h"

namespace kvorum::node {

class MergeScript final : private script::Host {
 public:
  MergeScript(MergeBlock& block, const Command& command);
  // Appends the reply. After an error, the caller must discard the script's edits.
  Result<void> run(ByteView sources, Bytes& out);

 private:
  Result<Command> translate(std::span<const ByteView> args);
  // An error stops the script, even inside pcall.
  Result<void> check_served(const Command& command, ByteView name) const;
  void reply_time(ReplyWriter& reply);

  // script::Host
  bool call(std::span<const ByteView> args, ReplyWriter& reply) override;
  Result<bool> may_run(std::span<const ByteView> args) override;
  void log(int, ByteView) override {}
  void forbid_writes() override { may_write_ = false; }
  bool must_stop() override;

  MergeBlock& block_;
  const kv::Options& options_;
  const Command& command_;
  bool may_write_;
  Prng random_;
  kv::Translate translate_;
  std::optional<std::int64_t> time_;  // constant while the script runs
  std::optional<Error> interruption_;
};

}  // namespace kvorum::node
