#include "node/replication/scripts/sharing.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/ascii.h"
#include "base/mutant.h"
#include "base/sha1.h"
#include "node/replication/ordered/partition.h"
#include "node/replication/scripts/no_cluster.h"
#include "node/replication/scripts/sources.h"

namespace kvorum::node {
namespace {

constexpr ByteView kNameOfNoScript = "-";  // neither a SHA-1 nor a valid name of a function

// A partition caches the text of every EVAL that it logs, even if the script fails.
class ScriptDelivery final : public ReplyProbe {
 public:
  ScriptDelivery(ScriptCache& cache, SentScripts::Entry sent)
      : cache_(cache), sent_(std::move(sent)), generation_(cache.generation()) {}

  void on_replied(const Session& session) override {
    if ((session.receipt.path == Path::kLog || KVORUM_MUTANT(kLostScriptText)) &&
        cache_.generation() == generation_) {
      cache_.note_cached_in(sent_.first, sent_.second);
    }
  }

 private:
  ScriptCache& cache_;
  SentScripts::Entry sent_;
  std::int64_t generation_;
};

// For a call without its text. The partition may have evicted the script since it got it.
class ScriptEviction final : public ReplyProbe {
 public:
  ScriptEviction(ScriptCache& cache, Bytes id) : cache_(cache), id_(std::move(id)) {}

  void on_lane_error(ErrorCode code) override {
    if (code == ErrorCode::kNoScript) {
      cache_.forget_partitions(id_);
    }
  }
  void on_replied(const Session&) override {}

 private:
  ScriptCache& cache_;
  Bytes id_;
};

bool may_flush_scripts(const Session& session) {
  return std::ranges::any_of(session.queue, [](const Pending& ahead) {
    return ahead.request->kind == Request::Kind::kMetadataChange;
  });
}

}  // namespace

void ScriptSharing::prepare(Session& session, const Keyspace& keyspace, Command& script,
                            Request* routed) const {
  if (has_script_text(script)) {
    note_queued_text(session, script.args[0]);
  } else if (session.door == Door::kCluster && !knows(script.args[0], calls_function(script))) {
    // Another client could load it before the call runs, and nothing would check its flags.
    script.args[0] = kNameOfNoScript;
    return;
  }
  if (keyspace.leaderless() || calls_function(script)) {
    return;
  }
  if (has_script_text(script)) {
    if (!ScriptDirectory::has_all_texts(keyspace) &&
        script.args[0].size() <= kv::Scripts::kLongest) {
      cache_.keep(sha1_hex(script.args[0]), script.args[0]);
    }
    return;
  }
  // With all texts, only a leader that lags can lack one. A read runs here, and a text in a
  // transaction would undo a SCRIPT FLUSH that comes before EXEC.
  const bool has_all = ScriptDirectory::has_all_texts(keyspace);
  if (has_all && (!is_write(script.op) || session.transaction.is_open())) {
    return;
  }
  // Without keys, the script begins in the first partition, and may be redirected to any other.
  const auto slot = keyspace.partitions == 1 ? Slot() : slot_of_any_key(script);
  const auto target = keyspace.partition_of(slot.value_or(Slot()));
  if (may_need_text(script, target, slot || has_all)) {
    send_once(session, script, target, slot.has_value(), routed);
  }
}

void ScriptSharing::note_queued_text(const Session& session, ByteView text) const {
  if (session.door == Door::kCluster && session.transaction.is_open() &&
      text.size() <= kv::Scripts::kLongest) {
    cache_.keep(sha1_hex(text), text);
  }
}

bool ScriptSharing::knows(ByteView name, bool is_function) const {
  return knows_script(name, is_function, cache_, partitions_.machine().scripts());
}

void ScriptSharing::prepare_redirected(const Session& session, Command& script,
                                       PartitionId target) const {
  if (script.op == Op::kCall && script.number == static_cast<std::int64_t>(Call::evalsha) &&
      may_need_text(script, target, true)) {
    attach_text(session, script, target);
  }
}

bool ScriptSharing::may_need_text(const Command& script, PartitionId target,
                                  bool trusts_target) const {
  if (directory_.catalog().find(script.args[0]) != nullptr) {
    return false;
  }
  const auto* const replica = partitions_.find(target);
  if (replica == nullptr) {
    return true;
  }
  const auto& scripts = replica->machine().scripts();
  return (!trusts_target || scripts.find(script.args[0]) == nullptr) &&
         scripts.catalog_state().flushed_at <= cache_.generation();
}

void ScriptSharing::send_once(Session& session, Command& script, PartitionId target, bool has_keys,
                              Request* routed) const {
  SentScripts::Entry entry(lower(script.args[0]), has_keys ? target : PartitionId());
  const bool is_remote = partitions_.find(target) == nullptr;
  if (is_remote && cache_.is_cached_in(entry.first, entry.second)) {
    if (routed != nullptr) {
      routed->probe = std::make_unique<ScriptEviction>(cache_, std::move(entry.first));
    }
    return;
  }
  auto& sent = session.transaction.sent_scripts;
  if ((sent != nullptr && sent->entries.contains(entry)) || !attach_text(session, script, target) ||
      !is_write(script.op)) {
    return;
  }
  if (session.transaction.is_open()) {
    if (sent == nullptr) {
      sent = std::make_unique<SentScripts>();
      sent->charge = {*session.account, MemoryKind::kTransactions, sizeof(SentScripts)};
    }
    sent->charge.add(kTreeNodeBytes<SentScripts::Entry> + string_bytes(entry.first.size()));
    sent->entries.insert(std::move(entry));
  } else if (has_keys && is_remote && routed != nullptr) {
    routed->probe = std::make_unique<ScriptDelivery>(cache_, std::move(entry));
  }
}

bool ScriptSharing::attach_text(const Session& session, Command& script, PartitionId target) const {
  const auto id = lower(script.args[0]);
  const auto text = directory_.covers(target) ? cache_.find(id) : cache_.find_kept(id);
  if (text == nullptr || may_flush_scripts(session) || !session.account->has_room(text->size())) {
    return false;
  }
  script.number = static_cast<std::int64_t>(is_write(script.op) ? Call::eval : Call::eval_ro);
  script.args[0] = *text;
  return true;
}

}  // namespace kvorum::node
