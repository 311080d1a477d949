#include "twin/twin.h"

#include <algorithm>
#include <set>

#include "base/sha1.h"
#include "kv/base/kept_reply.h"
#include "kv/machine/evaluation/effects.h"
#include "kv/machine/stored_digest.h"
#include "kv/storage/chunks.h"
#include "script/legacy/script.h"
#include "store/mem.h"
#include "twin/supervisor.h"

namespace kvorum::twin {
namespace {

constexpr PartitionId kPartition{1};

Command decoded(ByteView bytes) {
  Reader reader(bytes);
  Command command;
  CHECK(decode(reader, command));
  return command;
}

void each_read_at(const std::vector<PipelinedRead>& reads, std::uint64_t seq, bool after,
                  const kv::Machine::Visit& visit) {
  for (const auto& read : reads) {
    if (read.seq == seq && read.after == after) {
      visit(decoded(read.command));
    }
  }
}

// Records the replies of an entry, and serves the reads between its commands.
class Pipeline final : public kv::Observer {
 public:
  Pipeline(const kv::Machine& machine, const std::vector<PipelinedRead>& reads)
      : machine_(machine), reads_(reads) {}

  ReplyWriter& before(ClientId, std::uint64_t seq, const Command&) override {
    serve(seq, false);
    return recorder_;
  }
  void after(ClientId, std::uint64_t seq, LogPosition, Version) override {
    replies_.push_back(std::exchange(reply_, {}));
    serve(seq, true);
  }
  void refused(ClientId, std::uint64_t expected) override {
    replies_.push_back(fmt::format("refused, expected {}", expected));
  }
  std::vector<Bytes> take() { return std::move(replies_); }

 private:
  void serve(std::uint64_t seq, bool after) {
    each_read_at(reads_, seq, after, [this](const Command& read) {
      machine_.read(read, {}, recorder_);
      replies_.push_back(std::exchange(reply_, {}));
    });
  }

  const kv::Machine& machine_;
  const std::vector<PipelinedRead>& reads_;
  Bytes reply_;
  kv::ReplyRecorder recorder_{reply_};
  std::vector<Bytes> replies_;
};

// The scalars of a reply, without its structure.
struct Scalars final : ReplyWriter {
  void status(ByteView text) override { items.emplace_back(text); }
  void integer(std::int64_t value) override { items.push_back(std::to_string(value)); }
  void bulk(ByteView bytes) override { items.emplace_back(bytes); }
  void nil() override {}
  void put_error(const Error& error) override { items.push_back(kvorum::to_string(error)); }
  void array(std::size_t) override {}
  void map(std::size_t) override {}

  std::vector<Bytes> items;
};

// All twins share their thread's cache of compiled scripts, but a new process starts without one.
void displace_script_cache() {
  for (std::size_t i = 0; i < script::v5::kCachedTexts; ++i) {
    const auto text = fmt::format("return {}", i);
    script::v5::check(sha1_hex(text), text);
  }
}

}  // namespace

const char* to_string(History history) {
  constexpr const char* kNames[] = {"never restarted", "restarted", "built from a snapshot",
                                    "cold"};
  return kNames[static_cast<std::size_t>(history)];
}

bool walks_keyspace(Op op) {
  return op == Op::kKeys || op == Op::kScan || op == Op::kDump || op == Op::kRandomKey;
}

Twin::Twin(History history, const kv::Options& options, std::uint64_t seed, Events& events)
    : history_(history),
      options_(options),
      prng_(seed),
      events_(events),
      store_(store::open_mem()),
      machine_(kPartition, options) {
  checkpoint();
}

std::vector<Bytes> Twin::run(const Step& step) {
  auto replies = apply(step.entry, step.pipelined);
  for (const auto& encoded : step.reads) {
    const auto command = decoded(encoded);
    if (walks_keyspace(command.op)) {
      replies.push_back(read_keyspace(command));
    } else {
      kv::ReplyRecorder recorder(replies.emplace_back());
      read(command, recorder);
    }
  }
  return replies;
}

SharedBytes Twin::evaluate(const Entry& entry) {
  const auto before = digest();
  Supervisor supervisor([this](const auto& missing) { restore(missing); });
  auto results = machine_.evaluate({{entry.payload}, entry.index, entry.stamp}, supervisor);
  CHECK(digest() == before, "an evaluation changed twin '{}'", to_string(history_));
  return share(std::move(results.at(0).payload));
}

std::vector<Bytes> Twin::apply(const Entry& entry, const std::vector<PipelinedRead>& reads) {
  fetch([&](auto& missing) {
    machine_.missing(entry, missing);
    for (const auto& read : reads) {
      machine_.missing(decoded(read.command), missing);
    }
    if (missing.empty()) {
      machine_.try_out(
          entry,
          [&](ClientId, std::uint64_t seq, bool after, const auto& visit) {
            each_read_at(reads, seq, after, visit);
          },
          missing);
    }
  });
  const auto steps = machine_.script_steps();
  Pipeline pipeline(machine_, reads);
  machine_.apply(entry, pipeline);
  CHECK(!machine_.take_digest_mismatch(), "effects differ from their evaluation");
  log_.push_back(entry);
  auto replies = pipeline.take();
  replies.push_back(fmt::format("{} steps", machine_.script_steps() - steps));
  return replies;
}

void Twin::read(const Command& command, ReplyWriter& reply) {
  if (kv::may_take_long(command) && !kv::holds_script(command)) {
    Supervisor supervisor([this](const auto& missing) { restore(missing); });
    return kv::replay_own(machine_.read_supervised(command, {}, supervisor).reply, reply);
  }
  fetch([&](auto& missing) { machine_.missing(command, missing); });
  machine_.read(command, {}, reply);
}

// What must agree: the sorted result of a whole iteration, and that RANDOMKEY finds a live key.
Bytes Twin::read_keyspace(Command command) {
  std::vector<Bytes> items;
  for (bool more = true; more;) {
    Scalars page;
    read(command, page);
    if (command.op == Op::kRandomKey) {
      return page.items.empty() || machine_.version_of(page.items[0]) == Version() ? "none"
                                                                                   : "live";
    }
    const bool has_cursor = command.op != Op::kKeys;
    command.number = has_cursor ? std::stoll(page.items[0]) : 0;
    items.insert(items.end(), page.items.begin() + (has_cursor ? 1 : 0), page.items.end());
    more = command.number != 0;
  }
  std::sort(items.begin(), items.end());
  return fmt::format("{}", fmt::join(items, " "));
}

void Twin::fetch(const std::function<void(std::vector<kv::ColdRow>&)>& find_missing) {
  while (machine_.cold() > 0) {
    std::vector<kv::ColdRow> missing;
    find_missing(missing);
    if (missing.empty()) {
      return;
    }
    if (prng_.chance(1, 16)) {
      checkpoint();  // a node keeps writing checkpoints while it waits for the disk
    }
    restore(missing);
  }
}

void Twin::restore(const std::vector<kv::ColdRow>& missing) {
  const auto cold = machine_.cold();
  std::set<ByteView> fetched;
  for (const auto& row : missing) {
    if (fetched.insert(row.key).second) {
      const auto stored = store_->find_rows(kPartition, machine_.generation(), {row.key});
      CHECK(machine_.restore(row, stored.value().front()), "the store lacks cold data");
      ++(row.key.front() == kv::kChunkType ? events_.fetched_chunks : events_.fetched_records);
    }
  }
  CHECK(machine_.cold() < cold, "fetching cold data makes no progress");
}

void Twin::age(const Twin& donor) {
  machine_.free_some();
  if (prng_.chance(1, 8)) {
    scrub();
  }
  const bool cold = history_ == History::kCold;
  if (encoding_) {
    continue_checkpoint(prng_.chance(1, 8) ? INT64_MAX : 0);
  } else if (prng_.chance(1, cold ? 3 : 16)) {
    prng_.chance(cold ? 7 : 2, 8) ? checkpoint() : begin_checkpoint();
  }
  if (cold && !encoding_ && prng_.chance(1, 4)) {
    machine_.evict(prng_.chance(1, 3) ? prng_.below(200) : SIZE_MAX);
  }
  if (history_ == History::kNeverRestarted || !prng_.chance(1, 100)) {
    return;
  }
  if (history_ == History::kFromSnapshot) {
    store_ = store::copy_mem(*donor.store_);
    log_ = donor.log_;
    ++events_.snapshots;
  } else {
    ++events_.restarts;
  }
  restart();
}

// The background check of data against digests must raise no false alarm.
void Twin::scrub() {
  const auto step = machine_.scrub(1 + prng_.below(8192));
  CHECK(!step.damaged, "the data of twin '{}' does not match its digest", to_string(history_));
  for (const auto& row : step.cold) {
    const auto stored = store_->find_rows(kPartition, machine_.generation(), {row.key});
    CHECK(machine_.matches(row, stored.value().front()), "cold data does not match its digest");
  }
}

void Twin::checkpoint() {
  if (encoding_) {
    continue_checkpoint(INT64_MAX);
  }
  begin_checkpoint();
  continue_checkpoint(INT64_MAX);
}

void Twin::begin_checkpoint() {
  machine_.begin_checkpoint({});
  encoding_.emplace(log_.size(), machine_.state_digest());
}

void Twin::continue_checkpoint(std::int64_t budget_ns) {
  store::Batch batch;
  if (!machine_.continue_checkpoint(budget_ns, batch)) {
    return;
  }
  CHECK(store_->write({&batch}));
  const auto [covered, expected] = *std::exchange(encoding_, std::nullopt);
  log_.erase(log_.begin(), log_.begin() + static_cast<std::ptrdiff_t>(covered));
  CHECK(log_.empty() || load_checkpoint(true).state_digest() == expected,
        "a checkpoint of twin '{}' is not the state at which it began", to_string(history_));
}

kv::Machine Twin::load_checkpoint(bool cold) const {
  kv::Machine machine(kPartition, options_);
  const auto record =
      kv::Machine::decode(store_->partition_record(kPartition).value().value()).value();
  kv::StoredDigest streamed;
  for (auto rows = store_->rows(kPartition, record.generation); rows->valid(); rows->next()) {
    CHECK(streamed.add(rows->key(), rows->value()), "a scan rejects the record {:?}", rows->key());
    CHECK(machine.load_row(rows->key(), rows->value(), cold), "the record {:?} does not load",
          rows->key());
  }
  CHECK(machine.load_record(record), "the checkpoint does not load");
  CHECK(streamed.is_complete() &&
            streamed.parts(record.log_time).combined() == machine.state_digest(),
        "a scan computes another digest than a load");
  return machine;
}

void Twin::restart() {
  const auto expected = digest();
  if (history_ == History::kRestarted) {
    displace_script_cache();
  }
  encoding_.reset();
  machine_ = load_checkpoint(history_ == History::kCold);
  for (const auto& entry : std::exchange(log_, {})) {
    apply(entry, {});
  }
  CHECK(digest() == expected, "twin '{}' reloaded as {}, not {}", to_string(history_), digest(),
        expected);
}

Bytes Twin::digest() const {
  return fmt::format("{} keys, digest {:016x}", machine_.size(), machine_.state_digest());
}

}  // namespace kvorum::twin
