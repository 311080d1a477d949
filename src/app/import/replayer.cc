#include "app/import/replayer.h"

#include <algorithm>
#include <array>
#include <utility>

#include "app/import/translation.h"
#include "base/ascii.h"
#include "base/parse.h"
#include "base/shown_text.h"

namespace kvorum::app::importer {
namespace {

// The argument after the option DB of COPY; empty if it has none.
ByteView copy_database(Arguments command) {
  for (std::size_t i = 3; i + 1 < command.size(); ++i) {
    if (same_word(command[i], "DB")) {
      return command[i + 1];
    }
  }
  return {};
}

}  // namespace

bool changes_data(Arguments command) {
  constexpr std::array<ByteView, 9> kOthers = {"PING",    "REPLCONF", "SELECT", "MULTI",  "EXEC",
                                               "PUBLISH", "SPUBLISH", "SCRIPT", "PFCOUNT"};
  return std::ranges::none_of(kOthers, [&](ByteView name) { return same_word(command[0], name); });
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

Target::OnReply Replayer::list_if_refused(Arguments command) {
  return [this, database = database_, name = Bytes(command[0]),
          first = Bytes(command.size() > 1 ? command[1] : "")](const wire::Reply& reply) {
    if (reply.is_error()) {
      console_.omit(fmt::format("database {}, command {} {}", database, upper(name), shown(first)),
                    reply.text);
    }
  };
}

Result<void> Replayer::execute(Arguments command) {
  if (same_word(command[0], "SELECT") && command.size() == 2) {
    database_ = parse_number<std::uint64_t>(command[1]).value_or(UINT64_MAX);
  }
  if (!changes_data(command)) {
    return {};
  }
  if (auto exists = info_.check_database(database_); !exists) {
    return exists;
  }
  ++writes_;
  target_.select(database_);
  if (same_word(command[0], "MOVE") && command.size() == 3) {
    return copy_to_database(command, command[1], command[2]);
  }
  if (same_word(command[0], "COPY") && !copy_database(command).empty()) {
    return copy_to_database(command, command[2], copy_database(command));
  }
  translate(command, {target_.now_ms(),
                      [this](std::int64_t deadline, bool of_field) {
                        return of_field ? postponed_.postpone_field(database_, deadline)
                                        : postponed_.postpone(database_, deadline);
                      },
                      [&](Arguments request) { target_.send(request, list_if_refused(command)); }});
  return target_.status();
}

// MOVE and COPY, which kvorum has only within a database.
Result<void> Replayer::copy_to_database(Arguments command, ByteView new_name, ByteView database) {
  const auto number = parse_number<std::uint64_t>(database).value_or(UINT64_MAX);
  wire::Reply payload;
  std::int64_t deadline_ms = 0;
  target_.send({"DUMP", command[1]}, [&](const wire::Reply& reply) { payload = reply; });
  target_.send({"PEXPIRETIME", command[1]}, [&](const wire::Reply& reply) {
    deadline_ms = std::max<std::int64_t>(reply.integer, 0);
  });
  return target_.drain().and_then([&] { return info_.check_database(number); }).map([&] {
    if (payload.type != wire::Reply::Type::kBulk) {
      return list_if_refused(command)(payload);
    }
    if (same_word(command[0], "MOVE")) {
      target_.send({"DEL", command[1]}, list_if_refused(command));
    }
    postponed_.include(number);
    target_.select(number);
    target_.send(
        {"RESTORE", new_name, std::to_string(deadline_ms), payload.text, "REPLACE", "ABSTTL"},
        list_if_refused(command));
  });
}

}  // namespace kvorum::app::importer
