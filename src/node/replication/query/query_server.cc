#include "node/replication/query/query_server.h"

#include <cstdint>
#include <utility>

#include "base/codec.h"
#include "kv/base/kept_reply.h"
#include "kv/commands/execute.h"
#include "kv/commands/scripts.h"
#include "model/cluster/meta.h"
#include "model/cluster/peer_command.h"
#include "model/command.h"
#include "model/range_command.h"
#include "node/base/cluster/metadata_change.h"
#include "node/base/cluster/peer_request.h"
#include "node/base/cluster/settings.h"
#include "node/base/options.h"
#include "node/replication/ordered/integrity/integrity_message.h"
#include "node/replication/ordered/partition.h"
#include "node/replication/scripts/kill.h"

namespace kvorum::node {

void QueryServer::on_query(const Query& query) {
  if (auto message = integrity_message(query)) {
    if (auto* const partition = deps_.partitions.find(query.partitions.front())) {
      partition->mutable_integrity().on_message(std::move(*message), deps_.runtime.now().mono);
    }
    return;
  }
  auto* const target =
      query.partitions.size() == 1 ? deps_.partitions.find(query.partitions[0]) : nullptr;
  if (const auto message = decode_message<LongReplies::Message>(query.command)) {
    if (target != nullptr) {
      auto& replies = target->evaluator().long_replies();
      replies.on_message(*message);
      if (!target->is_locked()) {  // an idle partition would keep a late reply indefinitely
        replies.on_applied(target->machine().applied());
      }
    }
    return;
  }
  holds_locked_ = holds_locked_ || (target != nullptr && target->is_locked());
  if (!fetch_value(query) || !has_metadata(query)) {
    return held_queries_.push_back(query);
  }
  auto reply = evaluate(query);
  if (!reply) {
    send_answer(query, std::unexpected(reply.error()));
  } else if (*reply) {
    send_answer(query, std::move(**reply));
  }
}

void QueryServer::retry_held() {
  for (const auto& query : std::exchange(held_queries_, {})) {
    on_query(query);
  }
}

void QueryServer::retry_locked() {
  if (std::exchange(holds_locked_, false)) {
    retry_held();
  }
}

bool QueryServer::continue_range(const Query& query, RangeRead& read) {
  if (!deps_.ranges.read(read, ConnId())) {
    return false;
  }
  const auto* keyspace = deps_.metadata.keyspaces().find(query.keyspace);
  const auto held = keyspace != nullptr ? deps_.reader.check_held(*keyspace, query.partitions)
                                        : std::unexpected(deps_.keyspaces.missing());
  Bytes recorded;
  kv::ReplyRecorder recorder(recorded);
  reply_page(read.page, recorder);
  if (held) {
    deps_.reader.append_prints(*keyspace, recorded);
  }
  send_answer(query, held.transform([&recorded] { return std::move(recorded); }));
  return true;
}

void QueryServer::continue_scans() {
  std::erase_if(asked_ranges_,
                [this](auto& asked) { return continue_range(asked.first, asked.second); });
  std::erase_if(asked_walks_, [this](AskedWalk& asked) {
    const auto* keyspace = deps_.metadata.keyspaces().find(asked.query.keyspace);
    if (keyspace == nullptr) {
      send_answer(asked.query, std::unexpected(deps_.keyspaces.missing()));
    } else if (!deps_.reader.continue_scan(ConnId(), *keyspace, asked.walk)) {
      deps_.runtime.continue_at_once();
      return false;
    } else if (const auto held = deps_.reader.check_held(*keyspace, asked.query.partitions);
               !held) {
      send_answer(asked.query, std::unexpected(held.error()));
    } else if (deps_.memory.is_too_long(asked.walk.bytes())) {
      send_answer(asked.query, std::unexpected(MemoryBudget::too_long()));
    } else {
      Bytes recorded;
      kv::ReplyRecorder recorder(recorded);
      asked.walk.reply(recorder);
      send_answer(asked.query, std::move(recorded));
    }
    return true;
  });
}

bool QueryServer::fetch_value(const Query& query) {
  Reader reader(query.command);
  Command command;
  const bool looks = query.partitions.size() == 1 && decode(reader, command) &&
                     command.op == Op::kSearch && command.args.size() == 1;
  return !looks || deps_.reader.fetch_value(query.partitions.front(), command, ConnId());
}

bool QueryServer::has_metadata(const Query& query) {
  const auto request = decode_message<HearRequest>(query.command);
  if (!request) {
    return true;
  }
  const auto key = request->key.value_or(kKeyspacesRowKey);
  const auto known = key == kUsersRowKey ? deps_.users.directory().durable_version()
                     : key == kScriptCatalogName
                         ? static_cast<std::uint64_t>(
                               deps_.partitions.machine().scripts().catalog_state().revision)
                     : key == kSettingsRowKey ? Settings::version_in(deps_.partitions.machine())
                                              : deps_.metadata.keyspaces().version;
  if (request->version <= known) {
    return key != kKeyspacesRowKey || deps_.metadata.has_stored_flushes();
  }
  deps_.partitions.group0().read_index().request(ConnId(), deps_.runtime.now().mono);
  return false;
}

Result<std::optional<Bytes>> QueryServer::evaluate(const Query& query) {
  Reader reader(query.command);
  Command command;
  const bool decoded = decode(reader, command) && reader.done();
  const bool one_key = decoded && command.op == Op::kSearch && command.args.size() == 1;
  Bytes recorded;
  kv::ReplyRecorder recorder(recorded);
  if (const auto message = decode_message<TellMessage>(query.command)) {
    log_message(deps_.runtime, query.from, *message);
    recorder.integer(deps_.runtime.now().wall.value());
    return recorded;
  }
  if (decoded && command.op == Op::kKillScript) {
    recorder.integer(kill_scripts(deps_.partitions, query.partitions) ? 1 : 0);
    return recorded;
  }
  if (decoded && command.op == Op::kLibraries &&
      command.number == static_cast<std::int64_t>(LibraryReport::kStats)) {
    reply_function_stats(deps_.partitions, recorder);
    return recorded;
  }
  if (decode_message<HearRequest>(query.command)) {
    recorder.integer(static_cast<std::int64_t>(deps_.metadata.keyspaces().version));
    return recorded;
  }
  const auto* keyspace = deps_.metadata.keyspaces().find(query.keyspace);
  if (keyspace == nullptr) {
    return fail(ErrorCode::kLoading, "the node does not know that keyspace yet");
  }
  const bool needs_walk = is_walk(command.op) || command.op == Op::kDbSize;
  const bool is_range = command.op == Op::kRange && kv::well_formed(command);
  const bool spans_partitions = needs_walk || is_range || command.op == Op::kDigest;
  const bool walks =
      decoded && keyspace->leaderless() && (spans_partitions || command.op == Op::kScan);
  const bool leads = !keyspace->leaderless() && decode_message<LeadMessage>(query.command);
  if (!leads && ((!walks && !one_key) || query.partitions.empty() ||
                 (query.partitions.size() > 1 && !spans_partitions))) {
    return fail(ErrorCode::kRefused, "the node does not support that query");
  }
  if (const auto sure = deps_.fencing.check_doubt(); !sure && walks) {
    return std::unexpected(sure.error());
  }
  for (const auto partition : query.partitions) {
    const bool meta = leads && partition == kMetaPartition;
    if (!meta && (!keyspace->has(partition) || !deps_.reader.holds(*keyspace, partition))) {
      return fail(ErrorCode::kNoQuorum, "the node does not hold partition {}", partition.value());
    }
  }
  if (leads) {
    recorder.integer(deps_.leadership.transfer(query));
    return recorded;
  }
  if (is_range) {
    if (RangeRead read(command, query.partitions); !continue_range(query, read)) {
      asked_ranges_.emplace_back(query, std::move(read));
    }
    return std::nullopt;
  }
  if (needs_walk) {
    asked_walks_.push_back({query, Walk(command, query.partitions)});
    deps_.runtime.continue_at_once();
    return std::nullopt;
  }
  return deps_.reader.check_size(query.partitions.front(), command).transform([&] {
    return std::optional(deps_.reader.record(*keyspace, query.partitions, command));
  });
}

void QueryServer::send_answer(const Query& query, Result<Bytes> recorded) {
  if (recorded && recorded->size() > Answer::kMaxBytes) {
    recorded = fail(ErrorCode::kTooLong, "the reply would have {} bytes, and the limit is {}",
                    recorded->size(), Answer::kMaxBytes);
  }
  Answer answer{deps_.runtime.self(), query.from, query.id, std::nullopt, Bytes()};
  if (recorded) {
    answer.reply = std::move(*recorded);
  } else {
    answer.refused = recorded.error().code;
    answer.reply = recorded.error().detail;
  }
  deps_.queries.reply(std::move(answer));
}

}  // namespace kvorum::node
