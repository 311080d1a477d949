#include "node/replication/scripts/change.h"

#include <algorithm>

#include "base/mutant.h"
#include "model/cluster/meta.h"
#include "model/keyspaces/partitions.h"
#include "node/replication/ordered/partition.h"
#include "rdb/payload.h"

namespace kvorum::node {
namespace {

// Group 0 applies an entry without yielding.
constexpr std::size_t kMaxCatalogEntryBytes = std::size_t{64} << 20;
constexpr Duration kOtherDatabasesTimeout = 1s;

// Without trailing blanks and enclosing quotes, unless nothing else is left.
ByteView plain_library_name(ByteView literal) {
  auto name = literal.substr(0, literal.find_last_not_of("\t\r") + 1);
  if (name.size() > 2 && name.front() == name.back() &&
      (name.front() == '"' || name.front() == '\'')) {
    name = name.substr(1, name.size() - 2);
  }
  return name.empty() ? literal : name;
}

}  // namespace

bool ScriptChange::may_follow(Session& session, const Request& ahead) {
  const auto* const change = is_pipelined_ ? dynamic_cast<const ScriptChange*>(&ahead) : nullptr;
  return change != nullptr && change->is_pipelined_ && session.started < kMaxPipelinedLoads;
}

Result<void> ScriptChange::start(Session& session, const Command& command) {
  op_ = command.op;
  replaces_ = command.has(kIfPresent);
  if (op_ == Op::kLoadLibrary && command.number != 0) {
    restores_ = static_cast<RestorePolicy>(command.number);
    if (auto submitted = submit_payload(session, command.args[0]); !submitted) {
      return submitted;
    }
  } else if (op_ == Op::kLoadScript || op_ == Op::kLoadLibrary) {
    if (auto fits = check_entry_size(command.args[0].size()); !fits) {
      return fits;
    }
    jobs_ = {
        scripts_.checker.submit({session.id, Bytes(command.args[0]), op_ == Op::kLoadLibrary})};
  } else if (!command.args.empty()) {
    deleted_ = command.args[0];
  }
  if (is_cached_load()) {
    timeout = kOtherDatabasesTimeout;
  }
  return op_ == Op::kLoadScript ? Result<void>() : start_read_rounds(session);
}

// This node has to know all libraries of version 5. It also refuses the change, instead of leaving
// it half done, if a partition is unavailable.
Result<void> ScriptChange::start_read_rounds(const Session& session) {
  for (const auto* placed : deps_.metadata.placed_keyspaces()) {
    for (const auto id : partitions_of(*placed)) {
      if (!scripts_.groups.leadership(id).leader) {
        return std::unexpected(scripts_.groups.no_leader(id));
      }
    }
  }
  for (const auto& [id, target] : scripts_.partitions) {
    if (!target->is_resident()) {
      continue;
    }
    if (auto serves = scripts_.quarantine.check(id); !serves) {
      return serves;
    }
    read_rounds_[id] = target->read_index().request(session.id, deps_.runtime.now().mono);
  }
  return {};
}

Result<void> ScriptChange::check_entry_size(std::size_t bytes) const {
  if (bytes > kMaxCatalogEntryBytes) {
    return fail(ErrorCode::kTooLong, "one command can load at most {} bytes of code",
                kMaxCatalogEntryBytes);
  }
  return {};
}

// Replicas may have different limits, so the entry carries this node's.
void ScriptChange::propose_addition(const Session& session, Command command) {
  mark_version7(command);
  command.number2 = static_cast<std::int64_t>(kv::script_memory_limit(deps_.runtime.options().kv));
  deps_.meta.propose(command, session.id);
}

Result<void> ScriptChange::submit_payload(const Session& session, ByteView payload) {
  auto texts = rdb::open_library_payload(payload, kMaxCatalogEntryBytes);
  if (!texts) {
    return std::unexpected(texts.error());
  }
  for (auto& text : *texts) {
    if (auto fits = check_entry_size(text.size()); !fits) {
      return fits;
    }
    jobs_.push_back(scripts_.checker.submit({session.id, std::move(text), true}));
  }
  return {};
}

bool ScriptChange::ready(Session& session) {
  propose_checked(session);
  // A fence behind a seal is never applied, and the children inherit the cached scripts.
  const auto is_replaced = [this](PartitionId id) {
    return deps_.metadata.keyspaces().successor_of(id) != nullptr;
  };
  if (phase_ == Phase::kFencing && std::ranges::any_of(unfenced_, is_replaced)) {
    unfenced_.clear();
    phase_ = Phase::kApplied;
  }
  // By then the partitions of all keyspaces that were created before the change are open.
  if (phase_ == Phase::kApplied && deps_.metadata.seen() != deps_.meta.machine().applied()) {
    deps_.runtime.yield(session.id);
  } else if (phase_ == Phase::kApplied) {
    propose_fences();
    // The last one wakes this request, so that it notices when its own keyspace is done.
    std::stable_partition(unfenced_.begin(), unfenced_.end(),
                          [this](PartitionId id) { return !is_own(id); });
    phase_ = Phase::kFencing;
  }
  if (phase_ == Phase::kFencing) {
    std::erase_if(unfenced_, [this](PartitionId id) { return is_fenced(id); });
    if (unfenced_.empty() && terms_.merges) {  // a leaderless partition has no log for a fence
      announce(session, static_cast<std::uint64_t>(fence_.number));
      phase_ = Phase::kAnnouncing;
    } else if (unfenced_.empty()) {
      phase_ = Phase::kDone;
    } else {
      deps_.metadata.is_placed(unfenced_.back())
          ? scripts_.groups.wake_on_report(session.id)
          : scripts_.partitions.wake_after_apply(unfenced_.back(), session.id);
      if (may_stop_waiting()) {
        timeout = kOtherDatabasesTimeout;
      }
    }
  }
  return phase_ == Phase::kDone ||
         (phase_ == Phase::kAnnouncing && deps_.queries.settled(session.id));
}

bool ScriptChange::is_checked() {
  while (!read_rounds_.empty()) {
    const auto [id, round] = *read_rounds_.begin();
    auto* const target = scripts_.partitions.find(id);
    if (target != nullptr && target->read_index().confirmed() < round) {
      return false;
    }
    read_rounds_.erase(id);
  }
  return jobs_.empty() || jobs_.back()->result.has_value();
}

// The checker finishes its jobs in order.
void ScriptChange::propose_checked(const Session& session) {
  const auto change_at = [&session](std::size_t i) -> ScriptChange& {
    auto* const change = session.queue[i].as<MetadataChange>();
    CHECK(change != nullptr, "another request has started behind a change of the scripts");
    return static_cast<ScriptChange&>(*change);
  };
  if (auto& last = change_at(session.started - 1);
      last.phase_ != Phase::kChecking || !last.is_checked()) {
    return;
  }
  for (std::size_t i = 0; i < session.started; ++i) {
    if (auto& change = change_at(i); change.phase_ == Phase::kChecking) {
      change.phase_ = Phase::kProposed;
      if (const auto sent = change.propose_change(session); !sent) {
        change.recorder_.error(sent.error());
        change.phase_ = Phase::kDone;
      }
    }
  }
}

Result<void> ScriptChange::propose_change(const Session& session) {
  for (const auto& job : jobs_) {
    if (!*job->result) {
      return std::unexpected(job->result->error());
    }
  }
  if (op_ == Op::kLoadLibrary) {
    return restores_ ? propose_restore(session) : propose_library(session);
  }
  if (jobs_.empty()) {
    propose_removal(session);
  } else {
    const auto& job = *jobs_.front();
    propose_addition(session, {.op = Op::kCatalogScript, .args = {job.id, job.text}});
  }
  return {};
}

// A library that an earlier release stored keeps its literal name, so that its text can replace it.
script::Library ScriptChange::library_of(const ScriptChecker::Job& job) const {
  auto library = **job.result;
  if (!scripts_.directory.catalog().libraries().contains(library.name) &&
      !old_libraries().contains(library.name)) {
    library.name = Bytes(plain_library_name(library.name));
  }
  return library;
}

Result<void> ScriptChange::propose_restore(const Session& session) {
  const auto old = old_libraries();
  auto retired = restores_ == RestorePolicy::kFlush ? old : std::set<Bytes>();
  std::vector<Bytes> args(1);
  std::size_t bytes = 0;
  for (const auto& job : jobs_) {
    const auto content = library_of(*job);
    bytes += args.emplace_back(kv::CheckedLibrary{job->id, job->text, content}.encode()).size();
    if (old.contains(content.name) && restores_ == RestorePolicy::kAppend) {
      return fail(ErrorCode::kGeneric, "Library {} already exists", content.name);
    }
    if (old.contains(content.name)) {
      retired.insert(content.name);
    }
    if (!check_entry_size(args.back().size()) || bytes > kMaxCatalogEntryBytes) {
      return fail(ErrorCode::kTooLong);
    }
  }
  for (const auto& name : retired) {
    put_bytes(args[0], name);
  }
  propose_addition(session,
                   {.op = Op::kCatalogRestore,
                    .number = static_cast<std::int64_t>(restores_.value_or(RestorePolicy::kAppend)),
                    .args = {args.begin(), args.end()}});
  return {};
}

Result<void> ScriptChange::propose_library(const Session& session) {
  const auto& job = *jobs_.front();
  const auto content = library_of(job);
  const auto encoded = kv::CheckedLibrary{job.id, job.text, content}.encode();
  if (auto fits = check_entry_size(encoded.size()); !fits) {
    return fits;
  }
  Command command{.op = Op::kCatalogLibrary, .args = {encoded}};
  command.flags = replaces_ ? kIfPresent : 0;
  const auto old = old_libraries();
  if (old.contains(content.name)) {
    if (!replaces_) {
      return fail(ErrorCode::kGeneric, "Library '{}' already exists", content.name);
    }
    command.args.emplace_back(content.name);
  }
  // An old library of this database would hide the new function.
  if (const auto* const own = scripts_.partitions.find(terms_.partition)) {
    for (const auto& function : content.functions) {
      const auto* const other = own->machine().scripts().find_function(function.name);
      if (other != nullptr && other->content.name != content.name &&
          old.contains(other->content.name)) {
        return fail(ErrorCode::kGeneric, "Function {} already exists", function.name);
      }
    }
  }
  propose_addition(session, std::move(command));
  return {};
}

void ScriptChange::propose_removal(const Session& session) {
  const auto removal = op_ == Op::kForgetScripts ? kv::Removal::kScripts
                       : deleted_                ? kv::Removal::kLibrary
                                                 : kv::Removal::kLibraries;
  Command command{.op = Op::kCatalogRemove,
                  .number = static_cast<std::int64_t>(removal),
                  .number2 = deps_.metadata.keyspaces().next_partition.value(),
                  .args = {deleted_ ? ByteView(*deleted_) : ByteView()}};
  const auto old = old_libraries();
  for (const auto& name : old) {
    if (removal == kv::Removal::kLibraries || name == deleted_) {
      command.args.emplace_back(name);
    }
  }
  deps_.meta.propose(command, session.id);
}

std::set<Bytes> ScriptChange::old_libraries() const {
  std::set<Bytes> names;
  for (const auto& [id, group] : scripts_.groups.all()) {
    for (Reader reader(group.old_libraries); reader.ok() && !reader.done();) {
      if (Bytes name(reader.bytes());
          !scripts_.directory.catalog().catalog_state().retired.contains(name)) {
        names.insert(std::move(name));
      }
    }
  }
  scripts_.directory.each_partition([&](const kv::Scripts& scripts) {
    for (const auto& [name, library] : scripts.libraries()) {
      if (!scripts.is_retired(name)) {
        names.insert(name);
      }
    }
    return false;
  });
  return names;
}

void ScriptChange::accept_repetition() {
  const auto& libraries = scripts_.directory.catalog().libraries();
  const auto is_loaded = [&](const auto& job) {
    const auto found = libraries.find(library_of(*job).name);
    return found != libraries.end() && found->second.id == job->id;
  };
  if (deleted_ ? !libraries.contains(*deleted_)
               : op_ == Op::kLoadLibrary && std::ranges::all_of(jobs_, is_loaded)) {
    reply_.clear();
    deleted_ || restores_ ? recorder_.status("OK")
                          : recorder_.bulk(library_of(*jobs_.front()).name);
  }
}

void ScriptChange::on_applied(Session& session) {
  if (may_repeat_ && kv::is_recorded_error(reply_)) {
    accept_repetition();
  }
  fence_.number = scripts_.directory.catalog().catalog_state().revision;
  phase_ = Phase::kApplied;
  deps_.runtime.wake(session.id);
}

// Also after an error: a client that reads "already exists" expects its next FCALL to work.
void ScriptChange::propose_fences() {
  const auto& catalog = scripts_.directory.catalog().catalog_state();
  index_ = deps_.meta.machine().applied();
  fence_.op = Op::kCatalogFence;
  fence_.number2 = op_ == Op::kForgetScripts ? catalog.flushed_at : 0;
  for (const auto& [id, target] : scripts_.partitions) {
    if (!deps_.metadata.is_placed(id) && !is_fenced(id)) {
      scripts_.directory.propose_fence(*target, fence_.number2);
      unfenced_.push_back(id);
    }
  }
  if (KVORUM_MUTANT(kSkipPlacedFence)) {
    return;
  }
  for (const auto* placed : deps_.metadata.placed_keyspaces()) {
    const auto ids = partitions_of(*placed);  // their leaders propose the fences
    unfenced_.insert(unfenced_.end(), ids.begin(), ids.end());
  }
}

bool ScriptChange::is_fenced(PartitionId id) const {
  if (deps_.metadata.is_placed(id)) {
    const auto* const group = scripts_.groups.find(id);
    return group != nullptr && group->fence >= fence_.number && group->flushed_at >= fence_.number2;
  }
  const auto* const target = scripts_.partitions.find(id);
  if (target == nullptr || id == kMetaPartition || KVORUM_MUTANT(kSkipFence)) {
    return true;
  }
  const auto& state = target->machine().scripts().catalog_state();
  return state.revision >= fence_.number && state.flushed_at >= fence_.number2;
}

bool ScriptChange::is_own(PartitionId id) const {
  const auto* const own = deps_.metadata.keyspace_of(terms_.partition);
  return own != nullptr && own->has(id);
}

// Another database that is unavailable does not fail SCRIPT LOAD. At worst it replies NOSCRIPT.
bool ScriptChange::may_stop_waiting() const {
  return op_ == Op::kLoadScript && !is_own(unfenced_.back());
}

// Long work in a partition delays its fence and its ReadIndex round.
std::optional<Instant> ScriptChange::awaited_progress() const {
  if (phase_ == Phase::kChecking && !read_rounds_.empty()) {
    const auto* const target = scripts_.partitions.find(read_rounds_.begin()->first);
    return target != nullptr ? target->progress().recent() : std::nullopt;
  }
  const bool waits = phase_ == Phase::kFencing && !may_stop_waiting();
  return waits ? scripts_.partitions.recent_progress(unfenced_) : std::nullopt;
}

std::optional<Error> ScriptChange::cancel(Session& session) {
  if (const auto progress = awaited_progress()) {
    session.stalled = *progress;
    return std::nullopt;
  }
  if (phase_ == Phase::kChecking) {
    return read_rounds_.empty()
               ? Error{ErrorCode::kTimeout, "compiling took too long; nothing was done"}
               : scripts_.groups.no_leader(read_rounds_.begin()->first);
  }
  if (phase_ == Phase::kProposed && is_cached_load()) {
    deps_.meta.outbox().abandon(session.id);
    recorder_.bulk(jobs_.front()->id);
    phase_ = Phase::kDone;
  }
  if (phase_ == Phase::kProposed) {
    return MetadataChange::cancel(session);
  }
  if (ready(session)) {
    return std::nullopt;
  }
  if (phase_ == Phase::kAnnouncing) {
    deps_.queries.give_up(session.id);
    return std::nullopt;
  }
  if (phase_ == Phase::kFencing && may_stop_waiting()) {
    phase_ = Phase::kDone;
    return std::nullopt;
  }
  return Error{ErrorCode::kUnknown,
               "not all databases have confirmed the change; repeat the command"};
}

void ScriptChange::reply(Session& session) {
  // Most changes run one at a time, so the timeout of the next request starts now.
  session.stalled = deps_.runtime.now().mono;
  deps_.queries.take(session.id);
  session.receipt = receipt();
  session.receipt.path = Path::kLog;
  session.receipt.replicas = static_cast<std::uint8_t>(deps_.metadata.voters().size() / 2 + 1);
  session.receipt.durable = deps_.runtime.options().durable;
  if (index_) {
    session.receipt.partition = kMetaPartition;
    session.receipt.index = index_;
    session.see(kMetaPartition, index_);
    session.writes.add_committed(kMetaPartition, index_, deps_.metadata.voters().size());
  }
  auto& reply = deps_.sessions.reply(session);
  if (terms_.with_receipt) {
    reply.array(2);
  }
  kv::replay_own(reply_, reply);
  if (terms_.with_receipt) {
    deps_.sessions.reply_receipt(session.receipt, reply);
  }
}

}  // namespace kvorum::node
