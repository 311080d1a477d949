// From a client's request to its place in the connection's order: wrappers off, level met or
// refused, keys placed.
#include "base/ascii.h"
#include "base/check.h"
#include "base/checksum.h"
#include "base/mutant.h"
#include "base/parse.h"
#include "model/level_table.h"
#include "node/commands/command_table.h"
#include "node/replica.h"

namespace kvorum::node {
namespace {

bool covers_everything(Op op) {
  return op == Op::kKeys || op == Op::kDbSize || op == Op::kRandomKey || op == Op::kFlush ||
         op == Op::kDump || op == Op::kDigest || opens_or_closes_client(op) ||
         op == Op::kLoadScript || op == Op::kForgetScripts || op == Op::kLoadLibrary ||
         op == Op::kDropLibraries;
}

// Words before a command that take a word of their own.
constexpr ByteView kWrappers[] = {"KV.AT", "KV.CONTEXT", "KV.IF"};

// What `wrapper`, one of them, says about the command behind it.
Result<void> wrap(ByteView wrapper, ByteView word, Wrappers& around) {
  if (wrapper == "KV.AT") {
    const auto level = parse_level(word);
    if (!level) {
      return tl::unexpected(level.error());
    }
    around.level = *level;
  } else if (wrapper == "KV.CONTEXT") {
    auto context = dynamo::parse_context(word);
    if (!context) {
      return tl::unexpected(context.error());
    }
    around.context = std::move(*context);
  } else {
    around.if_version = parse_number<std::uint64_t>(word);
    if (!around.if_version) {
      return fail(ErrorCode::kGeneric, "a version is a number, as a receipt has it");
    }
  }
  return {};
}

// Of the command's keys, all in one; of one without keys the first.
Result<PartitionId> partition_for(const Keyspace& keyspace, const Command& command) {
  if (command.op == Op::kScan) {
    // The upper bits of a cursor are its slot (kv/machine.h).
    const auto slot = static_cast<std::uint64_t>(command.number) >> 48;
    if (slot >= kSlotCount) {
      return fail(ErrorCode::kInvalidCursor);
    }
    return keyspace.partition_of(Slot(static_cast<std::uint16_t>(slot)));
  }
  Command inner;
  const bool numbered = is_once(command.op);
  if (numbered) {
    inner = decoded(command.args[0]);
  }
  std::optional<PartitionId> partition;
  bool crossed = false;
  const auto& keyed = numbered ? inner : command;
  each_key(keyed, [&](ByteView key) {
    const auto at = keyspace.partition_of(slot_of(key));
    crossed = crossed || (partition && *partition != at);
    partition = at;
  });
  if (keyspace.partitions > 1 && is_transaction(keyed.op)) {
    crossed = crossed || !each_command(keyed, [](const Command& part) {
                return !covers_everything(part.op) && part.op != Op::kScan;
              });
  }
  if (crossed) {
    return fail(ErrorCode::kCrossSlot);
  }
  return partition.value_or(keyspace.first_partition);
}

constexpr std::uint32_t kOnceOwnersSince = 6;  // cluster version

void add_once_user(ByteView user, Command& command) {
  if (command.op == Op::kCloseClient) {
    command.number2 = 1;
  }
  command.op = command.op == Op::kOnce ? Op::kUserOnce : Op::kUserClient;
  command.args.push_back(user);
}

}  // namespace

// Takes KV.AT, KV.CONTEXT, KV.IF and KV.RECEIPT off a command; they nest.
Result<void> unwrap(std::span<const ByteView>& args, Wrappers& around) {
  while (args.size() > 1) {
    if (same_word(args[0], "KV.RECEIPT")) {
      around.receipt = true;
      args = args.subspan(1);
      continue;
    }
    const auto* const wrapper =
        std::find_if(std::begin(kWrappers), std::end(kWrappers),
                     [&args](ByteView one) { return same_word(args[0], one); });
    if (wrapper == std::end(kWrappers)) {
      break;
    }
    if (args.size() < 3) {
      return fail(ErrorCode::kGeneric, "wrong number of arguments for '{}' command", *wrapper);
    }
    if (auto wrapped = wrap(*wrapper, args[1], around); !wrapped) {
      return wrapped;
    }
    args = args.subspan(2);
  }
  return {};
}

// KV.IF's condition becomes part of the command.
Result<void> condition(const Wrappers& around, Command& command) {
  if (!around.if_version) {
    return {};
  }
  if (command.op != Op::kSet && (command.op != Op::kDel || command.args.size() != 1)) {
    return fail(ErrorCode::kGeneric, "KV.IF goes with SET, or with DEL of one key");
  }
  command.flags |= kIfVersion;
  command.number2 = static_cast<std::int64_t>(*around.if_version);
  return {};
}

bool is_setting(Verb verb) {
  return verb == Verb::kSelect || verb == Verb::kKvLevel || verb == Verb::kReset ||
         verb == Verb::kAuth || verb == Verb::kHello;
}

Bytes pack(std::span<const ByteView> words) {
  Bytes packed;
  put_varint(packed, words.size());
  for (const auto word : words) {
    put_bytes(packed, word);
  }
  return packed;
}

std::vector<ByteView> unpack(ByteView packed) {
  Reader reader(packed);
  std::vector<ByteView> args;
  for (auto left = reader.varint(); left > 0; --left) {
    args.push_back(reader.bytes());
  }
  CHECK(reader.done(), "arguments that the node packed itself");
  return args;
}

const Keyspace* Replica::keyspace_of(const Session& session) const {
  return metadata_.keyspaces().find(session.keyspace);
}

// Since which version of the cluster its nodes know the command.
std::uint32_t known_since(const Command& command) {
  switch (command.op) {
    case Op::kCall:
      return command.number >= kNewerCalls ? kScriptsSince : kCollectionsSince;
    case Op::kAsk:  // may stand in a transaction
      return command.number >= kNewerCalls ? kScriptsSince : kFirstVersion;
    case Op::kLoadScript:
    case Op::kForgetScripts:
    case Op::kKnowsScripts:
    case Op::kLoadLibrary:
    case Op::kDropLibraries:
    case Op::kLibraries:
      return kScriptsSince;
    case Op::kSet:
      return tag_of(command) != 0 ? kTagsSince : kFirstVersion;
    default:
      return kFirstVersion;
  }
}

// What its user may not do is refused, and what the nodes cannot log yet.
Result<Parsed> Replica::understand(Session& session, std::span<const ByteView> args) {
  auto parsed = parse(args, limits());
  if (parsed && !session.may_do_all) {
    if (const auto allowed = allow(session, *parsed, args); !allowed) {
      return tl::unexpected(allowed.error());
    }
  }
  if (parsed && parsed->command.op == Op::kFlush) {
    audit(session, Verb::kData, args);
  }
  if (parsed && !may_write(known_since(parsed->command))) {
    return fail(ErrorCode::kRefused, "that waits until all nodes run this version");
  }
  if (parsed && parsed->command.op == Op::kCall && may_write(kLargeSince)) {
    parsed->command.flags |= kMayBeLarge;
  }
  return parsed;
}

void Replica::admit(Session& session, std::span<const ByteView> args, Instant arrived) {
  Pending pending;
  pending.arrived = arrived;
  if (session.settings > 0) {
    pending.request = Unread{{}, pack(args)};
    session.queue.push_back(std::move(pending));
    return;
  }
  const auto word = session.transaction.is_open() ? transaction_word(args) : ByteView();
  const auto refuse = [&](const Error& error) {
    word == "EXEC" ? void(session.transaction = {}) : session.transaction.refuse();
    pending.request = Refusal{{}, error};
    enqueue(session, std::move(pending));
  };
  if (session.limited && word.empty()) {
    if (const auto taken = take_turn(session); !taken) {
      return refuse(taken.error());
    }
  }
  if (session.transaction.is_open() && word.empty()) {
    if (const auto queued = queue(session, args); !queued) {
      return refuse(queued.error());
    }
    pending.request = NodeCommand{{}, Verb::kQueued, pack({})};
    return enqueue(session, std::move(pending));
  }
  const auto whole = args.size();
  Wrappers around;
  if (const auto unwrapped = unwrap(args, around); !unwrapped) {
    return refuse(unwrapped.error());
  }
  auto parsed = understand(session, args);
  if (!parsed) {
    return refuse(parsed.error());
  }
  pending.brief = Brief(*parsed->spec, args);
  const bool runs = session.transaction.count > 0 || !session.transaction.watched.empty();
  if (parsed->verb == Verb::kKvOnce || (parsed->verb == Verb::kExec && runs)) {
    auto command =
        parsed->verb == Verb::kExec ? take_transaction(session, false) : number(session, args);
    if (!command) {
      return refuse(command.error());
    }
    parsed->command = std::move(*command);
    if (parsed->verb == Verb::kKvOnce && may_write(kOnceOwnersSince)) {
      add_once_user(session.user->name, parsed->command);
    }
  } else if (parsed->verb == Verb::kWatch) {
    if (session.transaction.is_open()) {
      pending.request = Refusal{{}, {ErrorCode::kGeneric, "WATCH inside MULTI is not allowed"}};
      return enqueue(session, std::move(pending));
    }
  } else if (parsed->verb != Verb::kData) {
    return args.size() < whole
               ? refuse({ErrorCode::kGeneric,
                         "KV.AT, KV.CONTEXT, KV.IF and KV.RECEIPT take a command on data"})
               : admit_command(session, parsed->verb, args, arrived);
  }
  if (const auto conditioned = condition(around, parsed->command); !conditioned) {
    return refuse(conditioned.error());
  }
  if (const auto placed = place(session, parsed->command, std::move(around), pending); !placed) {
    return refuse(placed.error());
  }
  complete(session, parsed->command);
  pending.setting = parsed->command.op == Op::kWatch;
  session.settings += pending.setting ? 1 : 0;
  enqueue(session, std::move(pending), parsed->command);
}

// One that is not on data.
void Replica::admit_command(Session& session, Verb verb, std::span<const ByteView> args,
                            Instant arrived) {
  Pending pending;
  pending.arrived = arrived;
  audit(session, verb, args);
  if (const auto fits = begin_or_end(session.transaction, verb); !fits) {
    pending.request = Refusal{{}, fits.error()};
  } else if (verb == Verb::kKvFault && !(options_.faults && same_word(args[1], "CORRUPT"))) {
    pending.request = FaultRequest{pack(args)};
  } else if (verb == Verb::kKvLead) {
    pending.request = LeadRequest();
  } else if (verb == Verb::kKvSend) {
    pending.request = SendRequest{{}, pack(args), {}};
  } else if (auto change = keyspace_change(verb, args); !change) {
    pending.request = Refusal{{}, change.error()};
  } else if (*change != nullptr) {
    pending.request = TableChange{{}, std::move(*change)};
  } else if (is_users_change(verb, args)) {
    pending.request = UsersChange{{}, pack(args)};
  } else {
    NodeCommand command{{}, verb, pack(args)};
    if (verb == Verb::kAuth || verb == Verb::kHello) {
      pending.request = LoginRequest{std::move(command), {}};
    } else {
      pending.request = std::move(command);
    }
    // MULTI of a connection that watches, too: what it learns until then decides what EXEC does.
    pending.setting =
        is_setting(verb) || (verb == Verb::kMulti && !session.transaction.watched.empty());
    session.settings += pending.setting ? 1 : 0;
  }
  enqueue(session, std::move(pending));
}

// KV.ONCE OPEN | CLOSE <client-id> | <client-id> <seq>[:<answered-below>] <command...>
Result<Command> Replica::number(Session& session, std::span<const ByteView> args) {
  Command command;
  if (args.size() >= 2 && same_word(args[1], "OPEN") && args.size() <= 3) {
    const auto id = args.size() == 3 ? parse_number<std::int64_t>(args[2])
                                     : std::optional<std::int64_t>(fresh_client());
    if (!id || *id <= 0) {
      return fail(ErrorCode::kGeneric, "a client id is a number from 1 to 2^63 - 1");
    }
    command.op = Op::kOpenClient;
    command.number = *id;
    return command;
  }
  if (args.size() == 3 && same_word(args[1], "CLOSE")) {
    const auto id = parse_number<std::int64_t>(args[2]);
    if (!id || *id <= 0) {
      return fail(ErrorCode::kGeneric, "a client id is a number from 1 to 2^63 - 1");
    }
    command.op = Op::kCloseClient;
    command.number = *id;
    return command;
  }
  if (args.size() < 4) {
    return fail(ErrorCode::kGeneric, "wrong number of arguments for 'kv.once' command");
  }
  const auto colon = args[2].find(':');
  const auto id = parse_number<std::int64_t>(args[1]);
  const auto seq = parse_number<std::int64_t>(args[2].substr(0, colon));
  const auto mark = colon == ByteView::npos ? args[2] : args[2].substr(colon + 1);
  const auto answered = parse_number<std::int64_t>(mark);
  if (!id || !seq || !answered || *id <= 0 || *seq <= 0 || *answered < 0 || *answered > *seq) {
    return fail(ErrorCode::kGeneric,
                "KV.ONCE <client-id> <seq>[:<answered-below>] <command...>: numbers from 1, and "
                "answered-below is not above seq");
  }
  auto inner = understand(session, args.subspan(3));
  if (inner && inner->verb == Verb::kExec) {
    auto transaction = take_transaction(session, true);
    inner = transaction ? Result<Parsed>(Parsed{Verb::kData, std::move(*transaction)})
                        : tl::unexpected(transaction.error());
  }
  if (!inner) {
    return tl::unexpected(inner.error());
  }
  if (inner->verb != Verb::kData || !is_write(inner->command.op) ||
      covers_everything(inner->command.op)) {
    return fail(ErrorCode::kGeneric, "KV.ONCE numbers writes to keys of one partition");
  }
  complete(session, inner->command);
  inner_.clear();
  encode(inner->command, inner_);
  answered_ = mark;
  command.op = Op::kOnce;
  command.number = *id;
  command.number2 = *seq;
  command.args = {inner_, answered_};
  return command;
}

// Below 2^53, where every client can hold it exactly: JavaScript has no larger whole numbers.
std::int64_t Replica::fresh_client() { return static_cast<std::int64_t>(prng_.next() >> 11) | 1; }

// What an ordered keyspace serves for a level word (docs/consistency.md, "the other core's words").
Result<Level> Replica::met_level(const Level& asked, bool write) const {
  const auto voters = metadata_.voters().size();
  const auto most = voters / 2 + 1;
  const bool counted = asked.kind == LevelKind::kQuorum;
  if (asked.kind == LevelKind::kAll || (counted && (asked.w > most || asked.r > most))) {
    return fail(ErrorCode::kLevel,
                "an ordered keyspace commits on a majority ({} of {}); '{}' would wait for more",
                most, voters, to_string(asked));
  }
  if (write) {
    return Level{.kind = LevelKind::kLinearizable};
  }
  if (counted && asked.r == 1) {
    return Level{.kind = LevelKind::kPrefix};
  }
  if (asked.kind == LevelKind::kBounded) {
    // One by versions, or of no time at all, is kept by reading the newest state.
    return asked.bound_ms > 0 ? asked : Level{};
  }
  return Level{.kind = row_of(asked.kind).ordered};
}

Result<Level> Replica::met_by(const Keyspace& keyspace, const std::optional<Level>& asked,
                              bool write) const {
  if (!keyspace.leaderless()) {
    return met_level(asked.value_or(write ? Level{} : options_.read_level), write);
  }
  const auto counts = leaderless_counts(keyspace, asked);
  if (!counts) {
    return tl::unexpected(counts.error());
  }
  const auto kind = asked ? asked->kind : keyspace.causal ? LevelKind::kCausal : LevelKind::kQuorum;
  const bool keeps = keyspace.conflict == Conflict::kSiblings;
  if (kind == LevelKind::kSession && !may_write(keeps ? kCausalSince : kSessionsSince)) {
    return fail(ErrorCode::kLevel, "'session' has to wait until all nodes run this version");
  }
  const bool in_session = kind == LevelKind::kSession || kind == LevelKind::kCausal;
  return Level{.kind = in_session ? kind : LevelKind::kQuorum,
               .w = counts->w,
               .r = counts->r,
               .sloppy = counts->sloppy};
}

Result<void> Replica::place_ordered(const Keyspace& keyspace, const Command& command, Terms&& terms,
                                    Pending& pending) const {
  if (command.op == Op::kWatch) {
    auto& watch = pending.request.emplace<WatchRequest>();
    watch.terms = std::move(terms);
    watch.terms.met = Level{};
    watch.terms.partition = keyspace.first_partition;
    watch.everywhere = true;
    return check_quarantine(keyspace.first_partition, true);
  }
  const auto partition = partition_for(keyspace, command);
  if (!partition) {
    return tl::unexpected(partition.error());
  }
  terms.partition = *partition;
  const bool flushes_all = command.op == Op::kFlush && command.number != 0;
  const bool everywhere = covers_everything(command.op) &&
                          (keyspace.partitions > 1 || is_walk(command.op) || flushes_all);
  if (command.op == Op::kSearch) {
    pending.request = Question{{}, std::move(terms), {}, {}};
  } else if (is_write(command.op)) {
    auto& write = pending.request.emplace<OrderedWrite>();
    write.terms = std::move(terms);
    write.everywhere = everywhere;
    write.all_databases = flushes_all;
  } else {
    auto& read = pending.request.emplace<OrderedRead>();
    read.terms = std::move(terms);
    read.everywhere = everywhere;
  }
  return command.op == Op::kSearch ? Result<void>() : check_quarantine(*partition, everywhere);
}

Result<void> Replica::place_leaderless(const Keyspace& keyspace, const Command& command,
                                       Terms&& terms, Wrappers&& around, Pending& pending) const {
  if (auto allowed = check_leaderless(command); !allowed) {
    return allowed;
  }
  if (auto sure = check_doubt(); !sure && command.op != Op::kFlush) {
    return sure;
  }
  if (around.context && command.op != Op::kSet &&
      (command.op != Op::kDel || command.args.size() != 1)) {
    return fail(ErrorCode::kGeneric, "KV.CONTEXT goes with SET, or with DEL of one key");
  }
  if (command.op == Op::kFlush) {
    auto change = std::make_unique<KeyspaceChange>();
    change->keyspace.name = keyspace.name;
    change->all_databases = command.number != 0;
    pending.request = TableChange{{std::move(terms)}, std::move(change)};
    return {};
  }
  std::optional<PartitionId> first;  // of several keys the first one's, which a receipt tells of
  each_key(command,
           [&](ByteView key) { first = first ? first : keyspace.partition_of(slot_of(key)); });
  terms.partition = first.value_or(keyspace.first_partition);
  if (!first || command.op == Op::kSearch) {
    pending.request = Question{{}, std::move(terms), {}, {}};
    return {};
  }
  auto& operation = pending.request.emplace<LeaderlessOperation>();
  operation.terms = std::move(terms);
  operation.write = is_write(command.op);
  operation.seen = std::move(around.context);
  return {};
}

// Which kind of request it is, of which partition, and at which level.
Result<void> Replica::place(const Session& session, const Command& command, Wrappers&& around,
                            Pending& pending) const {
  const auto* keyspace = keyspace_of(session);
  if (keyspace == nullptr) {
    return tl::unexpected(no_keyspace());
  }
  if (auto serves = check_quarantine(kMetaPartition); !serves) {
    return serves;
  }
  const bool write = is_write(command.op);
  Terms terms;
  terms.with_receipt = around.receipt;
  terms.asked = around.level ? around.level : write ? session.write_level : session.read_level;
  const auto met = met_by(*keyspace, terms.asked, write);
  if (!met) {
    return tl::unexpected(met.error());
  }
  terms.met = *met;
  if (keyspace->leaderless()) {
    terms.causal = keyspace->causal;
    terms.in_session = met->kind != LevelKind::kQuorum || (write && keyspace->causal);
    terms.catches_up = keyspace->causal || keyspace->conflict == Conflict::kSiblings;
  }
  if (write && !takes_write(command)) {
    return fail(ErrorCode::kDiskFull);
  }
  if (keyspace->leaderless()) {
    return place_leaderless(*keyspace, command, std::move(terms), std::move(around), pending);
  }
  if (around.context) {
    return fail(ErrorCode::kGeneric, "KV.CONTEXT is for leaderless keyspaces");
  }
  return place_ordered(*keyspace, command, std::move(terms), pending);
}

void Replica::answer(Session&, const Unread&) {
  CHECK(false, "a setting ahead of it lets it be read when it has run");
}

// Puts the request at the end of the order; begins it if it may, and answers it at once if nothing
// is ahead of it.
void Replica::enqueue(Session& session, Pending&& pending, const Command& command) {
  if (may_hold(pending, command)) {
    return hold(session, std::move(pending), command);
  }
  if (held_count_ > 0) {
    settle();
  }
  enqueue_now(session, std::move(pending), command);
}

// What needs no place in a queue.
bool Replica::answer_at_once(Session& session, const Pending& pending, const Command& command) {
  const bool first = session.queue.empty();
  if (const auto* operation = pending.as<LeaderlessOperation>()) {
    return first && (operation->write ? write_at_once(session, *operation, command)
                                      : read_at_once(session, *operation, command));
  }
  const auto* read = pending.as<OrderedRead>();
  if (read == nullptr) {
    return false;
  }
  const bool waits = !first || names_many(command) || !waits_for_nothing(session, *read) ||
                     !fetch_values(session, *read, command);
  if (waits && !KVORUM_MUTANT(kOverrunOrder)) {
    return false;
  }
  answer(session, *read, command);
  return true;
}

void Replica::enqueue_now(Session& session, Pending&& pending, const Command& command) {
  if (answer_at_once(session, pending, command)) {
    return note_answer(session, pending);
  }
  const bool first = session.queue.empty();
  const bool begins = may_begin(session, pending);
  if (!begins) {
    std::visit(
        [&command](auto& request) {
          if constexpr (OnData<std::decay_t<decltype(request)>>) {
            encode(command, request.command);
          }
        },
        pending.request);
  }
  session.queue.push_back(std::move(pending));
  if (begins) {
    begin(session, session.queue.back(), command);
  }
  if (first) {
    advance(session);
  }
}

}  // namespace kvorum::node
