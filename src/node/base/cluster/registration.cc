#include "node/base/cluster/registration.h"

#include <cstdint>
#include <utility>

#include "base/mutant.h"
#include "model/cluster/meta.h"
#include "model/command.h"
#include "model/keyspaces/keyspace.h"
#include "node/base/cluster/keyspace_change.h"
#include "node/base/options.h"

namespace kvorum::node {
namespace {

constexpr Duration kMetaRetry = 200ms;

}  // namespace

bool Registration::begin_attempt(bool replica_registered) {
  const auto now = runtime_.now().mono;
  const bool settled = is_registered() && metadata_.is_formed() && replica_registered;
  retry_.set(settled ? Instant::max() : now + kMetaRetry);
  return meta_.raft().leader() && !meta_.has_proposals();
}

KeyspaceTable Registration::first_keyspaces() const {
  KeyspaceTable table;
  table.version = 1;
  const auto fast = *parse_keyspace(kFastKeyspace, {"leaderless"}, membership_.nodes().size());
  for (std::uint32_t number = 0; number < runtime_.options().databases; ++number) {
    auto database = runtime_.options().main;
    database.name = database_name(number);
    if (number > 0 && !KVORUM_MUTANT(kShardedDatabases)) {  // `partitions` applies only to `main`
      database.partitions = database.leaderless() ? fast.partitions : 1;
    }
    if (database.leaderless() && runtime_.options().bootstrap_settings.contains("n")) {
      keep_replica_count(database, membership_.nodes());
    }
    table.add(std::move(database));
  }
  table.add(fast);
  return table;
}

void Registration::propose(const std::function<void(std::vector<Bytes>&)>& add_keys) {
  Command command;
  if (!is_registered() && bootstrap_.is_done()) {  // who forms the cluster is in its first entry
    const auto key = member_row_key(runtime_.self());
    const auto value = encode(runtime_.options().incarnation);
    command.op = Op::kSetNx;
    command.args = {key, value};
    meta_.propose(command, ConnId());
  }
  if (forms()) {
    auto rows = bootstrap_.founders();
    add_keys(rows);
    if (!metadata_.is_formed()) {  // else they came from a backup
      rows.insert(rows.end(), {Bytes(kKeyspacesRowKey), encode(first_keyspaces())});
    }
    rows.insert(rows.end(), {Bytes(kVotersRowKey), encode(metadata_.voters())});
    command.op = Op::kMSetNx;
    command.args.assign(rows.begin(), rows.end());
    meta_.propose(command, ConnId());
  }
}

}  // namespace kvorum::node
