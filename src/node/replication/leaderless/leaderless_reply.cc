#include "node/replication/leaderless/leaderless_reply.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/check.h"
#include "kv/storage/value.h"
#include "model/calls.h"
#include "node/replication/leaderless/leaderless.h"
#include "node/replication/leaderless/merge_commands.h"

namespace kvorum::node {
namespace {

void reply_value(const dynamo::Row* row, WallMs now, ReplyWriter& reply) {
  const auto live = row != nullptr ? look(*row, now) : Live();
  if (live.count == 0) {
    return reply.nil();
  }
  if (live.count == 1) {
    return reply.bulk(live.newest->value);
  }
  reply.array(live.count);
  for (const auto* sibling : live_siblings(*row, now)) {
    reply.bulk(sibling->value);
  }
}

void reply_row(const Command& command, const dynamo::Row* row, WallMs now, ClockOffset offset,
               ReplyWriter& reply) {
  if (command.op == Op::kGet) {
    return reply_value(row, now, reply);
  }
  const auto live = row != nullptr ? live_siblings(*row, now) : LiveSiblings();
  const auto* newest = live.empty() ? nullptr : live.front();
  switch (command.op) {
    case Op::kStrLen:
      return reply.integer(newest == nullptr ? 0 : static_cast<std::int64_t>(newest->value.size()));
    case Op::kGetRange:
      return reply.bulk(kv::range_of(newest == nullptr ? ByteView() : newest->value, command));
    case Op::kType:
      return reply.status(newest == nullptr ? "none" : "string");
    case Op::kTtl:
    case Op::kExpireTime:
      return reply.integer(newest == nullptr ? -2
                                             : kv::time_of(newest->deadline, command, now, offset));
    default:
      CHECK(false, "op {} reads no single row", static_cast<int>(command.op));
  }
}

std::unexpected<Error> refuse_unserved(const Command& command) {
  return fail(ErrorCode::kRefused,
              "this keyspace is leaderless, for GET, SET and DEL: for this command, SELECT an "
              "ordered one{} (KV.KEYSPACE LIST VERBOSE shows them)",
              has_action(merge_action_of(command)) ? ", or one with conflict=merge" : "");
}

}  // namespace

constexpr const char* kNoScripts =
    "scripts need an ordered keyspace, and this one is leaderless: SELECT an ordered one, or one "
    "with conditions=local (KV.KEYSPACE LIST VERBOSE shows them)";

Result<void> check_leaderless(const Command& command) {
  constexpr std::uint16_t kLifetime = kRelativeTtl | kAbsoluteTtl;
  switch (command.op) {
    case Op::kSet:
      if ((command.flags & ~kLifetime) != 0) {
        return fail(
            ErrorCode::kRefused,
            "a leaderless keyspace does not read a key before it writes it: for NX, XX, IFEQ, GET, "
            "KEEPTTL and KV.IF, SELECT an ordered one (KV.KEYSPACE LIST VERBOSE shows them)");
      }
      return {};
    case Op::kDel:
      if (command.has(kIfVersion)) {
        return fail(
            ErrorCode::kRefused,
            "a leaderless keyspace has no conditional deletes: KV.IF needs an ordered keyspace");
      }
      return {};
    case Op::kMSet:
    case Op::kFlush:
    case Op::kGet:
    case Op::kMGet:
    case Op::kExists:
    case Op::kStrLen:
    case Op::kGetRange:
    case Op::kTtl:
    case Op::kExpireTime:
    case Op::kType:
    case Op::kKeys:
    case Op::kScan:
    case Op::kRange:
    case Op::kDbSize:
    case Op::kDump:
    case Op::kSearch:
    case Op::kDigest:
      return {};
    case Op::kOnce:
    case Op::kUserClient:
    case Op::kUserOnce:
    case Op::kOpenClient:
    case Op::kCloseClient:
      return fail(ErrorCode::kRefused, "KV.ONCE needs an ordered keyspace, not a leaderless one");
    case Op::kLoadScript:
    case Op::kForgetScripts:
    case Op::kKnowsScripts:
    case Op::kLoadLibrary:
    case Op::kDropLibraries:
    case Op::kLibraries:
      return fail(ErrorCode::kRefused, kNoScripts);
    case Op::kRandomKey:
      return fail(ErrorCode::kRefused, "a leaderless keyspace has no RANDOMKEY; use SCAN");
    default:
      if (cmd::spec_of(command).group == cmd::Group::kStream) {
        return fail(ErrorCode::kRefused,
                    "streams need an ordered keyspace, and this one is leaderless: SELECT an "
                    "ordered one (KV.KEYSPACE LIST VERBOSE shows them)");
      }
      if (may_block(command)) {
        return fail(ErrorCode::kRefused,
                    "blocking commands need an ordered keyspace, and this one is leaderless: "
                    "SELECT an ordered one (KV.KEYSPACE LIST VERBOSE shows them)");
      }
      if (is_script(command)) {
        return fail(ErrorCode::kRefused, kNoScripts);
      }
      return refuse_unserved(command);
  }
}

namespace {

bool newer(const dynamo::Sibling& a, const dynamo::Sibling& b) {
  return std::tie(a.stamp, a.dot) > std::tie(b.stamp, b.dot);
}

}  // namespace

Live look(const dynamo::Row& row, WallMs now) {
  Live live;
  for (const auto& sibling : row.siblings) {
    if (!sibling.gone(now)) {
      ++live.count;
      live.newest = live.newest == nullptr || newer(sibling, *live.newest) ? &sibling : live.newest;
    }
  }
  return live;
}

LiveSiblings live_siblings(const dynamo::Row& row, WallMs now) {
  LiveSiblings live;
  for (const auto& sibling : row.siblings) {
    if (!sibling.gone(now)) {
      live.push_back(&sibling);
    }
  }
  std::sort(live.begin(), live.end(),
            [](const dynamo::Sibling* a, const dynamo::Sibling* b) { return newer(*a, *b); });
  return live;
}

std::optional<Error> failure_of(const Command& command, std::span<const dynamo::Result> results) {
  const dynamo::Result* failed = nullptr;
  std::size_t done = 0;
  bool unknown = false;
  for (const auto& result : results) {
    done += result.ended == dynamo::Ended::kDone ? 1 : 0;
    unknown = unknown || result.ended == dynamo::Ended::kUnknown;
    if (result.ended != dynamo::Ended::kDone && (failed == nullptr || !unknown)) {
      failed = &result;
    }
  }
  if (failed == nullptr) {
    return std::nullopt;
  }
  if (results.size() == 1 || !is_write(command.op)) {
    return Error{failed->code, failed->why};
  }
  auto text = fmt::format("{} of {} keys written; ", done, results.size());
  text += failed->why.empty() ? default_text(failed->code) : failed->why;
  return Error{unknown || done > 0 ? ErrorCode::kUnknown : failed->code, std::move(text)};
}

void reply_rows(const Command& command, std::span<const ReadRow> rows, ClockOffset offset,
                ReplyWriter& reply) {
  if (command.op == Op::kMGet) {
    reply.array(rows.size());
    for (const auto& [row, time] : rows) {
      reply_value(row, time, reply);
    }
    return;
  }
  if (command.op == Op::kExists) {
    return reply.integer(std::count_if(rows.begin(), rows.end(), [](const ReadRow& read) {
      return read.row != nullptr && !live_siblings(*read.row, read.time).empty();
    }));
  }
  reply_row(command, rows.front().row, rows.front().time, offset, reply);
}

void reply_written(const Command& command, std::span<const dynamo::Result> results,
                   ReplyWriter& reply) {
  if (command.op == Op::kDel) {
    return reply.integer(std::count_if(results.begin(), results.end(),
                                       [](const dynamo::Result& one) { return one.existed; }));
  }
  reply.status("OK");
}

}  // namespace kvorum::node
