#include "node/replication/leaderless/operation.h"

#include <algorithm>
#include <boost/container/small_vector.hpp>

#include "base/check.h"
#include "commands/arguments.h"
#include "dynamo/records/client_context.h"
#include "kv/commands/execute.h"
#include "kv/commands/lookups.h"
#include "model/dot.h"
#include "model/keys.h"
#include "model/levels/level.h"
#include "model/levels/provided_level.h"
#include "node/base/session/level_sources.h"
#include "node/base/version.h"
#include "node/replication/leaderless/leaderless_reply.h"
#include "node/replication/leaderless/merge_replies.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kLargeReadBytes = std::size_t{64} << 10;
// Per connection, because each may hold almost kLargeReadBytes until it replies.
constexpr std::size_t kMaxStartedReads = 1024;
// Per connection, of its remote requests or their answers. They time out in a slow link's queue.
constexpr std::size_t kMaxRemoteBytes = std::size_t{256} << 10;
constexpr std::size_t kSmallRecordBytes = 512;  // on average

// Without its arguments: what the answer to a request that is with the core needs of it.
void encode_for_answer(const Command& command, Bytes& out) {
  Command bare;
  bare.op = command.op;
  bare.flags = command.flags;
  bare.number = command.number;
  bare.number2 = command.number2;
  encode(bare, out);
}

Command bare_set() {
  Command bare;
  bare.op = Op::kSet;
  return bare;
}

void remember_write(Session& session, PartitionId partition, const dynamo::Result& result) {
  if (result.ended == dynamo::Ended::kDone && result.dot.counter != 0) {
    session.writes.add({partition, result.dot.replica}, {result.dot.counter, result.acks});
  }
}

// Whether every replica syncs a write before it acknowledges it.
bool all_sync(const Keyspace& keyspace) {
  return keyspace.flush_ms == 0 && (!keyspace.transition || keyspace.transition->flush_ms == 0);
}

bool keeps_siblings(const Keyspace* keyspace) {
  return keyspace != nullptr && keyspace->conflict == Conflict::kSiblings;
}

bool returns_whole_values(Op op) { return op == Op::kGet || op == Op::kMGet; }

// A deadline that passes after the quorum has decided must not change the reply.
ReadRow row_of(const dynamo::Result& result, WallMs now) {
  return {&result.row, result.decided_at ? result.decided_at : now};
}

// Whether a change of the policies may change the W of a write.
bool follows_policies(const Terms& terms) {
  return terms.source >= LevelSource::kPrefix ||
         (terms.asked && names_one_count(*terms.asked) && terms.asked->w == 0);
}

}  // namespace

Share share_in(const Terms& terms) {
  return terms.inherited != Share::kCount || !terms.asked ? terms.inherited
                                                          : share_of(*terms.asked);
}

bool LeaderlessOperation::reply_at_once(Session& session, const Command& command) {
  return session.queue.empty() && !terms_.has_blocks && !writes() && read_at_once(session, command);
}

bool LeaderlessOperation::may_follow(Session& session, const Request& ahead) {
  if (ahead.kind != kKind || session.owed > kMaxRemoteBytes ||
      static_cast<const LeaderlessOperation&>(ahead).large_read_ != nullptr) {
    return false;
  }
  if (terms_.in_session) {
    return static_cast<const LeaderlessOperation&>(ahead).may_be_followed_ &&
           is_own_session_write();
  }
  const auto& open = session.leaderless.open;
  if (!writes() && (deps_.leaderless.core().writes_wait() || session.started >= kMaxStartedReads ||
                    open.remote_reads() >= kMaxRemoteReads ||
                    (open.remote_reads() > 0 && deps_.sessions.memory().is_half_full()))) {
    return false;
  }
  const bool reads_first = writes() && mixed_ == nullptr && counts(session).read_before_write() > 0;
  return !open.has_any(ordered_keys(),
                       {.is_read = writes(), .is_remote = true, .reads_first = !reads_first});
}

bool LeaderlessOperation::is_own_session_write() const {
  return terms_.in_session && writes() && keys_.size() == 1 && !terms_.merges &&
         !terms_.has_blocks && !seen_ && deps_.leaderless.core().coordinates(terms_.partition);
}

std::size_t LeaderlessOperation::value_bytes(const Keyspace& keyspace,
                                             const Command& command) const {
  std::size_t bytes = 0;
  // Tables of small records in memory are spared the lookup. A command on a collection usually
  // returns a small part of it.
  const auto* first = deps_.leaderless.core().table(terms_.partition);
  if (first == nullptr || command.op == Op::kAsk || !kv::needs_values(command) ||
      (first->cold() == 0 && first->row_bytes() < kSmallRecordBytes * first->rows())) {
    return bytes;
  }
  each_key(command, [&](ByteView key) {
    const auto* table = deps_.leaderless.core().table(keyspace.partition_of(slot_of(key)));
    bytes += table != nullptr ? table->item(key).bytes : 0;
  });
  return bytes;
}

Result<void> LeaderlessOperation::start(Session& session, const Command& command) {
  if (auto sure = deps_.fencing.check_doubt(); !sure) {  // since it was routed
    return sure;
  }
  const auto bytes =
      writes() || terms_.has_blocks ? 0 : value_bytes(*deps_.keyspaces.of(session), command);
  if (bytes < kLargeReadBytes) {
    const auto write_bytes = writes() ? request_bytes(command) : 0;  // begin() may free the command
    auto begun = begin(session, command);
    if (use_.is_remote) {
      auto& owed = session.queue[session.started - 1].owed;
      owed = writes() ? write_bytes : deps_.leaderless.requests().remote_read_bytes();
      session.owed += owed;
    }
    return begun;
  }
  large_read_ = std::make_unique<LargeRead>(LargeRead{bytes});
  if (saved_command.empty()) {
    encode(command, saved_command);
  }
  return {};
}

bool LeaderlessOperation::is_large_read_done(Session& session) {
  if (!large_read_->waits) {
    return deps_.leaderless.requests().done(id_);
  }
  if (deps_.sessions.has_room(session) && deps_.sessions.has_memory(session, large_read_->bytes)) {
    large_read_->waits = false;
    large_read_->charge = {*session.account, MemoryKind::kRequests, large_read_->bytes};
    CHECK(begin(session, decoded(saved_command)).has_value());
    deps_.runtime.continue_at_once();
  }
  return false;
}

std::optional<Error> LeaderlessOperation::cancel(Session& session) {
  return waits_for_memory() ? std::optional(session.account->memory().refuse()) : std::nullopt;
}

Result<void> LeaderlessOperation::begin(Session& session, const Command& command) {
  if (writes() && table_version_ != deps_.leaderless.table().version && follows_policies(terms_)) {
    raise_to_current_policies(session, command);
  }
  const auto& keyspace = *deps_.keyspaces.of(session);
  syncs_ = all_sync(keyspace);
  std::function<Counts(std::size_t)> counts_of;
  if (mixed_ != nullptr) {
    counts_of = [this, &session](std::size_t key) {
      return counts(session, mixed_->levels[mixed_->of_key[key]]);
    };
  }
  auto& requests = deps_.leaderless.requests();
  const auto now = deps_.clock.now();
  if (terms_.has_blocks) {
    auto blocks = KeyBlocks::of(command, deps_.scripts, now.wall);
    if (!blocks) {
      return std::unexpected(std::move(blocks.error()));
    }
    blocks_ = std::move(*blocks);
    if (is_local()) {
      return {};
    }
  }
  if (followed_ != nullptr) [[unlikely]] {
    locate_followed_keys(command);
  }
  if (terms_.has_blocks) {
    id_ = requests.begin(session.id, keyspace, blocks_->blocks(), writes(), counts(session), now,
                         counts_of);
  } else if (is_own_session_write()) {
    begin_own_session_write(session, command, now);
  } else if (mixed_ != nullptr) {
    id_ = requests.begin(session.id, keyspace, command, counts(session), seen_, now, counts_of);
  } else {
    begin_in_core(session, keyspace, command, counts(session), now);
  }
  if (version_) {
    if (saved_command.size() >= kLargeReadBytes) {
      Bytes().swap(saved_command);
    }
    return {};
  }
  const auto& request = requests.request(id_);
  use_ = {!request.write, request.remote, request.reads_first};
  if (use_.any()) {
    session.leaderless.open.add(ordered_keys(), use_);
  }
  if (saved_command.empty()) {
    encode_for_answer(command, saved_command);
  } else if (saved_command.size() >= kLargeReadBytes && blocks_ == nullptr) {
    Bytes bare;
    encode_for_answer(command, bare);
    saved_command.swap(bare);  // `command` points into the old one
  }
  return {};
}

void LeaderlessOperation::begin_in_core(const Session& session, const Keyspace& keyspace,
                                        const Command& command, const Counts& counts, Now now) {
  auto& requests = deps_.leaderless.requests();
  id_ = command.op == Op::kSet && !seen_ && keyspace.conflict == Conflict::kLww
            ? requests.begin_set(session.id, terms_.partition, command, counts, now, version_)
            : requests.begin(session.id, keyspace, command, counts, seen_, now);
}

// The session's token lacks the open writes ahead of this one until they reply. An open write can
// be a cause only if it waits for nothing but this node's log: no read reports the loss of one that
// still waits for another replica (unconfirmed.h).
void LeaderlessOperation::begin_own_session_write(const Session& session, const Command& command,
                                                  Now now) {
  const auto& core = deps_.leaderless.core();
  const auto& keyspace = *deps_.keyspaces.of(session);
  auto token = session.leaderless.token;
  auto own = counts(session);
  own.since = &token;
  if (session.started > 1) {
    core.note_own_writes(token);
    own.is_effect = keyspace.causal;
  }
  const auto before = core.last_counter(terms_.partition);
  begin_in_core(session, keyspace, command, own, now);
  const bool needs_others = own.w > 1 || own.share != Share::kCount || keyspace.current_w() > 1;
  may_be_followed_ = core.last_counter(terms_.partition) != before &&
                     (!keyspace.causal || (!needs_others && core.may_hold_effects()));
}

void LeaderlessOperation::raise_to_current_policies(const Session& session,
                                                    const Command& command) {
  const auto& keyspace = *deps_.keyspaces.of(session);
  std::uint8_t w = 1;
  bool strict = false;
  each_key(command, [&](ByteView key) {
    const auto* policy = keyspace.prefixes.match(key);
    const auto* user = session.login.user;
    const auto* level = terms_.source < LevelSource::kPrefix ? &*terms_.asked
                        : policy != nullptr                  ? &policy->level
                        : user != nullptr && user->level     ? &*user->level
                                                             : nullptr;
    const auto inherit = [&] {
      const auto sources = level_sources(session, policy, *level);
      return provided_with_inherited_count(keyspace, *level, sources, true)
          .transform([](const InheritedLevel& inherited) { return inherited.met; });
    };
    const auto met = level == nullptr          ? provided_by_default(keyspace)
                     : names_one_count(*level) ? inherit()
                                               : provided_leaderless(keyspace, *level);
    w = met ? std::max(w, met->w) : w;
    if (met &&
        (terms_.source >= LevelSource::kPrefix || (names_one_count(*level) && level->w == 0))) {
      w = std::max(w, provided_in_transition(keyspace, key, level, *met).w);
    }
    strict = strict || (met && !met->sloppy);
  });
  const auto raise = [w, strict](Terms& terms) {
    if (w > terms.met.w || (strict && terms.met.sloppy)) {
      terms.met.w = std::max(w, terms.met.w);
      terms.met.sloppy = terms.met.sloppy && !strict;
      terms.asked.reset();
      terms.inherited = Share::kCount;
    }
  };
  raise(terms_);
  if (mixed_ != nullptr) {
    std::ranges::for_each(mixed_->levels, raise);
  }
}

void LeaderlessOperation::reply_local(Session& session) {
  auto& reply = deps_.sessions.reply(session);
  if (terms_.with_receipt) {
    reply.array(2);
  }
  blocks_->reply({}, reply);
  session.receipt = receipt();
  session.receipt.leaderless = true;
  session.receipt.path = Path::kLocal;
  session.receipt.coordinator = deps_.runtime.self();
  session.leaderless.context.clear();
  session.leaderless.waited_for.clear();
  if (terms_.with_receipt) {
    deps_.tokens.reply_receipt(session, reply);
  }
}

const CoreRequests::Progress& LeaderlessOperation::progress() {
  auto& requests = deps_.leaderless.requests();
  return version_ ? requests.request_of_member(id_, *version_) : requests.request(id_);
}

void LeaderlessOperation::reply(Session& session) {
  if (is_local()) {
    return reply_local(session);
  }
  if (use_.any()) {
    session.leaderless.open.remove(ordered_keys(), use_);
  }
  const auto command = version_ ? bare_set() : decoded(saved_command);
  const auto* keyspace = deps_.keyspaces.of(session);
  const auto& request = progress();
  const auto now = writes() ? WallMs() : deps_.tokens.time_of(session, terms_);
  const auto limit = deps_.runtime.options().kv.command_memory_bytes;
  auto& reply = deps_.sessions.reply(session);
  if (terms_.with_receipt) {
    reply.array(2);
  }
  fill_receipt(session, keyspace, request.results);
  if (const auto failed = failure_of(command, request.results)) {
    session.receipt.outcome = outcome_of(failed->code);
    session.receipt.path = Path::kNone;
    reply.error(*failed);
    if (is_timeout(failed->code)) {
      session.note_timeout();
    }
  } else if (writes()) {
    auto target = request.partitions.rbegin();
    for (const auto& result : request.results) {
      remember_write(session, request.partitions.empty() ? terms_.partition : *target++, result);
    }
    blocks_ != nullptr ? blocks_->reply({request.results.data(), request.results.size()}, reply)
    : terms_.merges    ? reply_merged(command, request, limit, reply)
                       : reply_written(command, request.results, reply);
  } else if (blocks_ != nullptr) {
    blocks_->reply({request.results.data(), request.results.size()}, reply);
  } else if (terms_.merges) {
    reply_merged(command, request, limit, reply);
    if (auto* const lookups = deps_.runtime.options().kv.lookups) {
      for (const auto& result : request.results) {
        lookups->count(result.existed);
      }
    }
  } else {
    boost::container::small_vector<ReadRow, 4> rows;
    std::size_t bytes = 0;
    for (const auto back : request.from_end) {
      rows.push_back(row_of(request.results[request.results.size() - 1 - back], now));
      const auto* const newest = look(*rows.back().row, rows.back().time).newest;
      bytes += newest != nullptr && command.op == Op::kMGet ? newest->value.size() : 0;
    }
    if (rows.empty()) {
      rows.push_back(row_of(request.results.front(), now));
    }
    if (keeps_siblings(keyspace) && request.results.size() == 1) {
      session.leaderless.context = dynamo::context_of_read(
          *rows.front().row, returns_whole_values(command.op) && bytes <= limit, rows.front().time);
    }
    bytes > limit ? reply.error(kv::over_memory_limit(limit))
                  : reply_rows(command, rows, deps_.clock.offset(), reply);
    if (auto* const lookups = deps_.runtime.options().kv.lookups) {
      for (const auto& [row, time] : rows) {
        lookups->count(look(*row, time).count > 0);
      }
    }
  }
  deps_.leaderless.requests().on_replied(id_);
  if (terms_.with_receipt) {
    deps_.tokens.reply_receipt(session, reply);
  }
}

std::optional<Error> LeaderlessOperation::on_keyspace_dropped(Session&, bool started) {
  return started && !waits_for_memory() ? std::nullopt : std::optional(deps_.keyspaces.missing());
}

LwwPosition LeaderlessOperation::position_in(const Session& session, PartitionId partition,
                                             const Terms& terms, bool is_write) const {
  const auto* keyspace = deps_.keyspaces.of(session);
  const auto epoch = deps_.leaderless.core().epoch(partition);
  const bool is_in_one_epoch = epoch && handshakes_ == deps_.leaderless.handshakes() &&
                               table_version_ == deps_.leaderless.table().version;
  if (keyspace == nullptr || !is_in_one_epoch) {
    return {};
  }
  const auto& met = terms.met;
  const auto quorum = quorum_of(is_write ? met.w : met.r, share_in(terms), keyspace->n);
  return {0, *epoch, static_cast<std::uint8_t>(met.sloppy ? 0 : quorum), keyspace->n};
}

Counts LeaderlessOperation::counts(const Session& session, const Terms& terms) const {
  const auto& met = terms.met;
  return {met.w,
          met.r,
          met.sloppy,
          terms.in_session ? &session.leaderless.token : nullptr,
          terms.catches_up,
          share_in(terms),
          terms_.has_blocks || terms_.decides_locally};
}

bool LeaderlessOperation::read_at_once(Session& session, const Command& command) {
  const auto* keyspace = deps_.keyspaces.of(session);
  // A placement that came after the level was resolved may have more replicas.
  if (terms_.met.r != 1 || (keyspace->n > 1 && share_in(terms_) != Share::kCount)) {
    return false;
  }
  if (deps_.sessions.memory().is_half_full() &&
      value_bytes(*keyspace, command) >= kLargeReadBytes) {
    return false;  // it has to wait for client memory
  }
  if (terms_.merges) {
    return query_at_once(session, command);
  }
  if (command.args.size() != 1) {
    return false;
  }
  const bool values = command.op == Op::kGet || command.op == Op::kMGet ||
                      command.op == Op::kStrLen || command.op == Op::kGetRange;
  const auto* row = deps_.leaderless.requests().read_here(terms_.partition, command.args[0],
                                                          counts(session), values);
  if (row == nullptr) {
    return false;
  }
  const auto now = deps_.tokens.time_of(session, terms_);
  auto& reply = deps_.sessions.reply(session);
  if (terms_.with_receipt) {
    reply.array(2);
  }
  const ReadRow read{row, now};
  reply_rows(command, {&read, 1}, deps_.clock.offset(), reply);
  auto& receipt = session.receipt;
  receipt = this->receipt();
  receipt.leaderless = true;
  receipt.path = Path::kLocal;
  receipt.replicas = 1;
  receipt.coordinator = deps_.runtime.self();
  const auto live = look(*row, now);
  receipt.siblings = live.count;
  receipt.dot = live.newest == nullptr ? Dot{} : live.newest->dot;
  receipt.tag = live.newest == nullptr ? 0 : live.newest->tag;
  hit = live.count > 0;
  if (followed_ != nullptr) [[unlikely]] {
    note_version(session, *row, {}, followed_->keys.front());
  }
  if (keeps_siblings(keyspace)) {
    session.leaderless.context =
        dynamo::context_of_read(*row, returns_whole_values(command.op), now);
  } else {
    session.leaderless.context = row->context;
  }
  session.leaderless.waited_for.clear();
  deps_.tokens.on_read(session, terms_, *row, now);
  session.leaderless.context_key = context_key(session.keyspace);
  if (terms_.with_receipt) {
    deps_.tokens.reply_receipt(session, reply);
  }
  return true;
}

bool LeaderlessOperation::query_at_once(Session& session, const Command& command) {
  const auto* result = deps_.leaderless.requests().query_here(terms_.partition, command,
                                                              counts(session), deps_.clock.now());
  if (result == nullptr || result->ended != dynamo::Ended::kDone) {
    return false;
  }
  auto& reply = deps_.sessions.reply(session);
  if (terms_.with_receipt) {
    reply.array(2);
  }
  fill_receipt(session, deps_.keyspaces.of(session), {result, 1});
  session.receipt.path = Path::kLocal;
  session.receipt.replicas = 1;
  session.receipt.coordinator = deps_.runtime.self();
  hit = result->existed;
  reply_merged(command, *result, reply);
  if (terms_.with_receipt) {
    deps_.tokens.reply_receipt(session, reply);
  }
  return true;
}

std::uint64_t LeaderlessOperation::context_key(KeyspaceId keyspace) const {
  const auto is_first = [this](std::uint64_t key) { return key == keys_.front(); };
  return !keys_.empty() && std::ranges::all_of(keys_, is_first)
             ? dynamo::context_key_hash(keyspace, keys_.front())
             : 0;
}

void LeaderlessOperation::fill_receipt(Session& session, const Keyspace* keyspace,
                                       std::span<const dynamo::Result> results) {
  const auto& result = results.front();
  auto& receipt = session.receipt;
  receipt = this->receipt();
  receipt.leaderless = true;
  receipt.merges = terms_.merges;
  receipt.decided_locally = terms_.decides_locally;
  receipt.path = Path::kCoordinator;
  receipt.coordinator = result.coordinator;
  receipt.durable =
      deps_.runtime.options().durable && syncs_ && keyspace != nullptr && all_sync(*keyspace);
  receipt.wrote = writes() && result.dot.counter != 0;
  const auto now = deps_.tokens.time_of(session, terms_);
  const auto live = look(result.row, row_of(result, now).time);
  receipt.siblings = live.count;
  receipt.dot = receipt.wrote ? result.dot : live.newest == nullptr ? Dot{} : live.newest->dot;
  receipt.tag = writes() || live.newest == nullptr ? 0 : live.newest->tag;
  if (followed_ != nullptr) [[unlikely]] {
    note_versions(session, results);
  }
  receipt.replicas = 255;
  session.leaderless.waited_for.clear();
  for (const auto& one : results) {  // of several keys: what all of them got
    receipt.replicas = std::min(receipt.replicas, static_cast<std::uint8_t>(one.acks));
    receipt.stand_ins = receipt.stand_ins || one.stand_ins;
    receipt.refilling = receipt.refilling || one.refilling;
    session.leaderless.waited_for.insert(session.leaderless.waited_for.end(), one.asked.begin(),
                                         one.asked.end());
    if (one.ended == dynamo::Ended::kDone && writes()) {
      deps_.tokens.on_write(session, one.row, now);
      if (terms_.merges) {  // the reply shows what the write has seen
        deps_.tokens.on_read(session, terms_, one.row, now);
      }
      receipt.durable = receipt.durable && one.synced;  // it may have begun before an ALTER
    } else if (one.ended == dynamo::Ended::kDone) {
      deps_.tokens.on_read(session, terms_, one.row, now);
      for (const Dot& dot : one.exposed) {
        session.leaderless.token.seen.add(dot);
      }
    }
  }
  session.leaderless.context_key = context_key(session.keyspace);
  if (!keeps_siblings(keyspace)) {
    session.leaderless.context = result.row.context;
  } else if (writes() && results.size() == 1) {
    session.leaderless.context = dynamo::context_of_write(result, seen_, now);
  } else {  // until a read of one key has returned its values
    session.leaderless.context = dynamo::nothing_seen();
  }
}

}  // namespace kvorum::node
