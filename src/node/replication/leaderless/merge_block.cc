#include "node/replication/leaderless/merge_block.h"

#include <algorithm>
#include <span>
#include <utility>

#include "base/mutant.h"
#include "kv/base/kept_reply.h"
#include "kv/commands/execute.h"
#include "model/transaction.h"
#include "node/replication/leaderless/key_parts.h"
#include "node/replication/leaderless/merge_script.h"

namespace kvorum::node {
namespace {

// An edit is derived, drafted, undone and applied.
constexpr std::int64_t kEditStepNs = 2'000;

bool changes_nothing(const dynamo::Edit& edit) {
  return !edit.clears && edit.steps.empty() && edit.expiry == dynamo::Edit::Expiry::kKeep;
}

}  // namespace

Result<void> MergeBlock::run(const Command& command, Bytes& reply) {
  auto done =
      is_transaction(command.op) ? run_transaction(command, reply) : run_script(command, reply);
  draft_.reset();
  if (edits_.size() > first_) {
    edits_.erase(edits_.begin(), edits_.begin() + static_cast<std::ptrdiff_t>(first_));
  }
  return done;
}

Result<void> MergeBlock::run_transaction(const Command& transaction, Bytes& reply) {
  if (!kv::may_transact(transaction)) {
    return fail(ErrorCode::kGeneric, "malformed command");
  }
  const auto own_kb = transaction.memory_limit_kb;
  const auto max_bytes = std::size_t{MergeInterpreter::kMaxReplyKb} << 10;
  const auto limit = own_kb != 0 ? std::size_t{own_kb} << 10 : max_bytes;
  Bytes one;
  std::size_t longest = 0;  // each command has its own limit
  Result<void> done;
  each_command(transaction, [&](const Command& command) {
    if (done = check_work(); !done) {
      return false;
    }
    one.clear();
    if (!is_script(command)) {
      run_command(command, one);
    } else if (const auto ran = run_script(command, one); !ran) {
      one.clear();
      kv::ReplyRecorder(one).error(ran.error());
    }
    put_bytes(reply, one);
    longest = std::max(longest, one.size());
    if (reply.size() - longest > limit || reply.size() > max_bytes) {
      done = std::unexpected(kv::over_memory_limit(limit));
    }
    return done.has_value();
  });
  return done;
}

Result<void> MergeBlock::check_work() const {
  if (first_credit_ns_ - work::credit_ns > kMaxWorkNs) {
    return fail(ErrorCode::kTimeout,
                "in a leaderless keyspace, a script or a transaction's commands on one key may run "
                "for about 100 ms, and these took longer and were undone; send fewer commands at "
                "once, or use an ordered keyspace");
  }
  return {};
}

Result<void> MergeBlock::run_script(const Command& script, Bytes& out) {
  const auto edits_before = edits_.size();
  auto ran = MergeScript(*this, script).run(sources_, out);
  if (!ran && KVORUM_MUTANT(kKeepFailedEdits)) {
    out.clear();
    kv::ReplyRecorder(out).error(ran.error());
    return {};
  }
  if (ran && !is_stored_) {
    ran = check_key_limit(edits_before);
  }
  if (!ran) {
    edits_.resize(edits_before);
    if (drafted_ > edits_before) {
      draft_.reset();
      drafted_ = first_;
    }
  }
  return ran;
}

Result<void> MergeBlock::check_key_limit(std::size_t first_edit) const {
  const auto& key_refusal = interpreter_.options().key_refusal;
  auto refusal = key_refusal ? key_refusal(call_.partition) : std::nullopt;
  if (refusal && std::ranges::any_of(std::span(edits_).subspan(first_edit),
                                     [](const auto& edit) { return !edit.steps.empty(); })) {
    return std::unexpected(std::move(*refusal));
  }
  return {};
}

void MergeBlock::run_command(const Command& command, Bytes& out) {
  if (!is_divisible(command.op)) {
    out += run_part(command);
    return;
  }
  std::vector<Bytes> replies;
  each_key_part(command, [&](ByteView, const Command& part) { replies.push_back(run_part(part)); });
  kv::ReplyRecorder recorder(out);
  reply_from_parts(command.op, std::vector<ByteView>(replies.begin(), replies.end()), recorder);
}

Bytes MergeBlock::run_part(const Command& part) {
  update_draft();
  dynamo::Edit edit;
  Bytes reply;
  if (const auto ran = interpreter_.run(part, call_, edit, reply); !ran) {
    reply.clear();
    kv::ReplyRecorder(reply).error(ran.error());
  } else if (!changes_nothing(edit)) {
    for (const auto& step : edit.steps) {
      work::charge(kEditStepNs);
      work::charge_bytes(4 * (step.name.size() + step.value.size()));
    }
    work::charge_bytes(edit.clears ? 8 * call_.record.bytes() : 0);
    edits_.push_back(std::move(edit));
  }
  work::charge(kv::kCommandNs);
  work::charge_bytes(reply.size());
  return reply;
}

// The edit of a block's last command needs no draft.
void MergeBlock::update_draft() {
  for (; drafted_ < edits_.size() && !KVORUM_MUTANT(kSkipDraft); ++drafted_) {
    auto& draft = draft_ ? *draft_ : draft_.emplace(call_.record, call_.now);
    draft.apply(edits_[drafted_]);
  }
}

}  // namespace kvorum::node
