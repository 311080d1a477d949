// One run of EVAL, FCALL or one of their variants: finds the script and serves its calls.
#pragma once

#include <optional>
#include <span>
#include <vector>

#include "base/prng.h"
#include "kv/machine/evaluation/runner.h"
#include "script/script.h"

namespace kvorum::kv {

class ScriptHost final : private script::Host {
 public:
  ScriptHost(Runner& runner, const Command& command);
  // Appends the reply. A script that fails is undone.
  void run(Bytes& out);

 private:
  struct Source {
    ByteView id;
    ByteView text;
    ByteView function = {};
  };

  Result<Source> find_source();
  Result<Source> find_function();
  Result<Source> take_text();
  Result<void> load(Bytes& out);
  Result<std::size_t> count_keys(const Source& source) const;
  Result<void> run(const Source& source, std::size_t keys, Bytes& out);
  Result<Command> translate(std::span<const ByteView> args, bool logs_denial);
  bool refuses_like_redis() const {
    return runner_.growth_ && runner_.growth_->refuses_like_redis();
  }
  // Ends the whole command if this call has its first key, and that is in another partition.
  void redirect_by_first_key(const Command& call);
  Result<void> prepare(Command& command);
  void walk_keys(const Command& command, std::span<const ByteView> args, ReplyWriter& reply);
  void ask_node(std::span<const ByteView> args, ReplyWriter& reply) const;
  void report_call(std::span<const ByteView> args, const Result<Command>& command,
                   ByteView recorded);
  void report_reads(const Command& call);
  void reply_time(ReplyWriter& reply);

  // script::Host
  bool call(std::span<const ByteView> args, ReplyWriter& reply) override;
  Result<bool> may_run(std::span<const ByteView> args) override;
  void log(int level, ByteView message) override { runner_.supervisor_.log(level, message); }
  void forbid_writes() override { may_write_ = false; }
  void allow_oom() override;
  bool admit_shebang() override;
  void hold_memory(std::size_t bytes) override { runner_.supervisor_.hold_memory(bytes); }
  bool must_stop() override;

  Runner& runner_;
  Scripts& scripts_;
  const Command& command_;
  Runner::HeldScript library_;
  Bytes function_;
  bool may_write_;
  Prng random_;
  Translate translate_;
  std::optional<std::int64_t> time_;  // constant while the script runs
  std::optional<Error> interruption_;
  ScriptReadObserver* read_observer_ = nullptr;
  std::vector<ByteView> sorted_keys_;  // the declared ones, if there is an observer
  bool ignores_maxmemory_ = false;     // as in Redis, also once the script has written
};

}  // namespace kvorum::kv
