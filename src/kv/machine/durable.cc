// How the state lies on disk and travels in snapshots (docs/internals/store.md).
//
//   row           'r' slot(u16, big-endian) key  version(u64) kind(u8) [deadline(i64)] [tag(u32)]
//                                                bytes; kind: twice the Type, 1 with a deadline,
//                                                128 with a tag. A large collection
//                                                (kv/storage/large.h) has its marks, its id(u64)
//                                                and digest(u64) and, for each of its sequences, a
//                                                count and numbers(u32) of chunks. A paged string
//                                                is a large list with the Type 7. A sparse one has
//                                                the record of a stream, also with the Type 7
//   chunk         'e' id(u64) number(u32), both big-endian
//                                                Type(u8) elements
//   node client   'c' id(u64, big-endian)        last use(i64) next(varint)
//   once client   'o' id(u64, big-endian)        last use(i64) mark, count, (seq, reply)... [owner]
//   script        's' SHA-1(40 hex digits)       when it came(u64) text
//   library       'f' name                       text
//   scripts' time 't'                            of the last one that asked(i64, us)
//   feed          'a'                            its stream's id(u64; the highest bit is
//                                                Feed::is_restored), key, definition
//   deletions     'd'                            floor(varint), then for each deletion
//                                                index - floor(varint) and hash(u64)
//   record                                       format(u8) generation applied term(u64)
//                                                log time(i64) config; format 2 adds the
//                                                cluster version(u32), and format 3 also the
//                                                digest of the state(u64). Format 4 has the
//                                                cluster version, whether a digest follows(u8),
//                                                the digest, the last version(u64) and the clock
//                                                offset(i64), and after a step back its base(i64)
#include <algorithm>
#include <utility>

#include "base/big_endian.h"
#include "base/mutant.h"
#include "base/work_containers.h"
#include "kv/commands/execute.h"
#include "kv/commands/memory_limit.h"
#include "kv/machine/state.h"
#include "kv/storage/stored_row.h"
#include "model/keys.h"

namespace kvorum::kv {
namespace {

constexpr std::uint8_t kRecordFormat = 1;
constexpr std::uint8_t kVersionedRecordFormat = 2;
constexpr std::uint8_t kDigestRecordFormat = 3;
constexpr std::uint8_t kTimedRecordFormat = 4;  // from cluster version 21 on
constexpr unsigned kTagged = 128;               // in a row's kind

template <class Int>
Bytes typed_key(char type, Int number) {
  Bytes key(1, type);
  put_big_endian(key, number);
  return key;
}

Bytes row_key(const Row& row, Slot slot) { return stored_slot_key(slot).append(row.key()); }

bool load_table_row(Table& table, ByteView key, ByteView bytes, bool cold) {
  if (key.size() < kRowKeyHead || key.size() - kRowKeyHead >= Row::kMaxKeyBytes) {
    return false;
  }
  const KeyRef ref(key.substr(kRowKeyHead));
  if (big_endian<std::uint16_t>(key.substr(1)) != ref.slot.value()) {
    return false;
  }
  auto row = decode_row(bytes);
  if (row && KVORUM_MUTANT(kForgetTtl)) {
    row->deadline.reset();
  }
  return row && row->value.size() <= Row::kMaxBytes && table.load(ref, *row, cold);
}

}  // namespace

Bytes stored_slot_key(Slot slot) { return typed_key(kRowType, slot.value()); }

Bytes stored_head(const Row& row, std::optional<WallMs> deadline) {
  const auto tag = row.tag();
  Bytes bytes;
  put_fixed(bytes, row.version().packed);
  put_fixed(bytes, static_cast<std::uint8_t>(2 * static_cast<unsigned>(row.stored_type()) +
                                             (deadline ? 1 : 0) + (tag != 0 ? kTagged : 0)));
  if (deadline) {
    put_fixed(bytes, deadline->value());
  }
  if (tag != 0) {
    put_fixed(bytes, tag);
  }
  return bytes;
}

std::optional<StoredRow> decode_row(ByteView bytes) {
  Reader reader(bytes);
  StoredRow row;
  row.version = Version{reader.fixed<std::uint64_t>()};
  const auto kind = reader.fixed<std::uint8_t>();
  const auto type = static_cast<std::uint8_t>(kind % kTagged / 2);
  row.type = static_cast<Type>(type);
  if (kind % 2 == 1) {
    row.deadline = WallMs(reader.fixed<std::int64_t>());
  }
  if (kind >= kTagged) {
    row.tag = reader.fixed<std::uint32_t>();
  }
  row.value = reader.rest();
  const bool is_known = type_from_number(type) || row.type == kPagedString;
  return reader.ok() && is_known ? std::optional(row) : std::nullopt;
}

std::size_t Machine::dirty_bytes() const { return state_->table.dirty_bytes(); }
std::size_t Machine::dirty_chunk_bytes() const { return state_->table.dirty_chunk_bytes(); }

Machine::Record Machine::record(ByteView config, bool with_digest) const {
  const auto& s = *state_;
  const auto stored_digest = with_digest ? std::optional(state_digest()) : std::nullopt;
  return {s.generation,      s.applied,     s.term,             s.log_time, Bytes(config),
          s.cluster_version, stored_digest, s.versions.timed(), s.table.clock_offset()};
}

void Machine::begin_checkpoint(ByteView config, bool with_digest) {
  auto& s = *state_;
  CHECK(!s.rewriter);
  s.has_stored_digest = with_digest;
  auto& checkpoint = s.checkpoint.emplace(s.table, std::exchange(s.dropped, std::nullopt),
                                          record(config, with_digest));
  const auto put = [&](ByteView key, ByteView value) {
    checkpoint.encoder.piece_for(key.size() + value.size()).put(key, value);
  };
  const auto erase = [&](ByteView key) { checkpoint.encoder.piece_for(key.size()).erase(key); };
  const auto take_clients = [&](char type, auto& clients) {
    clients.take_dirty(
        [&](ClientId id) { erase(typed_key(type, id.value())); },
        [&](ClientId id, const Bytes& bytes) { put(typed_key(type, id.value()), bytes); });
  };
  take_clients(kNodeClientType, s.nodes);
  take_clients(kOnceClientType, s.once_clients);
  s.scripts.take_dirty(s.cluster_version >= kFirstNamedVersion, erase, put);
  if (const auto deletions = s.table.deletions().take_dirty()) {
    put(Deletions::kStoreKey, *deletions);
  }
  if (const auto& feed = s.table.feed(); std::exchange(s.stored_feed, feed) != feed) {
    feed != nullptr ? put(Feed::kStoreKey, feed->encode()) : erase(Feed::kStoreKey);
  }
}

bool Machine::continue_checkpoint(std::int64_t budget_ns, store::Batch& batch) {
  auto& s = *state_;
  CHECK(s.checkpoint.has_value());
  if (!s.checkpoint->encoder.encode(budget_ns)) {
    return false;
  }
  s.append_checkpoint(s.checkpoint->encoder.take_pieces(), batch);
  s.checkpoint.reset();
  return true;
}

void Machine::abandon_checkpoint(store::Batch& batch) const {
  state_->append_checkpoint({}, batch);
}

void Machine::State::append_checkpoint(std::vector<store::RowChanges> pieces,
                                       store::Batch& batch) const {
  CHECK(checkpoint.has_value());
  const auto& record = checkpoint->record;
  auto& out = batch.operations;
  if (checkpoint->dropped) {
    out.push_back(*checkpoint->dropped);
  }
  for (auto& piece : pieces) {
    out.push_back(store::ChangeRows{partition, record.generation, std::move(piece)});
  }
  out.push_back(store::PutPartition{partition, encode(record), table.logical_bytes()});
}

void Machine::take_dirty(ByteView config, store::Batch& batch, bool with_digest) {
  begin_checkpoint(config, with_digest);
  continue_checkpoint(INT64_MAX, batch);
}

bool Machine::has_stored_digest() const { return state_->has_stored_digest; }

// Clients and scripts live on, but their records on disk go with the old generation.
void Machine::State::leave_generation(Generation next) {
  dropped = dropped.value_or(store::DropGeneration{partition, generation});
  generation = next;
  nodes.all_dirty();
  if (!KVORUM_MUTANT(kGenerationWithoutScripts)) {
    once_clients.all_dirty();
    scripts.all_dirty();
  }
}

void Machine::begin_rewrite() { state_->rewriter.emplace(state_->table); }
Rewriter* Machine::rewriter() { return state_->rewriter ? &*state_->rewriter : nullptr; }
bool Machine::is_rewriting() const { return state_->rewriter.has_value(); }
void Machine::cancel_rewrite() { state_->rewriter.reset(); }

void Machine::finish_rewrite(Generation copy) {
  auto& s = *state_;
  CHECK(s.rewriter && !s.dropped && copy > s.generation);
  s.rewriter.reset();
  s.leave_generation(copy);
  s.dropped->replaced_by = copy;
  if (!KVORUM_MUTANT(kRewriteWithoutDeletions)) {
    s.table.deletions().all_dirty();
  }
  if (!KVORUM_MUTANT(kRewriteWithoutFeed)) {
    s.stored_feed.reset();
  }
}

void Machine::begin_child_digests(const Division& division) {
  state_->child_digests.emplace(state_->table, division);
}
const ChildDigests* Machine::child_digests() const {
  return state_->child_digests ? &*state_->child_digests : nullptr;
}
void Machine::end_child_digests() { state_->child_digests.reset(); }

Bytes Machine::encode(const Record& record) {
  Bytes bytes;
  const bool is_timed = record.timed_version != Version() || record.clock_offset != ClockOffset();
  const bool versioned = record.cluster_version != 0 || record.digest || is_timed;
  put_fixed(bytes, is_timed        ? kTimedRecordFormat
                   : record.digest ? kDigestRecordFormat
                   : versioned     ? kVersionedRecordFormat
                                   : kRecordFormat);
  put_fixed(bytes, record.generation.value());
  put_fixed(bytes, record.applied.value());
  put_fixed(bytes, record.term.value());
  put_fixed(bytes, record.log_time.value());
  put_bytes(bytes, record.config);
  if (versioned) {
    put_fixed(bytes, record.cluster_version);
  }
  if (is_timed) {
    put_fixed(bytes, static_cast<std::uint8_t>(record.digest.has_value()));
  }
  if (record.digest) {
    put_fixed(bytes, *record.digest);
  }
  if (is_timed) {
    put_fixed(bytes, record.timed_version.packed);
    record.clock_offset.append_to(bytes);
  }
  return bytes;
}

std::optional<Machine::Record> Machine::decode(ByteView bytes) {
  Reader reader(bytes);
  const auto format = reader.fixed<std::uint8_t>();
  Record record;
  record.generation = Generation(reader.fixed<std::uint64_t>());
  record.applied = Index(reader.fixed<std::uint64_t>());
  record.term = Term(reader.fixed<std::uint64_t>());
  record.log_time = WallMs(reader.fixed<std::int64_t>());
  record.config = reader.bytes();
  const bool is_timed = format == kTimedRecordFormat;
  if (format == kVersionedRecordFormat || format == kDigestRecordFormat || is_timed) {
    record.cluster_version = reader.fixed<std::uint32_t>();
  } else if (format != kRecordFormat) {
    return std::nullopt;
  }
  if (format == kDigestRecordFormat || (is_timed && reader.fixed<std::uint8_t>() != 0)) {
    record.digest = reader.fixed<std::uint64_t>();
  }
  if (is_timed) {
    record.timed_version = {reader.fixed<std::uint64_t>()};
    record.clock_offset = ClockOffset::read(reader);
  }
  return reader.done() ? std::optional(std::move(record)) : std::nullopt;
}

bool Machine::load_row(ByteView key, ByteView value, bool cold) {
  if (key.empty()) {
    return false;
  }
  if (key.front() == kRowType) {
    return load_table_row(state_->table, key, value, cold);
  }
  if (key.front() == kChunkType) {
    return state_->table.load_chunk(key, value, cold);
  }
  if (key == Deletions::kStoreKey) {
    return state_->table.deletions().load(value);
  }
  if (key == Feed::kStoreKey) {
    auto feed = Feed::decode(value);
    state_->stored_feed = feed ? std::make_shared<const Feed>(std::move(*feed)) : nullptr;
    state_->table.set_feed(state_->stored_feed);
    return feed.has_value();
  }
  if (Scripts::has(key)) {
    return KVORUM_MUTANT(kForgetScripts) || state_->scripts.load(key, value);
  }
  if (key.size() != 1 + sizeof(std::uint64_t)) {
    return false;
  }
  const ClientId id(big_endian<std::uint64_t>(key.substr(1)));
  if (key.front() == kNodeClientType) {
    return state_->nodes.load(id, value);
  }
  return key.front() == kOnceClientType && state_->once_clients.load(id, value);
}

bool Machine::is_client_key(ByteView stored_key) { return stored_key.starts_with(kRowType); }

std::size_t Machine::cold() const { return state_->table.cold(); }
bool Machine::evict(std::size_t count, std::span<const std::uint64_t> kept) {
  state_->table.keep(kept);
  const bool has_more = state_->table.evict(count);
  state_->table.keep({});
  return has_more;
}

void Machine::missing(const Command& command, std::vector<ColdRow>& out) const {
  if (cold() > 0) {
    state_->missing(command, out);
  }
}

void Machine::missing_keys(const Command& command, std::vector<ColdRow>& out) const {
  if (cold() > 0) {
    state_->missing(command, out, false);
  }
}

void Machine::missing(const Entry& entry, std::vector<ColdRow>& out) const {
  if (cold() == 0 || entry.type != EntryType::kCommands) {
    return;
  }
  Reader reader(*entry.payload);
  Command command;
  while (const auto head = decode_run_head(reader)) {
    Reader body(reader.take(head->bytes));
    while (!body.rest().empty() && kvorum::decode(body, command)) {
      state_->missing(command, out, false);
    }
  }
}

void Machine::State::missing(const Command& command, std::vector<ColdRow>& out, bool with_trial) {
  if (!well_formed(command) || is_oversized(command, table)) {
    return;
  }
  if (is_once(command.op)) {
    Reader reader(command.args[0]);
    Command inner;
    // What a numbered command may not be is refused when it is applied.
    if (kvorum::decode(reader, inner) && !is_once(inner.op)) {
      missing(inner, out, with_trial);
    }
    return;
  }
  if (is_transaction(command.op)) {
    each_command(command, [&](const Command& inner) {
      const bool nests = is_transaction(inner.op);
      return nests || (missing(inner, out, with_trial), true);
    });
    return;
  }
  const auto before = out.size();
  add_missing(command, table, false, out);
  if (with_trial && out.size() == before && !is_write(command.op) && must_try(command)) {
    const Trial trial(table, scripts, out);
    NoReply nobody;
    kv::read(command, {table, log_time, nobody, scripts});
  }
}

void add_missing(const Command& command, const Table& table, bool all, std::vector<ColdRow>& out) {
  if (is_oversized(command, table)) {
    return;
  }
  const auto note_cold = [&out](const Row& row, Slot slot) {
    if (row.cold()) {
      work::push_back(out, {row_key(row, slot), row.version(), 0, row.value_size()});
    }
  };
  if (command.op == Op::kDump) {
    for (const auto* row : dumped_rows(command, table)) {
      note_cold(*row, slot_of(row->key()));
    }
  }
  if (!all && !needs_values(command)) {
    return;
  }
  const auto look = [&](ByteView key) {
    const auto spot = table.look(key);
    if (spot.row != nullptr) {
      note_cold(*spot.row, spot.ref.slot);
    }
  };
  if (all || command.op == Op::kCall || command.op == Op::kAsk) {
    return each_key(command, look);
  }
  const auto count = command.op == Op::kMGet ? command.args.size() : 1;
  std::for_each_n(command.args.begin(), count, look);
}

bool Machine::restore(const ColdRow& asked, const std::optional<Bytes>& stored) {
  auto& table = state_->table;
  if (asked.key.front() == kChunkType) {
    return table.restore(asked, stored);
  }
  const auto spot = table.look(ByteView(asked.key).substr(kRowKeyHead));
  const auto row = stored ? decode_row(*stored) : std::nullopt;
  if (KVORUM_MUTANT(kTakeOldValue) && spot.row != nullptr && row) {
    table.put(spot, row->value, row->version, row->deadline, row->type, row->tag);
    return true;
  }
  if (spot.row == nullptr || !spot.row->cold()) {
    return true;
  }
  if (!row || row->version != spot.row->version() || row->value.size() != spot.row->value_size() ||
      checksum(row->value) != spot.row->value_sum()) {
    return spot.row->version() != asked.version;  // else it became cold again in the meantime
  }
  table.restore(spot, row->value);
  return true;
}

Bytes stored_key(const Row& row) { return row_key(row, slot_of(row.key())); }

bool Machine::matches(const ColdRow& asked, const std::optional<Bytes>& stored) const {
  const auto& table = state_->table;
  if (asked.key.front() == kChunkType) {
    return Scrubber::matches(table, asked, stored);
  }
  const auto* link = table.rows().find(KeyRef(ByteView(asked.key).substr(kRowKeyHead)));
  if (link == nullptr || !(*link)->cold() || (*link)->version() != asked.version) {
    return true;
  }
  const auto head = stored_head(**link, table.deadline(**link));
  return stored && stored->starts_with(head) &&
         checksum(ByteView(*stored).substr(head.size())) == (*link)->value_sum();
}

Generation Machine::stored_generation() const {
  return state_->dropped ? state_->dropped->generation : generation();
}

bool Machine::load_record(const Record& record) {
  auto& s = *state_;
  s.generation = record.generation;
  s.applied = record.applied;
  s.term = record.term;
  s.log_time = record.log_time;
  s.table.set_clock_offset(record.clock_offset);
  s.versions = VersionCounter(s.partition, record.timed_version);
  s.table.set_exact_feed_positions(record.timed_version != Version());
  s.cluster_version = record.cluster_version;
  s.has_stored_digest = record.digest.has_value();
  return s.table.is_loaded();
}

bool Machine::has_digest_of(const Record& record) const {
  return !record.digest || *record.digest == state_digest();
}

}  // namespace kvorum::kv
