// Runs a transaction or a script on one mergeable record. Each command sees the edits of the
// earlier ones in a draft, and all edits become one write.
#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "base/work.h"
#include "dynamo/merge/draft.h"
#include "node/replication/leaderless/merge_interpreter.h"

namespace kvorum::node {

class MergeBlock {
 public:
  using Call = dynamo::Interpreter::Call;
  // A block cannot yield. The work is estimated as in base/work.h, and also limits its edits' size.
  static constexpr std::int64_t kMaxWorkNs = 100'000'000;

  // `sources`: node/replication/scripts/sources.h. The block appends its edits to `edits`.
  MergeBlock(MergeInterpreter& interpreter, const Call& call, ByteView sources,
             std::vector<dynamo::Edit>& edits)
      : interpreter_(interpreter),
        call_(call),
        sources_(sources),
        edits_(edits),
        first_(edits.size()) {
    call_.is_large = true;  // it may become so, and be read many times
  }

  // A transaction's reply is the recorded reply of each command, preceded by its length.
  Result<void> run(const Command& command, Bytes& reply);

  // For MergeScript. Runs a command whose keys are all this record's, and appends its reply.
  void run_command(const Command& command, Bytes& out);
  MergeInterpreter& interpreter() const { return interpreter_; }
  const Call& call() const { return call_; }
  Result<void> check_work() const;

 private:
  Result<void> run_transaction(const Command& transaction, Bytes& reply);
  Result<void> run_script(const Command& script, Bytes& out);
  // Refuses the edits of a script that creates the record at the limit for keys.
  Result<void> check_key_limit(std::size_t first_edit) const;
  Bytes run_part(const Command& part);
  void update_draft();

  MergeInterpreter& interpreter_;
  Call call_;
  const bool is_stored_ = call_.record.stamp().packed != 0;  // even if it is deleted or expired
  const ByteView sources_;
  std::vector<dynamo::Edit>& edits_;
  const std::size_t first_;
  const std::int64_t first_credit_ns_ = work::credit_ns;
  std::optional<dynamo::MergeRecord::Draft> draft_;
  std::size_t drafted_ = first_;  // the draft has the edits below this position
};

}  // namespace kvorum::node
