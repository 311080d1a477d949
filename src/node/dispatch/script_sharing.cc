#include "node/dispatch/script_sharing.h"

#include <memory>

#include "base/ascii.h"
#include "base/sha1.h"
#include "node/leaderless/script_sources.h"
#include "node/ordered/partition.h"
#include "node/ordered/script_directory.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kMaxSentScripts = 4096;
constexpr std::size_t kSentScriptBytes = kTreeNodeBytes<SentScripts::Entry> + string_bytes(40);

bool was_sent(const std::unique_ptr<SentScripts>& sent, const SentScripts::Entry& entry) {
  return sent != nullptr && sent->entries.contains(entry);
}

void mark_sent(std::unique_ptr<SentScripts>& sent, SentScripts::Entry entry,
               ClientAccount& account) {
  if (sent == nullptr || sent->entries.size() >= kMaxSentScripts) {
    sent = std::make_unique<SentScripts>();
    sent->charge = {account, MemoryKind::kNames, sizeof(SentScripts)};
  }
  sent->entries.insert(std::move(entry));
  sent->charge.add(kSentScriptBytes);
}

}  // namespace

void ScriptSharing::prepare(Session& session, const Keyspace& keyspace, Command& script) {
  if (has_script_text(script)) {
    keep_text(session, script.args[0]);
  } else if (!calls_function(script) && directory_.catalog().find(script.args[0]) == nullptr) {
    attach_text(session, keyspace, script);
  }
}

// Clients repeat EVAL after NOSCRIPT, so other partitions may have lost the script too.
void ScriptSharing::keep_text(Session& session, ByteView text) {
  if (text.size() > kv::Scripts::kLongest) {
    return;
  }
  const auto id = sha1_hex(text);
  if (cache_.find(id) == nullptr) {
    cache_.keep_unchecked(id, text);
  }
  if (session.sent_scripts == nullptr) {
    return;
  }
  auto& [entries, charge] = *session.sent_scripts;
  for (auto at = entries.lower_bound({id, PartitionId()});
       at != entries.end() && at->first == id;) {
    at = entries.erase(at);
    charge.subtract(kSentScriptBytes);
  }
}

void ScriptSharing::attach_text(Session& session, const Keyspace& keyspace, Command& script) {
  const auto slot = keyspace.partitions == 1 ? Slot() : slot_of_any_key(script);
  const auto target = slot ? keyspace.partition_of(*slot) : PartitionId();
  if (const auto* const replica = partitions_.find(target);
      replica != nullptr && replica->machine().scripts().find(script.args[0]) != nullptr) {
    return;
  }
  SentScripts::Entry entry(lower(script.args[0]), target);
  auto& transaction = session.transaction;
  if (was_sent(session.sent_scripts, entry) || was_sent(transaction.sent_scripts, entry)) {
    return;
  }
  attached_ = cache_.find(entry.first);
  if (attached_ == nullptr || !directory_.covers(keyspace.first_partition) ||
      may_flush_scripts(session) || !session.account->has_room(attached_->size())) {
    return;
  }
  const bool caches = static_cast<Call>(script.number) == Call::evalsha;
  script.number = static_cast<std::int64_t>(caches ? Call::eval : Call::eval_ro);
  script.args[0] = *attached_;
  // A transaction may never run. Outside of one, a script without keys can run in any partition.
  if (caches && (slot || transaction.is_open())) {
    mark_sent(transaction.is_open() ? transaction.sent_scripts : session.sent_scripts,
              std::move(entry), *session.account);
  }
}

}  // namespace kvorum::node
