#include "kv/machine/machine.h"

#include <algorithm>
#include <boost/container/static_vector.hpp>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "base/parse.h"
#include "base/work.h"
#include "kv/base/kept_reply.h"
#include "kv/base/number.h"
#include "kv/commands/collections/blocking_pop.h"
#include "kv/commands/execute.h"
#include "kv/commands/memory_limit.h"
#include "kv/commands/opcodes.h"
#include "kv/commands/streams/feed.h"
#include "kv/legacy/rules.h"
#include "kv/machine/evaluation/effects.h"
#include "kv/machine/state.h"
#include "kv/storage/string_value.h"
#include "model/calls.h"

namespace kvorum::kv {
namespace {

// A node's stream is closed for idleness only above this many: a node without writes keeps its
// place, and boots that were replaced can't pile up for ever.
constexpr std::size_t kNodeClients = 1024;
// KV.ONCE clients that may be open at a time; above: kBusy.
constexpr std::size_t kMaxOnceClients = 16384;
// Of prepared commands, what is kept for the next run.
constexpr std::size_t kKeptPrepared = 1024;
constexpr std::size_t kKeptArgs = 64;

bool may_be_numbered(Op op) {
  return !is_once(op) && !opens_or_closes_client(op) && !changes_feed(op);
}

}  // namespace

Machine::Machine(PartitionId partition, const Options& options)
    : state_(std::make_unique<State>(partition, options)) {}
Machine::~Machine() = default;
Machine::Machine(Machine&&) noexcept = default;
Machine& Machine::operator=(Machine&&) noexcept = default;

void Machine::apply(const Entry& entry, Observer& observer) {
  CHECK_EQ(entry.index, state_->applied.next());
  state_->applied = entry.index;
  const auto previous_term = std::exchange(state_->term, entry.term);
  auto& table = state_->table;
  CHECK(table.touched_keys().empty());
  table.collect_touched_keys(true);
  table.deletions().begin_entry(entry.index);
  state_->move_log_time(entry.stamp);
  if (const auto step = ClockStep::of(entry)) {
    CHECK(is_readable_version(step->version),
          "entry {} needs cluster version {}: start a newer program", entry.index.value(),
          step->version);
    state_->cluster_version = std::max(state_->cluster_version, step->version);
    auto stepped = table.clock_offset();
    if (step->offset_ms < stepped.ms) {  // a script's TIME must not fall
      state_->scripts.next_moment(stepped.ordered_script_us(state_->log_time));
    }
    stepped.apply(*step, state_->log_time);
    if (KVORUM_MUTANT(kScriptTimeStops)) {
      stepped.slow_base_us = 0;
    }
    table.set_clock_offset(stepped);
  }
  state_->versions.begin_entry(entry.index, state_->log_time);
  const auto expiry = state_->versions.expiry();
  expire_fields(table, state_->log_time, expiry);
  if (table.feed() != nullptr) [[unlikely]] {
    mark_lost_changes(table, entry, previous_term, expiry, state_->log_time);
    append_expiries(table, expiry, state_->log_time);
  }
  if (entry.type == EntryType::kCommands) {
    state_->apply_runs(*entry.payload, entry.index, observer);
  }
  table.collect_touched_keys(false);
  // Between entries, so that a trial and its entry agree.
  table.set_exact_feed_positions(state_->versions.timed() != Version());
}

void Machine::pass_over(const Entry& entry) {
  CHECK_EQ(entry.index, state_->applied.next());
  state_->applied = entry.index;
  state_->term = entry.term;
}

void Machine::mark_restored() {
  if (const auto* const current = feed()) {
    auto restored = *current;
    restored.is_restored = true;
    state_->table.set_feed(std::make_shared<const Feed>(std::move(restored)));
  }
}

void Machine::set_listener(KeyListener* listener) { state_->table.set_listener(listener); }

void Machine::State::move_log_time(WallMs stamp) {
  log_time = std::max(log_time, stamp);
  table.purge(log_time);
  close_idle_clients();
}

void Machine::State::close_idle_clients() {
  std::int64_t since = 0;
  if (!__builtin_sub_overflow(log_time.value(), options.client_idle_ms, &since)) {
    nodes.close_idle(WallMs(since), kNodeClients);
    once_clients.close_idle(WallMs(since), 0);
  }
}

std::uint64_t Machine::State::next_of(ClientId client) const {
  const auto* known = nodes.find(client);
  return known != nullptr ? known->next : 1;
}

void Machine::State::apply_runs(ByteView payload, Index index, Observer& observer) {
  Reader reader(payload);
  std::size_t position = 0;
  const bool has_due_fields = table.expiring_hashes().is_due(log_time);
  while (!reader.rest().empty()) {
    const auto head = decode_run_head(reader);
    if (!head) {
      return;  // nobody's: where a next run would begin is not known either
    }
    CHECK(is_readable_version(head->version),
          "entry {} of partition {} needs cluster version {}: start a newer program", index.value(),
          partition.value(), head->version);
    cluster_version = std::max(cluster_version, head->version);
    const auto body = reader.take(head->bytes);
    const bool fits = head->count <= kMaxEntryCommands - position;
    const bool is_early = has_due_fields && !legacy::overtakes_due_fields(*head);
    if (!fits || is_early || !prepare(body, head->count)) {
      observer.refused(head->client, next_of(head->client));
      continue;
    }
    if (apply_run(*head, LogPosition::at(index, static_cast<std::uint16_t>(position)), observer)) {
      position += head->count;
    }
  }
}

// Decodes the whole run before any of it is applied. False: the bytes are not `count` commands and
// nothing else.
bool Machine::State::prepare(ByteView body, std::uint32_t count) {
  if (prepared.size() > kKeptPrepared) {
    prepared.resize(kKeptPrepared);
    prepared.shrink_to_fit();
  }
  Reader reader(body);
  for (std::uint32_t i = 0; i < count; ++i) {
    if (i == prepared.size()) {
      prepared.emplace_back();
    }
    auto& command = prepared[i];
    if (command.args.capacity() > kKeptArgs) {
      command = Command();
    }
    if (!kvorum::decode(reader, command)) {
      return false;
    }
    CHECK(is_supported(command),
          "entry {} of partition {} has an unknown opcode: start a newer program", applied.value(),
          partition.value());
    if (cluster_version < kFirstNamedVersion) {
      cluster_version = std::max(cluster_version, version_needed(command));
    }
  }
  return reader.done();
}

void Machine::State::prefetch(std::span<const Command> commands) {
  first_keys.clear();
  for (const auto& command : commands) {
    first_keys.emplace_back(likely_key(command));
  }
  table.prefetch(first_keys);
  if (table.has_large() && commands.size() > 1) {
    prefetch_elements(commands);
  }
}

// Guesses that a hash's field follows the key, and that a member is the last argument.
void Machine::State::prefetch_elements(std::span<const Command> commands) const {
  boost::container::static_vector<Chunks::Prefetch, 2 * Table::kPrefetchKeys> searches;
  const auto run_searches = [&searches] {
    for (bool more = true; std::exchange(more, false);) {
      for (auto& search : searches) {
        more = search.step() || more;
      }
    }
    searches.clear();
  };
  boost::container::static_vector<std::pair<const Large*, const Command*>, Table::kPrefetchKeys>
      scored;
  std::optional<std::uint64_t> key_hash;  // of the last lookup; a collision only wastes a prefetch
  const Large* large = nullptr;
  for (std::size_t i = 0; i < commands.size(); ++i) {
    const auto& args = commands[i].args;
    if (commands[i].op != Op::kCall || args.size() < 2) {
      continue;
    }
    if (std::exchange(key_hash, first_keys[i].hash) != first_keys[i].hash) {
      auto* const link = table.rows().find(first_keys[i]);
      large = link != nullptr && !(*link)->gone() ? table.large(**link) : nullptr;
    }
    if (large == nullptr || is_sequence(large->type()) || has_stream_layout(large->type())) {
      continue;
    }
    const auto name = is_map(large->type()) ? args[1] : args.back();
    if (name.size() <= Table::kShortValueBytes) {
      searches.push_back(large->prefetch(name));
      if (has_scores(large->type()) && large->cold() == 0) {
        scored.emplace_back(large, &commands[i]);
      }
    }
  }
  run_searches();
  // A member of a sorted set leaves the place of its old score, and takes that of the new one.
  for (const auto& [set, command] : scored) {
    const auto& args = command->args;
    const auto member = set->find(args.back());
    const auto call = static_cast<Call>(command->number);
    const auto number = args.size() == 3 && (call == Call::zadd || call == Call::zincrby)
                            ? parse_double(args[1])
                            : std::nullopt;
    if (member) {
      searches.push_back(set->prefetch(member->score));
    }
    if (number) {
      searches.push_back(
          set->prefetch(*number + (call == Call::zincrby && member ? member->score : 0)));
    }
  }
  run_searches();
}

// False: nothing of it was applied.
bool Machine::State::apply_run(const RunHead& head, LogPosition first, Observer& observer) {
  const auto expected = next_of(head.client);
  if (head.first_seq > expected) {
    observer.refused(head.client, expected);
    return false;
  }
  const auto skip = expected - head.first_seq;
  if (skip >= head.count) {
    return false;
  }
  nodes.touch(head.client, log_time).next = head.first_seq + head.count;
  const auto first_version = versions.begin_run(head, first, log_time);
  PopChain pops;
  for (std::size_t i = skip; i < head.count; ++i) {
    const auto at = (i - skip) % Table::kPrefetchKeys;
    if (at == 0) {
      prefetch(std::span(prepared).subspan(i, std::min(Table::kPrefetchKeys, head.count - i)));
    }
    const Version version{first_version.packed + i};
    const auto seq = head.first_seq + i;
    const auto& command = prepared[i];
    work::charge(kCommandNs);
    const auto digest_before = table.digest();
    auto& reply = observer.before(head.client, seq, command);
    pops.admit(command, table) ? execute(command, first_keys[at], {version, reply})
                               : reply.nil_array();
    const bool has_changed = table.digest() != digest_before;
    changes += has_changed ? 1 : 0;
    if (!table.touched_keys().empty()) [[unlikely]] {
      append_changes(table, command, version, log_time);
    }
    observer.after(head.client, seq, {first.packed + i}, has_changed ? version : Version());
  }
  return true;
}

void Machine::State::execute(const Command& command, const KeyRef& first, Place place) {
  if (!well_formed(command)) {
    return place.reply.error({ErrorCode::kGeneric, "malformed command"});
  }
  if (table.feed() != nullptr &&
      refuse_feed_use(command, table, FeedCaller::kDirect, place.reply)) {
    return;
  }
  switch (command.op) {
    case Op::kCreateFeed:
    case Op::kDropFeed:
      return change_feed(command, table, place.version, log_time, place.reply);
    case Op::kFlush:
      if (scripts.missing == nullptr) {  // a script on trial may find more than it will
        flush(command, place.version);
      }
      return place.reply.status("OK");
    case Op::kOpenClient:
    case Op::kCloseClient:
    case Op::kOnce:
    case Op::kUserClient:
    case Op::kUserOnce:
      return execute_for_client(command, place, [&](const Command& inner) {
        Bytes kept;
        ReplyRecorder recorder(kept);
        if (!refuse_feed_use(inner, table, FeedCaller::kNested, recorder)) {
          execute(inner, KeyRef(inner.args.empty() ? ByteView() : inner.args[0]),
                  {place.version, recorder});
        }
        return kept;
      });
    case Op::kEffects:
      return apply_effects(command, place);
    case Op::kExec:
    case Op::kExecWatched:
      return transact(command, place);
    default:
      break;
  }
  if (is_write(command.op)) {
    kv::write(command, {table, value_limit_of(command, options.max_value_bytes), log_time,
                        place.version, place.reply, first, scripts});
  } else {
    // KV.ONCE GET: a read at its place in the log
    kv::read(command, {table, log_time, place.reply, scripts, true});
  }
}

void Machine::State::flush(const Command& command, Version version) {
  if (checkpoint) {
    checkpoint->encoder.encode(INT64_MAX);
  }
  if (!KVORUM_MUTANT(kRewriteAfterFlush)) {
    rewriter.reset();
  }
  child_digests.reset();
  const FeedRestart feed(table);
  garbage.push_back(table.drop(!legacy::flushes_absent_keys(command)));
  feed.start_in(table, version, log_time);
  leave_generation(generation.next());
}

void Machine::State::execute_for_client(const Command& command, Place place,
                                        const RunInner& run_inner) {
  const ClientId id(static_cast<std::uint64_t>(command.number));
  const auto user = once_user(command);
  if (const auto* client = once_clients.find(id); client != nullptr && !client->admits(user)) {
    // A node that has not yet seen the cluster version rise names no user. This may then be the
    // owner's retry of a command that took effect.
    return place.reply.error(
        user.empty() ? Error{ErrorCode::kUnknown, {}}
                     : Error{ErrorCode::kNoPerm, "this KV.ONCE client id belongs to another user"});
  }
  if (is_once(command.op)) {
    once(command, place, run_inner);
    once_clients.recount(id);
  } else if (closes_client(command)) {
    place.reply.integer(once_clients.remove(id) ? 1 : 0);
  } else {
    open_client(id, user, place.reply);
  }
}

void Machine::State::open_client(ClientId id, ByteView user, ReplyWriter& reply) {
  const bool is_new = once_clients.find(id) == nullptr;
  if (is_new && once_clients.size() >= kMaxOnceClients) {
    return reply.error({ErrorCode::kBusy, {}});
  }
  auto& client = once_clients.touch(id, log_time);  // opened again: it keeps what it had
  if (is_new) {
    client.owner = user;
  }
  reply.integer(static_cast<std::int64_t>(id.value()));
}

void Machine::State::once(const Command& command, Place place, const RunInner& run_inner) {
  const auto seq = static_cast<std::uint64_t>(command.number2);
  const auto colon = command.args[1].find(':');
  const auto mark = parse_number<std::uint64_t>(command.args[1].substr(0, colon));
  const auto known_refusal = colon == ByteView::npos
                                 ? std::nullopt
                                 : parse_number<std::uint64_t>(command.args[1].substr(colon + 1));
  Reader reader(command.args[0]);
  Command inner;
  if (command.number2 < 0 || !mark || !kvorum::decode(reader, inner) || !reader.done() ||
      !well_formed(inner) || !may_be_numbered(inner.op)) {
    return place.reply.error({ErrorCode::kGeneric, "malformed command"});
  }
  const ClientId id(static_cast<std::uint64_t>(command.number));
  if (once_clients.find(id) == nullptr) {
    return place.reply.error({ErrorCode::kUnknown, {}});
  }
  auto* const client = &once_clients.touch(id, log_time);
  client->raise_mark(*mark);
  if (seq < client->mark) {
    return place.reply.error({ErrorCode::kUnknown, {}});
  }
  if (const auto refusal = client->refusal_of(seq); refusal != Version()) {
    const auto refused = client->take_refusal(seq);
    if (known_refusal != refusal.packed) {
      client->keep_refusal(seq, refused, place.version);
      return replay_own(refused, place.reply);
    }
  }
  if (const auto kept = client->replies.find(seq);
      kept != client->replies.end() && !KVORUM_MUTANT(kSkipDedup)) {
    CHECK(replay_in_steps(kept->second, place.reply));
    return;
  }
  if (client->replies.size() >= options.once_window || client->bytes >= options.once_bytes) {
    return place.reply.error({ErrorCode::kBusy, {}});
  }
  auto kept = run_inner(inner);
  CHECK(replay_in_steps(kept, place.reply));
  inner.op == Op::kRefuse&& known_refusal ? client->keep_refusal(seq, kept, place.version)
                                          : client->keep(seq, std::move(kept));
}

// No permission is checked for this read, so an id without an owner is nobody's.
void Machine::State::repeat_reply(const Command& command, ReplyWriter& reply) const {
  const auto* client = once_clients.find(ClientId(static_cast<std::uint64_t>(command.number)));
  if (client != nullptr && !client->owner.empty() && client->owner == command.args[0]) {
    const auto seq = static_cast<std::uint64_t>(command.number2);
    if (const auto kept = client->replies.find(seq);
        kept != client->replies.end() && client->refusal_of(seq) == Version()) {
      return replay_own(kept->second, reply);
    }
  }
  reply.error({ErrorCode::kUnknown, Bytes(command.args[1])});
}

RowRead Machine::read(const Command& command, const ReadContext& context,
                      ReplyWriter& reply) const {
  CHECK(!locked_ || KVORUM_MUTANT(kReadUncommitted));
  if (is_write(command.op) || !well_formed(command)) {
    reply.error({ErrorCode::kGeneric, "malformed command"});
    return {};
  }
  if (command.op == Op::kOnceReply) {
    state_->repeat_reply(command, reply);
    return {};
  }
  return read_and_count(
      command, {state_->table, std::max(context.now, state_->log_time), reply, state_->scripts},
      context.lookups);
}

RowRead Machine::get(const KeyRef& key, ReplyWriter& reply) const {
  CHECK(!locked_ || KVORUM_MUTANT(kReadUncommitted));
  return reply_get(state_->table.look(key).row,
                   {state_->table, state_->log_time, reply, state_->scripts});
}

void Machine::prefetch(std::span<const KeyRef> keys) const { state_->table.prefetch(keys); }

std::size_t Machine::value_bytes(const Command& command) const {
  CHECK(!locked_);
  return kv::value_bytes(command, state_->table);
}

std::optional<Bytes> Machine::get(ByteView key) const {
  const auto* row = state_->table.find(key);
  return row != nullptr ? std::optional<Bytes>(StringValue(state_->table, row).read())
                        : std::nullopt;
}

Version Machine::version_of(ByteView key) const {
  CHECK(!locked_ || KVORUM_MUTANT(kReadUncommitted));
  const auto* row = state_->table.find(key);
  return row != nullptr ? row->version() : Version();
}

bool Machine::seems_to_have(ByteView key) const { return state_->table.find(key) != nullptr; }

bool Machine::tracks_deletions() const { return state_->table.deletions().is_tracking(); }

void Machine::each(const std::function<void(ByteView, ByteView)>& visit) const {
  std::vector<const Row*> rows;
  for (std::uint64_t position = 0; position < Rows::kEnd;) {
    rows.clear();
    state_->table.rows().next_bucket(position, rows);
    for (const auto* row : rows) {
      if (!row->gone()) {
        visit(row->key(), StringValue(state_->table, row).read());
      }
    }
  }
}

std::uint64_t Machine::next_of(ClientId client) const { return state_->next_of(client); }

Version Machine::refusal_of(ClientId client, std::uint64_t seq) const {
  const auto* known = state_->once_clients.find(client);
  return known != nullptr ? known->refusal_of(seq) : Version();
}

const Table& Machine::table() const { return state_->table; }
const Feed* Machine::feed() const { return state_->table.feed().get(); }
Index Machine::applied() const { return locked_ ? locked_->applied : state_->applied; }
Term Machine::applied_term() const { return locked_ ? locked_->term : state_->term; }
WallMs Machine::log_time() const { return locked_ ? locked_->log_time : state_->log_time; }
ClockOffset Machine::clock_offset() const { return state_->table.clock_offset(); }
Version Machine::last_version() const {
  return locked_ ? locked_->last_version : state_->versions.last(state_->applied);
}
bool Machine::has_kept_script() const {
  return state_->scripts.last_kept() > state_->versions.expiry();
}
std::size_t Machine::size() const { return locked_ ? locked_->size : state_->table.size(); }
std::optional<WallMs> Machine::next_deadline() const {
  return locked_ ? locked_->next_deadline : state_->table.next_deadline();
}
const Expiring& Machine::expiring() const {
  return locked_ ? locked_->expiring : state_->table.expiring();
}
std::size_t Machine::expiring_hashes() const {
  return locked_ ? locked_->expiring_hashes : state_->table.expiring_hashes().size();
}
std::uint64_t Machine::changes() const { return state_->changes; }
std::uint64_t Machine::expired() const { return state_->table.expired(); }
std::uint64_t Machine::digest() const { return locked_ ? locked_->digest : state_->table.digest(); }
bool Machine::take_digest_mismatch() { return std::exchange(state_->digest_mismatch, false); }
std::size_t Machine::count_due(WallMs now, std::size_t limit) const {
  return state_->table.due_keys(now, limit).size();
}
const Scripts& Machine::scripts() const { return state_->scripts; }
std::uint64_t Machine::script_steps() const { return state_->scripts.steps; }
Generation Machine::generation() const { return state_->generation; }

std::size_t Machine::key_bytes() const { return state_->table.key_bytes(); }

bool Machine::has_once_client(ClientId id) const {
  return state_->once_clients.find(id) != nullptr;
}

std::size_t Machine::once_bytes() const { return state_->once_clients.reply_bytes(); }

std::size_t Machine::once_bytes(ClientId id) const {
  const auto* const client = state_->once_clients.find(id);
  return client != nullptr ? client->reply_bytes() : 0;
}

std::size_t Machine::memory_bytes() const {
  auto bytes = state_->table.memory_bytes() + state_->scripts.loaded_bytes() + once_bytes();
  for (const auto& rows : state_->garbage) {
    bytes += rows.memory_bytes();
  }
  return bytes;
}

void Machine::drop_keys() {
  set_listener(nullptr);
  state_->checkpoint.reset();
  state_->rewriter.reset();
  state_->child_digests.reset();
  state_->garbage.push_back(state_->table.drop());
}

bool Machine::free_some() {
  auto& garbage = state_->garbage;
  if (!garbage.empty() && !garbage.back().free_slice(state_->options.free_slice)) {
    garbage.pop_back();
  }
  return state_->table.free_some(state_->options.free_slice) || !garbage.empty();
}

void Machine::set_memory_limits(const Options& options) {
  state_->options.command_memory_bytes = options.command_memory_bytes;
  state_->options.script_memory_bytes = options.script_memory_bytes;
  state_->options.trim_batch_entries = options.trim_batch_entries;
  state_->scripts.command_memory_bytes = options.command_memory_bytes;
}

bool Machine::exceeds(const Command& command, std::size_t bytes) const {
  if (command.op == Op::kDump) {
    std::size_t total = 0;
    for (const auto* row : dumped_rows(command, state_->table)) {
      total += state_->table.value_bytes(*row);
    }
    return total > bytes;
  }
  return estimate_memory(command, state_->table, bytes).output > bytes;
}

}  // namespace kvorum::kv
