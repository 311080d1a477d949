#include "node/scripts/sharing.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/ascii.h"
#include "base/mutant.h"
#include "base/sha1.h"
#include "kv/legacy/rules.h"
#include "node/ordered/partition.h"
#include "node/scripts/sources.h"

namespace kvorum::node {
namespace {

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

bool may_flush_scripts(const Session& session) {
  return std::ranges::any_of(session.queue, [](const Pending& ahead) {
    return ahead.request->kind == Request::Kind::kMetadataChange;
  });
}

}  // namespace

void ScriptSharing::prepare(Session& session, const Keyspace& keyspace, Command& script,
                            Request* routed) const {
  if (keyspace.leaderless() || calls_function(script)) {
    return;
  }
  // The leader may lag behind the replicas in which this node finds a text, but a read runs here.
  const bool is_needed = !ScriptDirectory::has_all_texts(keyspace);
  if (has_script_text(script)) {
    if (is_needed && script.args[0].size() <= kv::Scripts::kLongest) {
      cache_.keep(sha1_hex(script.args[0]), script.args[0]);
    }
  } else if ((is_needed || is_write(script.op)) && !kv::legacy::ignores_script_catalog(script) &&
             directory_.catalog().find(script.args[0]) == nullptr) {
    attach_text(session, keyspace, script, routed);
  }
}

void ScriptSharing::attach_text(Session& session, const Keyspace& keyspace, Command& script,
                                Request* routed) const {
  // Without keys, the script can run in any partition.
  const auto slot = keyspace.partitions == 1 ? Slot() : slot_of_any_key(script);
  const auto target = keyspace.partition_of(slot.value_or(Slot()));
  const auto* const replica = partitions_.find(target);
  if (const auto* const scripts = replica != nullptr ? &replica->machine().scripts() : nullptr;
      scripts != nullptr && ((slot && scripts->find(script.args[0]) != nullptr) ||
                             scripts->catalog_state().flushed_at > cache_.generation())) {
    return;
  }
  SentScripts::Entry entry(lower(script.args[0]), slot ? target : PartitionId());
  auto& sent = session.transaction.sent_scripts;
  if ((replica == nullptr && cache_.is_cached_in(entry.first, entry.second)) ||
      (sent != nullptr && sent->entries.contains(entry))) {
    return;
  }
  const auto text =
      directory_.covers(target) ? cache_.find(entry.first) : cache_.find_kept(entry.first);
  if (text == nullptr || may_flush_scripts(session) || !session.account->has_room(text->size())) {
    return;
  }
  const bool caches = is_write(script.op);
  script.number = static_cast<std::int64_t>(caches ? Call::eval : Call::eval_ro);
  script.args[0] = *text;
  if (caches && session.transaction.is_open()) {
    if (sent == nullptr) {
      sent = std::make_unique<SentScripts>();
      sent->charge = {*session.account, MemoryKind::kTransactions, sizeof(SentScripts)};
    }
    sent->charge.add(kTreeNodeBytes<SentScripts::Entry> + string_bytes(entry.first.size()));
    sent->entries.insert(std::move(entry));
  } else if (caches && slot && replica == nullptr && routed != nullptr) {
    routed->probe = std::make_unique<ScriptDelivery>(cache_, std::move(entry));
  }
}

}  // namespace kvorum::node
