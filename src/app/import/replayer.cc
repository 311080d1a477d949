#include "app/import/replayer.h"

#include <algorithm>
#include <array>
#include <utility>

#include "app/import/long_string.h"
#include "app/import/translation.h"
#include "base/ascii.h"
#include "base/parse.h"

namespace kvorum::app::importer {

bool changes_data(Arguments command) {
  constexpr std::array<ByteView, 9> kOthers = {"PING",    "REPLCONF", "SELECT", "MULTI",  "EXEC",
                                               "PUBLISH", "SPUBLISH", "SCRIPT", "PFCOUNT"};
  return std::ranges::none_of(kOthers, [&](ByteView name) { return same_word(command[0], name); });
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

Target::OnReply Replayer::report_if_refused(Arguments command) {
  Loss refused{database_, upper(command[0]), Bytes(command.size() > 1 ? command[1] : ""), ""};
  return [this, loss = std::move(refused)](const wire::Reply& reply) mutable {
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
  if (auto exists = to_.info.check_database(database_); !exists) {
    return exists;
  }
  ++writes_;
  if (same_word(command[0], "FLUSHALL")) {
    return make_empty(to_.target, {databases_}, slots_);
  }
  if (same_word(command[0], "FLUSHDB")) {
    return make_empty(to_.target, {std::set{database_}}, slots_);
  }
  to_.target.select(database_);
  if (same_word(command[0], "FUNCTION")) {
    to_.target.select_for_functions();
  }
  if (const auto database = other_database(command)) {
    return copy_to_database(command, *database);
  }
  translate(command, {to_.target.now_ms(),
                      [this](std::int64_t deadline, bool of_field) {
                        return of_field ? to_.postponed.postpone_field(database_, deadline)
                                        : to_.postponed.postpone(database_, deadline);
                      },
                      [&](Arguments request) { send(request, command); }});
  return to_.target.status();
}

void Replayer::send(Arguments request, Arguments command) {
  const auto emit = [&](Arguments part) { to_.target.send(part, report_if_refused(command)); };
  const auto size = request.size() >= 3 && same_word(request[0], "SET") ? request[2].size() : 0;
  if (size <= to_.info.max_value_bytes || size > to_.info.max_string_bytes ||
      to_.info.merging.contains(database_)) {
    return emit(request);
  }
  std::vector<ByteView> empty(request.begin(), request.end());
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
  return target.drain().and_then([&] { return to_.info.check_database(database); }).map([&] {
    if (payload.type != wire::Reply::Type::kBulk) {
      return report_if_refused(command)(payload);
    }
    if (moves) {
      target.send({"DEL", command[1]}, report_if_refused(command));
    }
    to_.postponed.include(database);
    target.select(database);
    target.send({"RESTORE", command[moves ? 1 : 2], std::to_string(deadline_ms), payload.text,
                 "REPLACE", "ABSTTL"},
                report_if_refused(command));
  });
}

}  // namespace kvorum::app::importer
