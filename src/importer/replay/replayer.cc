#include "importer/replay/replayer.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/ascii.h"
#include "base/parse.h"
#include "importer/replay/splitting.h"
#include "importer/replay/translation.h"
#include "importer/replay/write_filter.h"
#include "importer/target/claims.h"
#include "importer/target/long_string.h"
#include "rdb/payload.h"
#include "rdb/writer.h"
#include "wire/resp.h"

namespace kvorum::app::importer {
namespace {

// Whether the request sets the string in its second argument to its third.
bool sets_one_string(Arguments request) {
  const auto name = lower(request[0]);
  return name == "set"
             ? request.size() >= 3
             : request.size() == 3 && (name == "mset" || name == "setnx" || name == "getset");
}

}  // namespace

bool changes_data(Arguments command) {
  constexpr std::array<ByteView, 9> kOthers = {"PING",    "REPLCONF", "SELECT", "MULTI",  "EXEC",
                                               "PUBLISH", "SPUBLISH", "SCRIPT", "PFCOUNT"};
  return std::ranges::none_of(kOthers, [&](ByteView name) { return same_word(command[0], name); });
}

bool writes_selected_database(Arguments command, std::uint64_t database,
                              const DatabaseMap& mapping) {
  if (same_word(command[0], "FLUSHDB")) {
    return mapping.target_of(database).has_value();  // otherwise the target has none of its keys
  }
  return !same_word(command[0], "FLUSHALL") && !same_word(command[0], "FUNCTION") &&
         !same_word(command[0], "SWAPDB");
}

std::optional<std::uint64_t> selected_database(Arguments command) {
  if (!same_word(command[0], "SELECT") || command.size() != 2) {
    return std::nullopt;
  }
  return parse_number<std::uint64_t>(command[1]).value_or(UINT64_MAX);
}

std::optional<std::uint64_t> other_database(Arguments command) {
  std::size_t position = same_word(command[0], "MOVE") && command.size() >= 3 ? 2 : 0;
  for (std::size_t i = 3; same_word(command[0], "COPY") && i + 1 < command.size(); ++i) {
    position = same_word(command[i], "DB") ? i + 1 : position;
  }
  if (position == 0) {
    return std::nullopt;
  }
  return parse_number<std::uint64_t>(command[position]).value_or(UINT64_MAX);
}

void Replayer::restart(std::uint64_t database) {
  database_ = database;
  transaction_.reset();
}

Result<void> Replayer::replay(Arguments command) {
  if (same_word(command[0], "MULTI")) {
    transaction_.emplace();
  } else if (!transaction_) {
    return execute(command);
  } else if (!same_word(command[0], "EXEC")) {
    transaction_->emplace_back(command.begin(), command.end());
  } else {
    const auto complete = *std::exchange(transaction_, std::nullopt);
    for (const auto& queued : complete) {
      if (auto done = execute(std::vector<ByteView>(queued.begin(), queued.end())); !done) {
        return done;
      }
    }
  }
  return {};
}

Replayer::Loss Replayer::loss_of(Arguments command, std::string reason) const {
  return {database_, upper(command[0]), Bytes(command.size() > 1 ? command[1] : ""),
          std::move(reason)};
}

Result<std::uint64_t> Replayer::open_database(std::uint64_t source_database) {
  auto database = to_.info.mapping.target_of(source_database);
  if (!database || to_.info.claimed.contains(*database)) {
    return database;
  }
  return claim_databases(to_.target, to_.info, {*database}, to_.console).transform([&] {
    return *database;
  });
}

Target::OnReply Replayer::report_if_refused(Arguments command) {
  return [this, loss = loss_of(command, "")](const wire::Reply& reply) mutable {
    if (reply.is_error()) {
      loss.reason = reply.text;
      on_loss_(loss);
    }
  };
}

Result<void> Replayer::execute(Arguments command) {
  database_ = selected_database(command).value_or(database_);
  if (!changes_data(command)) {
    return {};
  }
  switch (effect_of(command, database_, to_.info.mapping)) {
    case WriteEffect::kAsWritten:
      return execute_write(command);
    case WriteEffect::kDeletesKey:
      return execute_write(std::array<ByteView, 2>{"DEL", command[1]});
    case WriteEffect::kNeedsOtherDatabase:
      on_loss_(loss_of(command, "it involves a database that is not imported"));
      break;
    case WriteEffect::kNone:
      break;
  }
  return {};
}

Result<void> Replayer::execute_write(Arguments command) {
  const bool flushes_unclaimed =
      same_word(command[0], "FLUSHDB") &&
      !to_.info.claimed.contains(to_.info.mapping.target_of(database_).value_or(UINT64_MAX));
  if (flushes_unclaimed || !writes_selected_database(command, database_, to_.info.mapping)) {
    return execute_without_database(command);
  }
  const auto opened = open_database(database_);
  if (!opened) {
    return std::unexpected(opened.error());
  }
  target_database_ = *opened;
  ++writes_;
  if (same_word(command[0], "FLUSHDB")) {
    return make_empty(to_.target, {std::set{target_database_}}, slots_);
  }
  to_.target.select(target_database_);
  if (const auto database = other_database(command)) {
    return open_database(*database).and_then([&](std::uint64_t destination) {
      to_.target.select(target_database_);
      return copy_to_database(command, destination);
    });
  }
  return send_translated(command);
}

Result<void> Replayer::execute_without_database(Arguments command) {
  ++writes_;
  if (same_word(command[0], "FLUSHALL")) {
    return make_empty(to_.target, {to_.info.claimed}, slots_);
  }
  if (same_word(command[0], "FLUSHDB")) {
    return {};
  }
  to_.target.select_for_functions();
  return send_translated(command);
}

Result<void> Replayer::send_translated(Arguments command) {
  translate(command, {to_.target.now_ms(),
                      [this](std::int64_t deadline, bool of_field) {
                        return of_field ? to_.postponed.postpone_field(target_database_, deadline)
                                        : to_.postponed.postpone(target_database_, deadline);
                      },
                      [&](Arguments request) { send(request, command); }});
  return to_.target.status();
}

void Replayer::send(Arguments request, Arguments command) {
  if (same_word(request[0], "RESTORE") && restore(request, command)) {
    return;
  }
  SplitLimits limits;
  limits.bytes = std::min<std::size_t>(limits.bytes, to_.info.max_value_bytes);
  split_command(request, limits, [&](Arguments part) { send_part(part, command); });
}

// Writes the value like one of a snapshot, so that it can have any size and its field TTLs are
// postponed. The translation has already postponed the key's TTL. False if the payload is invalid.
bool Replayer::restore(Arguments request, Arguments command) {
  const auto value = request.size() >= 4 ? rdb::open_payload(request[3], rdb::ZeroChecksum::kAccept)
                                         : std::nullopt;
  if (!value) {
    return false;
  }
  auto info = rdb::read_value(*value, {.accepts_obsolete = true});
  if (!info) {
    return false;
  }
  if (info->kind == rdb::Kind::kStream) {
    info->unsupported.clear();  // the loader writes the message IDs of XADD IDMP
  }
  const rdb::Key key{target_database_, request[1], std::nullopt, *value, std::move(*info)};
  to_.target.send({"DEL", key.name}, report_if_refused(command));
  if (auto obstacle = to_.info.obstacle(key); !obstacle.empty()) {
    on_loss_(loss_of(command, std::move(obstacle)));
  } else if (const auto loaded = loader_.load_key(key); !loaded && to_.target.status()) {
    on_loss_(loss_of(command, loaded.error().detail));
  } else if (request[2] != "0") {
    to_.target.send({"PEXPIREAT", key.name, request[2]}, report_if_refused(command));
  }
  return true;
}

void Replayer::send_part(Arguments request, Arguments command) {
  // The target would close the connection.
  if (static const auto kMaxArguments = wire::RequestLimits().args;
      request.size() > kMaxArguments) {
    return on_loss_(loss_of(command, fmt::format("it has more than {} arguments", kMaxArguments)));
  }
  const auto emit = [&](Arguments part) { to_.target.send(part, report_if_refused(command)); };
  const auto size = sets_one_string(request) ? request[2].size() : 0;
  if (size <= to_.info.max_value_bytes || size > to_.info.max_string_bytes ||
      to_.info.merging.contains(target_database_)) {
    return emit(request);
  }
  std::vector<ByteView> empty(request.begin(), request.end());
  empty[0] = "SET";
  empty[2] = "";
  emit(empty);
  write_in_pieces(request[1], request[2], to_.info.max_value_bytes, emit);
}

// MOVE and COPY, which kvorum has only within a database.
Result<void> Replayer::copy_to_database(Arguments command, std::uint64_t database) {
  auto& target = to_.target;
  const bool moves = same_word(command[0], "MOVE");
  wire::Reply payload;
  std::int64_t deadline_ms = 0;
  target.send({"DUMP", command[1]}, [&](const wire::Reply& reply) { payload = reply; });
  target.send({"PEXPIRETIME", command[1]}, [&](const wire::Reply& reply) {
    deadline_ms = std::max<std::int64_t>(reply.integer, 0);
  });
  return target.drain().transform([&] {
    if (payload.type != wire::Reply::Type::kBulk) {
      return report_if_refused(command)(payload);
    }
    if (moves) {
      target.send({"DEL", command[1]}, report_if_refused(command));
    }
    to_.postponed.include(database);
    target.select(database);
    target_database_ = database;
    const auto deadline = std::to_string(deadline_ms);
    const std::array<ByteView, 6> request{
        "RESTORE", command[moves ? 1 : 2], deadline, payload.text, "REPLACE", "ABSTTL"};
    // RESTORE would give the entries that XNACK has released to a consumer without a name.
    const bool is_stream =
        payload.text.starts_with(static_cast<char>(rdb::plain_encoding(rdb::Kind::kStream)));
    if (is_stream && target.has_sent_idempotency()) {
      on_loss_(loss_of(command,
                       "the stream arrives without any message IDs of XADD IDMP and limits of "
                       "XCFGSET; rewrite the file with BGREWRITEAOF first"));
    }
    if (!is_stream || !restore(request, command)) {
      target.send(request, report_if_refused(command));
    }
  });
}

}  // namespace kvorum::app::importer
