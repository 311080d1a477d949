// Executes the commands of a replication stream on the target.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "app/import/console.h"
#include "app/import/deadlines.h"
#include "app/import/target_info.h"

namespace kvorum::app::importer {

// False for the commands that a replica needs only for its connection, its cache or its clients.
bool changes_data(Arguments command);

class Replayer {
 public:
  Replayer(Target& target, const TargetInfo& info, Console& console, PostponedDeadlines& postponed,
           std::uint64_t database)
      : target_(target),
        info_(info),
        console_(console),
        postponed_(postponed),
        database_(database) {}

  // Commands that the target refuses are listed, and are not errors. A transaction is sent once it
  // is complete, as separate commands: it may span databases.
  Result<void> replay(Arguments command);
  bool in_transaction() const { return transaction_.has_value(); }
  std::uint64_t writes() const { return writes_; }

 private:
  Result<void> execute(Arguments command);
  Result<void> copy_to_database(Arguments command, ByteView new_name, ByteView database);
  Target::OnReply list_if_refused(Arguments command);

  Target& target_;
  const TargetInfo& info_;
  Console& console_;
  PostponedDeadlines& postponed_;
  std::uint64_t database_;
  std::optional<std::vector<std::vector<Bytes>>> transaction_;
  std::uint64_t writes_ = 0;
};

}  // namespace kvorum::app::importer
