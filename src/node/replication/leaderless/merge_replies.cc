#include "node/replication/leaderless/merge_replies.h"

#include <algorithm>
#include <array>
#include <vector>

#include "kv/base/kept_reply.h"
#include "kv/base/number.h"
#include "kv/machine/machine.h"
#include "kv/types/descriptor.h"
#include "model/levels/receipt.h"
#include "node/replication/leaderless/key_parts.h"
#include "node/replication/leaderless/merge_values.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kShownMergeEntries = 100;
constexpr std::size_t kShownEntryBytes = 256;  // of an element's name, and of its value
constexpr std::array<ByteView, 4> kEntryKindNames = {"value", "total", "offset", "tombstone"};

ByteView merge_type_name(dynamo::ValueType type) {
  return type == dynamo::ValueType::kNone ? "none" : kv::descriptor_of(kv_type_of(type)).name();
}

void reply_record_value(const dynamo::MergeRecord& record, ReplyWriter& reply) {
  const auto type = kv_type_of(record.type());
  if (type == kv::Type::kString) {
    const bool exists = record.type() != dynamo::ValueType::kNone;
    const auto value = exists ? record.find({}) : std::nullopt;
    Bytes storage;
    return reply.bulk(value ? text_of(*value, storage) : "");
  }
  record.read_at({});  // as for a string, it shows the parts that have ended
  const auto packed = pack_elements(record);
  kv::is_plain_set(type) ? reply.array(packed.size()) : reply.map(packed.size());
  for (const auto& element : packed.elements()) {
    reply.bulk(element.name);
    if (kv::is_map(type)) {
      reply.bulk(element.value);
    } else if (kv::has_scores(type)) {
      reply.real(kv::format_redis_double(element.score));
    }
  }
}

Bytes entry_text(dynamo::ValueType type, const dynamo::Entry& entry) {
  dynamo::ElementValue value;
  if (dynamo::is_value_or_tombstone(entry)) {
    value.base = entry.value.substr(0, kShownEntryBytes);
  } else {
    value.sum = dynamo::Amount::decode(entry.value);
  }
  return type == dynamo::ValueType::kSortedSet ? kv::format_redis_double(score_of(value))
                                               : text_of(value);
}

void reply_record_entries(const dynamo::MergeRecord& record, ReplyWriter& reply) {
  Bytes recorded;
  kv::ReplyRecorder recorder(recorded);
  std::size_t count = 0;
  record.each_entries([&](dynamo::ValueType type, ByteView name, const dynamo::Entries& entries) {
    for (const auto& entry : entries) {
      if (type == dynamo::ValueType::kNone || count == kShownMergeEntries) {
        return;
      }
      ++count;
      recorder.array(5);
      recorder.bulk(merge_type_name(type));
      recorder.bulk(name.substr(0, kShownEntryBytes));
      recorder.bulk(to_string(entry.dot));
      recorder.bulk(kEntryKindNames[static_cast<std::size_t>(entry.kind)]);
      recorder.bulk(entry_text(type, entry));
    }
  });
  reply.array(count);
  kv::replay_own(recorded, reply);
}

}  // namespace

void reply_merged(const Command& command, const dynamo::Result& result, ReplyWriter& reply) {
  if (command.op != Op::kMGet) {
    return kv::replay_own(result.reply, reply);
  }
  reply_from_parts(Op::kMGet, std::array<ByteView, 1>{result.reply}, reply);
}

void reply_merged(const Command& command, const CoreRequests::Progress& request,
                  std::size_t memory_limit, ReplyWriter& reply) {
  const auto& results = request.results;
  const auto& from_end = request.from_end;
  const auto result_at = [&](std::size_t back) -> const dynamo::Result& {
    return results[results.size() - 1 - back];
  };
  if (command.op == Op::kDel) {
    return reply.integer(std::ranges::count(results, true, &dynamo::Result::existed));
  }
  if (from_end.empty()) {
    return command.op == Op::kMGet ? reply_merged(command, results.front(), reply)
                                   : reply_from_replica(results.front().reply, reply);
  }
  if (command.op == Op::kExists) {
    return reply.integer(
        std::ranges::count_if(from_end, [&](std::size_t back) { return result_at(back).existed; }));
  }
  std::vector<ByteView> values;
  values.reserve(from_end.size());
  std::size_t bytes = 0;
  for (const auto back : from_end) {
    bytes += values.emplace_back(result_at(back).reply).size();
  }
  bytes > memory_limit ? reply.error(kv::over_memory_limit(memory_limit))
                       : reply_from_parts(Op::kMGet, values, reply);
}

std::size_t reply_merge_record(const dynamo::Table& table, ByteView key, bool details,
                               ClockOffset offset, ReplyWriter& reply) {
  const auto* const row = table.find(key);
  if (row->siblings.empty()) {
    reply.array(0);
    return 0;
  }
  dynamo::MergeRecord scratch;
  const auto& record = table.record(key, scratch);
  reply.array(1);
  reply.array(details ? 7 : 4);
  reply_record_value(record, reply);
  reply.bulk(to_string(record.highest_dot()));
  reply.integer(record.deadline() ? offset.to_system(*record.deadline()).value() : -1);
  reply.bulk(record.type() == dynamo::ValueType::kNone ? "deleted" : "live");
  if (details) {
    reply.array(record.context().seen().size());
    for (const auto& seen : record.context().seen()) {
      reply.bulk(to_string(Dot{seen.replica, seen.counter}));
    }
    reply.bulk(merge_type_name(record.type()));
    reply_record_entries(record, reply);
  }
  return record.bytes();
}

}  // namespace kvorum::node
