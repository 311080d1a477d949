#include "trace/describe.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/shown_text.h"
#include "dynamo/merge/patch.h"
#include "model/command.h"
#include "node/replication/leaderless/merge_values.h"

namespace kvorum::trace {
namespace {

constexpr std::size_t kMaxShownElements = 32;  // of a mergeable collection

// Keeps the numbers of different kinds of Raft requests apart.
enum class Exchange : std::uint8_t { kAppend = 1, kRound, kReadIndex };

std::uint64_t exchange_of(Exchange kind, std::uint64_t number) {
  return number << 2 | static_cast<std::uint64_t>(kind);
}

void label(Event& event, Topic topic, std::string name, std::string detail = {}) {
  event.topic = topic;
  event.name = std::move(name);
  event.detail = std::move(detail);
}

void append_detail(Event& event, const std::string& text) {
  event.detail += (event.detail.empty() ? "" : ", ") + text;
}

void append_omitted(Event& event, std::size_t count) {
  if (count > kMaxItems) {
    append_detail(event, fmt::format("{} more", count - kMaxItems));
  }
}

// The writes that a scenario can send; empty for any other command.
std::string describe_write(const Command& command) {
  const auto arg = [&](std::size_t i) {
    return i < command.args.size() ? shown(command.args[i]) : std::string();
  };
  switch (command.op) {
    case Op::kSet:
    case Op::kSetNx:
      return fmt::format("put {} = {}", arg(0), arg(1));
    case Op::kDel:
      return "delete " + arg(0);
    case Op::kAppend:
      return fmt::format("append {} + {}", arg(0), arg(1));
    case Op::kIncrBy:
      return fmt::format("incr {} by {}", arg(0), command.number);
    case Op::kCas:
      return fmt::format("cas {} to {}", arg(0), arg(2));
    default:
      return {};
  }
}

// `count`: of the message's commands so far.
void append_commands(ByteView runs, std::size_t& count, Event& event) {
  Reader reader(runs);
  while (const auto head = decode_run_head(reader)) {
    Reader body(reader.take(head->bytes));
    Command command;
    for (auto i = count; i < kMaxItems && !body.rest().empty() && decode(body, command); ++i) {
      const auto text = describe_write(command);
      append_detail(event, text.empty() ? "another command" : text);
      if (!text.empty() && !command.args.empty()) {
        event.keys.push_back(clipped(command.args[0]));
      }
    }
    count += head->count;
  }
}

void describe_append(const raft::Message& message, Event& event) {
  const auto first = message.log_index.value() + 1;
  const auto last = message.log_index.value() + message.entries.size();
  label(event, Topic::kReplication, "AppendEntries");
  std::size_t count = 0;
  for (const auto& entry : message.entries) {
    if (entry.type == EntryType::kCommands) {
      append_commands(*entry.payload, count, event);
    }
  }
  append_omitted(event, count);
  append_detail(event, first > last    ? fmt::format("no entries after index {}", last)
                       : first == last ? fmt::format("index {}", first)
                                       : fmt::format("index {} to {}", first, last));
  append_detail(event,
                fmt::format("term {}, commit {}", message.term.value(), message.commit.value()));
  event.exchange = exchange_of(Exchange::kAppend, last);
}

void describe_heartbeat(const raft::Message& message, Announced& announced, Event& event) {
  const auto term = fmt::format("term {}", message.term.value());
  event.is_reply = message.type == raft::MessageType::kHeartbeatReply;
  auto& round = event.is_reply ? announced.confirmed_round : announced.round;
  const bool for_read = std::exchange(round, message.round) != message.round && round != 0;
  event.exchange = for_read ? exchange_of(Exchange::kRound, message.round) : 0;
  if (event.is_reply) {
    return for_read ? label(event, Topic::kRead, "Leadership confirmed", term)
                    : label(event, Topic::kBackground, "Heartbeat reply", term);
  }
  const auto detail = fmt::format("{}, commit {}", term, message.commit.value());
  if (for_read) {
    label(event, Topic::kRead, "Confirm leadership", detail);
  } else if (message.commit > announced.commit) {
    label(event, Topic::kReplication, "Commit", detail);
  } else {
    label(event, Topic::kBackground, "Heartbeat", detail);
  }
}

void describe_vote(const raft::Message& message, Event& event) {
  using enum raft::MessageType;
  const bool pre = message.type == kPreVote || message.type == kPreVoteReply;
  auto detail = fmt::format("term {}", message.term.value());
  if (message.type == kPreVote || message.type == kVote) {
    detail += fmt::format(", last index {} of term {}", message.log_index.value(),
                          message.log_term.value());
    return label(event, Topic::kElection, pre ? "PreVote" : "RequestVote", detail);
  }
  label(event, Topic::kElection,
        fmt::format("{} {}", pre ? "PreVote" : "Vote", message.reject ? "denied" : "granted"),
        detail);
}

void describe_rows(const dynamo::Message& message, Event& event) {
  label(event, message.purposes == dynamo::kForWrite ? Topic::kReplication : Topic::kRepair,
        purposes_text(message.purposes),
        message.hint ? fmt::format("as a hint for node {}", message.hint_for.value()) : "");
}

void describe_sync(const dynamo::Message& message, Event& event) {
  const bool is_reply = message.type == dynamo::MessageType::kSyncDone;
  const auto& sums = message.sums;
  if (!message.ranges.empty()) {
    label(event, Topic::kRepair, is_reply ? "Merkle leaves" : "List Merkle leaves");
  } else if (sums.empty()) {
    label(event, Topic::kBackground, "Merkle trees equal");
  } else if (sums.front().first.level == 0) {
    label(event, Topic::kBackground, "Compare Merkle roots");
  } else {
    label(event, Topic::kRepair, is_reply ? "Merkle trees differ" : "Compare Merkle nodes",
          fmt::format("{} hashes of level {}", sums.size(), sums.front().first.level));
  }
}

std::string record_text(const dynamo::MergeRecord& record) {
  using enum dynamo::ValueType;
  const auto type = record.type();
  if (type == kString) {
    return node::text_of(record.find({}).value_or(dynamo::ElementValue()));
  }
  if (record.size() > kMaxShownElements) {
    return fmt::format("{} {}", record.size(), type == kHash ? "fields" : "members");
  }
  std::vector<std::string> elements;
  record.each([&](ByteView name, const dynamo::ElementValue& value) {
    elements.push_back(type == kSet ? clipped(name)
                       : type == kHash
                           ? clipped(name) + ": " + clipped(node::text_of(value))
                           : fmt::format("{}: {}", clipped(name), node::score_of(value)));
  });
  return fmt::format("{{{}}}", fmt::join(elements, ", "));
}

// A patch without deltas is only the sender's context, in a request that names the key anyway.
void append_patch(ByteView key, const dynamo::Patch& patch, Event& event) {
  if (const auto deltas = patch.steps.size(); deltas > 0) {
    event.keys.push_back(clipped(key));
    append_detail(event,
                  fmt::format("{} delta{} of {}", deltas, deltas > 1 ? "s" : "", shown(key)));
  }
}

void append_records(const dynamo::Message& message, bool merges, Event& event) {
  for (const auto& [key, bytes] : message.rows) {
    if (event.states.size() + event.keys.size() == kMaxItems) {
      break;
    }
    if (dynamo::Patch patch; decode(bytes, patch)) {
      append_patch(key, patch, event);
      continue;
    }
    Reader reader(bytes);
    dynamo::Row row;
    if (bytes.empty() || decode(reader, row)) {
      event.states.push_back(merges ? merged_state_of(key, row, nullptr) : state_of(key, row));
    }
  }
  for (const auto key : message.keys) {
    if (event.keys.size() == kMaxItems) {
      break;
    }
    event.keys.push_back(clipped(key));
    append_detail(event, shown(key));
  }
  append_omitted(event, std::max(message.rows.size(), message.keys.size()));
}

}  // namespace

void describe(const raft::Message& message, Announced& announced, Event& event) {
  using enum raft::MessageType;
  const auto index = fmt::format("index {}", message.log_index.value());
  const auto term = fmt::format("term {}", message.term.value());
  switch (message.type) {
    case kPreVote:
    case kPreVoteReply:
    case kVote:
    case kVoteReply:
      return describe_vote(message, event);
    case kTimeoutNow:
      return label(event, Topic::kElection, "Leadership transfer", term);
    case kAppend:
      describe_append(message, event);
      break;
    case kHeartbeat:
    case kHeartbeatReply:
      describe_heartbeat(message, announced, event);
      break;
    case kAppendReply:
      event.is_reply = true;
      event.exchange = exchange_of(Exchange::kAppend, message.log_index.value());
      return label(event, Topic::kAcknowledgement, message.reject ? "Append rejected" : "Ack",
                   index + ", " + term);
    case kReadIndex:
      event.exchange = exchange_of(Exchange::kReadIndex, message.tag);
      return label(event, Topic::kRead, "ReadIndex");
    case kReadIndexReply:
      event.is_reply = true;
      event.exchange = exchange_of(Exchange::kReadIndex, message.tag);
      return label(event, Topic::kRead, "ReadIndex reply",
                   message.reject ? "rejected" : "read once " + index + " is applied");
    case kSnapshot:
      return label(
          event, Topic::kRepair, "InstallSnapshot",
          fmt::format("index {}, chunk {}", message.snapshot.index.value(), message.chunk));
    case kSnapshotReply:
      return label(event, Topic::kAcknowledgement, message.reject ? "Snapshot rejected" : "Ack",
                   fmt::format("snapshot chunk {}", message.chunk));
  }
  announced.commit = std::max(announced.commit, message.commit);
}

void describe(const Forward& forward, Event& event) {
  label(event, Topic::kReplication, "Forward to leader");
  std::size_t count = 0;
  append_commands(*forward.runs, count, event);
  append_omitted(event, count);
}

void describe(const dynamo::Message& message, bool merges, Event& event) {
  using enum dynamo::MessageType;
  const auto type = message.type;
  event.exchange = message.id;
  event.is_reply = type == kRowsDone || type == kReadDone || type == kWriteDone ||
                   type == kSyncDone || type == kPrintsDone || type == kFrontiersDone ||
                   type == kQueryDone;
  switch (type) {
    case kRows:
      describe_rows(message, event);
      break;
    case kRowsDone:
    case kWriteDone:
      label(event, Topic::kAcknowledgement, type == kRowsDone ? "Ack" : "Write result");
      break;
    case kRead:
      label(event, Topic::kRead, "Read");
      break;
    case kReadDone:
      label(event, Topic::kRead, "Read reply", message.rows.empty() ? "same version" : "");
      break;
    case kWrite:
      label(event, Topic::kReplication, "Forward to replica");
      break;
    case kQuery:
    case kQueryDone:
      label(event, Topic::kRead, type == kQuery ? "Forward read to replica" : "Read result");
      break;
    case kPrints:
      label(event, Topic::kRepair, message.keys.empty() ? "Anti-entropy pull" : "Compare version");
      break;
    case kPrintsDone:
      label(event, Topic::kRepair, "Differing version");
      break;
    case kFrontiers:
    case kFrontiersDone:
      label(event, Topic::kRead, type == kFrontiers ? "Frontier request" : "Frontier reply");
      break;
    case kSync:
    case kSyncDone:
      describe_sync(message, event);
      break;
  }
  append_records(message, merges, event);
}

std::string purposes_text(std::uint8_t purposes) {
  constexpr std::pair<dynamo::Purpose, const char*> kNames[] = {
      {dynamo::kForWrite, "Replicate"},
      {dynamo::kForReadRepair, "Read repair"},
      {dynamo::kForHint, "Hinted handoff"},
      {dynamo::kForAntiEntropy, "Anti-entropy push"},
      {dynamo::kForStaleSender, "Tombstone repair"}};
  std::vector<const char*> names;
  for (const auto& [purpose, name] : kNames) {
    if ((purposes & purpose) != 0) {
      names.push_back(name);
    }
  }
  return fmt::to_string(fmt::join(names, " + "));
}

std::string version_text(const Dot& dot) {
  return fmt::format("n{}:{}", dot.replica.node.value(), dot.counter);
}

std::string clock_text(const dynamo::Context& clock) {
  std::vector<std::string> entries;
  for (const auto& [replica, counter] : clock.seen()) {
    const auto is_same_node = [node = replica.node](const dynamo::Context::Seen& other) {
      return other.replica.node == node;
    };
    entries.push_back(std::ranges::count_if(clock.seen(), is_same_node) == 1
                          ? version_text({replica, counter})
                          : fmt::format("n{}.{:04x}:{}", replica.node.value(),
                                        replica.incarnation.value() & 0xffff, counter));
  }
  return fmt::format("{{{}}}", fmt::join(entries, ","));
}

std::string clipped(ByteView text) {
  constexpr auto kHalf = kMaxTextBytes / 2;
  return text.size() <= kMaxTextBytes
             ? Bytes(text)
             : Bytes(text.substr(0, kHalf)).append(text.substr(text.size() - kHalf));
}

Sibling sibling_of(const dynamo::Sibling& sibling) {
  return {sibling.deleted ? std::nullopt : std::optional(clipped(sibling.value)), sibling.dot};
}

KeyState state_of(ByteView key, const dynamo::Row& row) {
  KeyState state;
  state.key = clipped(key);
  for (const auto& sibling : row.siblings) {
    state.siblings.push_back(sibling_of(sibling));
  }
  for (const auto& seen : row.context.seen()) {
    state.clock.push_back({seen.replica, seen.counter});
  }
  return state;
}

KeyState merged_state_of(ByteView key, const dynamo::Row& row, const dynamo::LargeRecord* large) {
  auto state = state_of(key, row);
  dynamo::MergeRecord small;
  if (!state.siblings.empty() && state.siblings.front().value &&
      (large != nullptr || small.load(row))) {
    state.siblings.front().value = clipped(record_text(large != nullptr ? large->record : small));
  }
  return state;
}

}  // namespace kvorum::trace
