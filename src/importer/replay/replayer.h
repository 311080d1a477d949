// Executes the commands of a replication stream or an append-only file on the target.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "importer/replay/deadlines.h"
#include "importer/target/loader.h"
#include "importer/target/target_info.h"
#include "psync/console.h"

namespace kvorum::app::importer {

// False for the commands that a replica needs only for its connection, its cache or its clients.
bool changes_data(Arguments command);
// False for a write that does not need a destination for `database`, which the source has selected.
bool writes_selected_database(Arguments command, std::uint64_t database,
                              const DatabaseMap& mapping);
// The argument of SELECT.
std::optional<std::uint64_t> selected_database(Arguments command);
// The database that MOVE or COPY ... DB writes to.
std::optional<std::uint64_t> other_database(Arguments command);

// What replaying writes to.
struct Destination {
  Target& target;
  TargetInfo& info;
  Console& console;
  PostponedDeadlines& postponed;
};

class Replayer {
 public:
  // A command that the target has refused.
  struct Loss {
    std::uint64_t database = 0;
    std::string command;
    Bytes first_argument;
    std::string reason;
  };
  using OnLoss = std::function<void(const Loss&)>;

  // FLUSHALL and FLUSHDB delete only the keys of these slots, in the claimed databases.
  Replayer(const Destination& destination, const Slots& slots, OnLoss on_loss)
      : to_(destination),
        loader_(to_.target, to_.info, to_.console, &to_.postponed),
        slots_(slots),
        on_loss_(std::move(on_loss)) {}

  // A loss is not an error. A transaction is sent once it is complete, as separate commands: it may
  // span databases. The replayer must stay in place until the target is drained.
  Result<void> replay(Arguments command);
  // Begins another stream or file, and drops an incomplete transaction.
  void restart(std::uint64_t database);

  bool in_transaction() const { return transaction_.has_value(); }
  std::uint64_t database() const { return database_; }  // of the source
  std::uint64_t writes() const { return writes_; }

 private:
  Result<void> execute(Arguments command);
  Result<void> execute_write(Arguments command);
  Result<void> execute_without_database(Arguments command);
  Result<void> send_translated(Arguments command);
  Result<std::uint64_t> open_database(std::uint64_t source_database);
  void send(Arguments request, Arguments command);
  void send_part(Arguments request, Arguments command);
  bool restore(Arguments request, Arguments command);
  Loss loss_of(Arguments command, std::string reason) const;
  Result<void> copy_to_database(Arguments command, std::uint64_t database);
  Target::OnReply report_if_refused(Arguments command);

  Destination to_;
  Loader loader_;
  Slots slots_;
  OnLoss on_loss_;
  std::uint64_t database_ = 0;
  std::uint64_t target_database_ = 0;  // of the command that is being executed
  std::optional<std::vector<std::vector<Bytes>>> transaction_;
  std::uint64_t writes_ = 0;
};

}  // namespace kvorum::app::importer
