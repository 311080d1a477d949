#include "trace/activity_log.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/ascii.h"
#include "base/parse.h"
#include "base/shown_text.h"
#include "commands/prefixes.h"
#include "dynamo/core.h"
#include "dynamo/merge/patch.h"
#include "dynamo/records/table.h"
#include "health/node_status.h"
#include "kv/machine/machine.h"
#include "kv/storage/table.h"
#include "node/base/cluster/metadata.h"
#include "node/base/session/immediate.h"
#include "node/base/session/session.h"
#include "node/node.h"
#include "raft/raft.h"
#include "text/counts.h"
#include "trace/describe.h"

namespace kvorum::trace {
namespace {

using node::Handler;

constexpr const char* kOnDisk = "(on disk)";

// The console and the tools poll the other commands, and these would hide the clients' requests.
bool accesses_data(const node::NamedArgs& command) {
  const auto& [args, spec] = command;
  if (spec == nullptr || spec->op == Op::kSearch || spec->group == cmd::Group::kPubSub ||
      (args.size() > 1 && args[1] == status::kProbeKey)) {
    return false;
  }
  const auto handler = spec->handler;
  return handler == Handler::kData || handler == Handler::kMulti || handler == Handler::kExec ||
         handler == Handler::kDiscard || handler == Handler::kWatch;
}

// Empty for SCRIPT and FUNCTION, and if the number of keys is invalid.
node::Args script_keys(const node::NamedArgs& command) {
  const auto& [args, spec] = command;
  const bool has_keys = spec->keys[0].kind != cmd::KeySpec::Kind::kNone && args.size() > 2;
  const auto count = has_keys ? parse_number<std::size_t>(args[2]).value_or(0) : 0;
  return count > 0 && count <= args.size() - 3 ? args.subspan(3, count) : node::Args();
}

// Any other request leaves the previous receipt in its session.
bool fills_receipt(const node::Request& request) {
  using enum node::Request::Kind;
  return request.kind == kOrderedRead || request.kind == kOrderedWrite ||
         request.kind == kLeaderless || request.is_blocking() || request.is_forwarded();
}

// A leaderless record of a message.
struct LoggedRecord {
  std::string text;
  std::string fields;
  std::optional<dynamo::Context> context;  // nothing for deltas
};

// `large`: as for merged_state_of().
LoggedRecord logged_row(const Keyspace& keyspace, ByteView key, const dynamo::Row& row,
                        const dynamo::LargeRecord* large) {
  std::vector<std::string> values;
  std::vector<std::string> versions;
  for (const auto& sibling : std::span(row.siblings.data(), row.siblings.size())
                                 .first(std::min(row.siblings.size(), kMaxItems))) {
    values.push_back(sibling.deleted ? "(deleted)" : sibling.cold ? kOnDisk : shown(sibling.value));
    versions.push_back(version_text(sibling.dot));
  }
  if (keyspace.conflict == Conflict::kMerge && !row.siblings.front().cold) {
    const auto merged = merged_state_of(key, row, large).siblings.front().value;
    return LoggedRecord{fmt::format("{} = {}", shown(key), merged ? shown(*merged) : "(deleted)"),
                        " clock=" + clock_text(row.context), row.context};
  }
  return LoggedRecord{
      fmt::format("{} = {}{}", shown(key), fmt::join(values, " | "),
                  row.siblings.size() > kMaxItems ? " | ..." : ""),
      fmt::format(" version={} clock={}", fmt::join(versions, "|"), clock_text(row.context)),
      row.context};
}

// Nothing if the bytes hold no write.
std::optional<LoggedRecord> read_logged_record(const Keyspace& keyspace, ByteView key,
                                               ByteView bytes) {
  if (dynamo::Patch patch; decode(bytes, patch)) {
    if (patch.steps.empty()) {
      return std::nullopt;
    }
    const auto text = fmt::format("{} of {}", counted(patch.steps.size(), "delta"), shown(key));
    return LoggedRecord{text, patch.context.empty() ? "" : " clock=" + clock_text(patch.context),
                        std::nullopt};
  }
  Reader reader(bytes);
  dynamo::Row row;
  if (bytes.empty() || !decode(reader, row) || row.siblings.empty()) {
    return std::nullopt;
  }
  return logged_row(keyspace, key, row, nullptr);
}

// These two stop once `records` has more than kMaxDumpedKeys.
void append_ordered_rows(const kv::Table& table, std::vector<LoggedRecord>& records) {
  std::vector<const kv::Row*> rows;
  for (std::uint64_t at = 0; at < kv::Rows::kEnd && records.size() <= kMaxDumpedKeys;) {
    rows.clear();
    table.rows().next_bucket(at, rows);
    for (const auto* row : rows) {
      if (!row->gone()) {
        const auto value = row->cold() ? kOnDisk
                           : row->is_flat_string()
                               ? shown(row->value())
                               : fmt::format("({} bytes)", table.value_bytes(*row));
        records.push_back({fmt::format("{} = {}", shown(row->key()), value),
                           fmt::format(" version={}", row->version().packed), std::nullopt});
      }
    }
  }
}

void append_leaderless_rows(const Keyspace& keyspace, const dynamo::Table& table,
                            std::vector<LoggedRecord>& records) {
  table.each({}, [&](const std::string& key, const dynamo::Row& row) {
    if (!row.siblings.empty()) {
      auto& record = records.emplace_back(logged_row(keyspace, key, row, table.large_of(key)));
      if (const auto deadline = row.siblings.front().deadline) {
        record.fields += fmt::format(" expires={}", deadline->value());
      }
    }
    return records.size() <= kMaxDumpedKeys;
  });
}

}  // namespace

std::string request_text(std::span<const ByteView> args) {
  const auto command = node::Invocation(args).innermost();
  if (command.spec == nullptr) {
    return "(unknown command)";  // it may be a password that was typed in the wrong place
  }
  auto text = upper(command.spec->name);
  if (command.spec->group == cmd::Group::kPubSub ||
      (command.spec->handler != Handler::kData && command.spec->handler != Handler::kWatch)) {
    return text;
  }
  const auto listed =
      command.spec->group == cmd::Group::kScript ? script_keys(command) : command.args.subspan(1);
  for (const auto arg : listed.first(std::min(listed.size(), kMaxLoggedArguments))) {
    text += ' ' + shown(arg);
  }
  if (listed.size() > kMaxLoggedArguments) {
    text += fmt::format(" ({} more)", listed.size() - kMaxLoggedArguments);
  }
  return text;
}

class ActivityLog::LoggedRequest final : public node::RequestTrace {
 public:
  LoggedRequest(const ActivityLog& log, const node::Session& session, node::Args args)
      : log_(log),
        text_(request_text(args)),
        charge_(*session.account, node::MemoryKind::kRequests,
                node::block_bytes(sizeof(*this)) + node::string_bytes(text_.capacity())) {
    const node::Invocation call(args);
    const auto command = call.innermost();
    accesses_data_ = accesses_data(command);
    is_dump_ = accesses_data_ && command.spec->op == Op::kDump;
    if (const auto& wrappers = call.wrappers()) {
      level_ = wrappers->level;
    }
  }

  void on_replied(const node::Session& session, const node::Pending& pending,
                  std::optional<ErrorCode> error) override {
    if (pending.row == nullptr && !error) {
      return;  // it was held back, and is dispatched again
    }
    const auto* const keyspace = log_.metadata_->keyspaces().find(session.keyspace);
    const bool is_queued =
        dynamic_cast<const node::TransactionPart*>(pending.request.get()) != nullptr &&
        pending.row != nullptr && pending.row->handler != Handler::kMulti;
    log_.print_(
        accesses_data_ ? node::LogLevel::kInfo : node::LogLevel::kDebug,
        fmt::format("request   {}: {}  keyspace={}{} client={}", text_,
                    error       ? resp_code(*error)
                    : is_queued ? "queued"
                                : "ok",
                    keyspace != nullptr ? word(keyspace->name) : "none",
                    fields(session, *pending.request, error.has_value()), word(session.address)));
    if (is_dump_ && !error && !is_queued && keyspace != nullptr) {
      log_.print_dump(*keyspace);
    }
  }

 private:
  std::string fields(const node::Session& session, const node::Request& request,
                     bool failed) const {
    if (fills_receipt(request) && !failed) {
      return log_.receipt_fields(session.receipt);
    }
    if (fills_receipt(request) || level_) {
      return " level=" + to_string(level_ ? *level_ : request.receipt().asked);
    }
    return request.level_class ? " level=" + to_string(Level{.kind = request.level_class->kind})
                               : "";
  }

  const ActivityLog& log_;
  const std::string text_;
  const node::Charge charge_;
  bool accesses_data_ = false;
  bool is_dump_ = false;
  std::optional<Level> level_;  // of KV.AT
};

node::KeyObserver* ActivityLog::attach(const node::Node& node, const node::Metadata& metadata) {
  node_ = &node;
  metadata_ = &metadata;
  return this;
}

std::unique_ptr<node::RequestTrace> ActivityLog::on_request(const node::Session& session,
                                                            std::span<const ByteView> args) {
  return std::make_unique<LoggedRequest>(*this, session, args);
}

std::string ActivityLog::receipt_fields(const Receipt& receipt) const {
  auto fields = " level=" + to_string(receipt.asked);
  if (receipt.leaderless && receipt.dot.counter != 0) {
    fields += " version=" + version_text(receipt.dot);
  } else if (!receipt.leaderless && receipt.version.packed != 0) {
    fields += fmt::format(" version={}", receipt.version.packed);
  }
  if (receipt.siblings > 1) {
    fields += fmt::format(" siblings={}", receipt.siblings);
  }
  fields += receipt.leaderless ? fmt::format(" replicas={}", receipt.replicas)
                               : fmt::format(" path={}", to_string(receipt.path));
  if (receipt.coordinator && receipt.coordinator != self_) {
    return fields + fmt::format(" forwarded-to={}", receipt.coordinator.value());
  }
  return fields + leader_field(receipt.partition);
}

std::string ActivityLog::leader_field(PartitionId partition) const {
  const auto* const group = node_->group(partition);
  return group != nullptr && group->leader() ? fmt::format(" leader={}", group->leader().value())
                                             : "";
}

void ActivityLog::print(const char* kind, const std::string& text, PartitionId partition,
                        const std::string& fields) const {
  if (const auto* const keyspace = metadata_->keyspace_of(partition)) {
    print_(node::LogLevel::kInfo,
           fmt::format("{:<9} {}  keyspace={}{}", kind, text, word(keyspace->name), fields));
  }
}

void ActivityLog::print_dump(const Keyspace& keyspace) const {
  std::vector<LoggedRecord> records;
  bool is_partial = false;
  const auto& core = *node_->leaderless();
  for (auto partition = keyspace.first_partition; keyspace.has(partition);
       partition = partition.next()) {
    if (const auto* const machine = node_->machine(partition)) {
      if (machine->is_locked()) {  // by a long write, which has changed only some of its keys
        is_partial = true;
      } else {
        append_ordered_rows(machine->table(), records);
      }
    } else if (core.holds(partition)) {
      append_leaderless_rows(keyspace, *core.table(partition), records);
    }
  }
  is_partial = is_partial || records.size() > kMaxDumpedKeys;
  records.resize(std::min(records.size(), kMaxDumpedKeys));
  std::ranges::sort(records, {}, &LoggedRecord::text);
  for (const auto& record : records) {
    print("dump", record.text, keyspace.first_partition, record.fields);
  }
  if (is_partial || records.empty()) {
    print("dump", is_partial ? "(more keys)" : "(no keys)", keyspace.first_partition, "");
  }
}

// The metadata has the users' password hashes.
bool ActivityLog::observes(PartitionId partition) const {
  return is_running_ && partition != kMetaPartition;
}

ActivityLog::Changes& ActivityLog::changes_of(std::vector<Changes>& all, PartitionId partition) {
  const auto found = std::ranges::find(all, partition, &Changes::partition);
  return found != all.end() ? *found : all.emplace_back(Changes{partition, {}});
}

void ActivityLog::on_key_changed(PartitionId partition, ByteView key) {
  auto& changes = changes_of(changes_, partition);
  if (changes.has_more) {
    return;
  }
  auto name = shown(key);
  if (const auto known = std::ranges::find(changes.keys, name, &Changes::Key::name);
      known != changes.keys.end()) {
    known->effect.clear();
  } else if (changes.keys.size() < kMaxLoggedKeys) {
    changes.keys.push_back({std::move(name), ""});
  } else {
    changes.has_more = true;
  }
}

void ActivityLog::on_flush(PartitionId partition) {
  changes_of(changes_, partition) = {partition, {{"(all keys)", " = (deleted)"}}};
}

// Only an unconditional SET is known to have stored its argument.
void ActivityLog::after_write(PartitionId partition, const Command& command,
                              const kv::Table& /*table*/) {
  constexpr auto kConditions = kIfAbsent | kIfPresent | kIfEqual | kIfVersion;
  if (command.op != Op::kSet || (command.flags & kConditions) != 0 || command.args.size() < 2) {
    return;
  }
  auto& changes = changes_of(changes_, partition);
  const auto known = std::ranges::find(changes.keys, shown(command.args[0]), &Changes::Key::name);
  if (known != changes.keys.end()) {
    known->effect = " = " + shown(command.args[1]);
  }
}

// An expiry has just been reported to on_key_changed(), like a write.
void ActivityLog::on_event(PartitionId partition, const kv::KeyEvent& event) {
  if (event.name != "expired" && event.name != "hexpired") {
    return;
  }
  auto name = shown(event.key);
  std::erase_if(changes_of(changes_, partition).keys,
                [&](const Changes::Key& key) { return key.name == name; });
  auto& expired = changes_of(expired_, partition);
  if (expired.keys.size() < kMaxLoggedKeys) {
    expired.keys.push_back(
        {std::move(name), event.name == "expired" ? " (expired)" : " (fields expired)"});
  } else {
    expired.has_more = true;
  }
}

void ActivityLog::print_expired() {
  for (const auto& expired : std::exchange(expired_, {})) {
    for (const auto& [name, effect] : expired.keys) {
      print("apply", name + effect, expired.partition, "");
    }
    if (expired.has_more) {
      print("apply", "(more keys) (expired)", expired.partition, "");
    }
  }
}

void ActivityLog::after_command(PartitionId partition, LogPosition at, Version version) {
  print_expired();
  const auto found = std::ranges::find(changes_, partition, &Changes::partition);
  if (found != changes_.end()) {
    print_changes(*found, at.index(), version);
    changes_.erase(found);
  }
}

void ActivityLog::print_changes(const Changes& changes, Index index, Version version) const {
  const auto fields = fmt::format(" version={} index={}{}", version.packed, index.value(),
                                  leader_field(changes.partition));
  for (const auto& [name, effect] : changes.keys) {
    print("apply", name + (changes.has_more ? "" : effect), changes.partition, fields);
  }
  if (changes.has_more) {
    print("apply", "(more keys)", changes.partition, fields);
  }
}

void ActivityLog::on_receive(const dynamo::Message& message) {
  using enum dynamo::MessageType;
  const auto* const keyspace = metadata_->keyspace_of(message.partition);
  if (keyspace != nullptr &&
      (message.type == kRows || message.type == kReadDone || message.type == kPrintsDone)) {
    for (const auto& [key, bytes] : message.rows) {
      print_received(message, *keyspace, key, bytes);
    }
  }
}

// The node has not merged the record yet.
void ActivityLog::print_received(const dynamo::Message& message, const Keyspace& keyspace,
                                 ByteView key, ByteView bytes) const {
  const auto record = read_logged_record(keyspace, key, bytes);
  if (!record) {
    return;
  }
  const auto& core = *node_->leaderless();
  const auto* const table = core.holds(message.partition) ? core.table(message.partition) : nullptr;
  const auto* const own = table != nullptr ? table->find_versions(key) : nullptr;
  const bool is_known = own != nullptr && record->context && own->context.covers(*record->context);
  const auto text = fmt::format("{} from node {}", record->text, message.from.value());
  if (message.type == dynamo::MessageType::kRows) {
    const auto note = message.hint
                          ? fmt::format(", as a hint for node {}", message.hint_for.value())
                      : is_known ? ", already seen"
                                 : "";
    print("receive", text + note, message.partition, record->fields);
  } else if (table != nullptr && !is_known) {
    const bool is_read = message.type == dynamo::MessageType::kReadDone;
    print("repair", text + (is_read ? " (read repair)" : " (read repair or anti-entropy)"),
          message.partition, record->fields);
  }
  // The other rules drop a write, which the node's list of conflicts reports.
  if (keyspace.conflict == Conflict::kSiblings && own != nullptr && !is_known && !message.hint &&
      record->context && !record->context->covers(own->context)) {
    print("conflict",
          fmt::format("{}: the write from node {} is concurrent, and is kept as a sibling",
                      shown(key), message.from.value()),
          message.partition, record->fields + " own-clock=" + clock_text(own->context));
  }
}

void ActivityLog::print_sent(const dynamo::Message& message) const {
  const auto* const keyspace = metadata_->keyspace_of(message.partition);
  if (keyspace == nullptr) {
    return;
  }
  const bool is_repair = (message.purposes & ~dynamo::kForWrite) != 0;
  auto note = is_repair ? fmt::format(" ({})", lower(purposes_text(message.purposes))) : "";
  if (message.hint) {
    note += fmt::format(", as a hint for node {}", message.hint_for.value());
  }
  for (const auto& [key, bytes] : message.rows) {
    if (const auto record = read_logged_record(*keyspace, key, bytes)) {
      print(is_repair ? "repair" : "replicate",
            fmt::format("{} to node {}{}", record->text, message.to.value(), note),
            message.partition, record->fields);
    }
  }
}

void ActivityLog::print_conflicts() {
  const auto& losses = node_->leaderless()->ledger();
  const auto last = losses.empty() ? 0 : losses.back().number;
  // A replica that starts over counts from zero again.
  const auto printed = std::min(std::exchange(last_conflict_, last), last);
  for (auto loss = std::ranges::upper_bound(losses, printed, {}, &dynamo::Loss::number);
       loss != losses.end(); ++loss) {
    const auto& lost = loss->lost;
    print("conflict",
          fmt::format("{}{} = {} of node {} lost to a concurrent write of node {}",
                      shown(loss->key), loss->element ? ' ' + shown(*loss->element) : "",
                      lost.deleted ? "(deleted)" : shown(lost.value), lost.dot.replica.node.value(),
                      loss->winner.replica.node.value()),
          loss->partition,
          fmt::format(" version={} winner={}", version_text(lost.dot), version_text(loss->winner)));
  }
}

void ActivityLog::on_drain(const node::Node& /*node*/, const node::Output& out) {
  is_running_ = true;
  print_expired();
  print_conflicts();
  for (const auto& message : out.leaderless) {
    if (message.type == dynamo::MessageType::kRows) {
      print_sent(message);
    }
  }
}

}  // namespace kvorum::trace
