#include "node/features/history/module.h"

#include <algorithm>
#include <memory>

#include "base/ascii.h"
#include "base/mutant.h"
#include "base/parse.h"
#include "node/base/cluster/last_backup.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kMaxLogRequestBytes = std::size_t{1} << 20;  // over 40,000 cursors
// The confirmed time comes from the log clocks of other replicas and partitions.
constexpr Duration kConfirmedTimeMargin = 5s;

}  // namespace

HistoryModule::HistoryModule(const Deps& deps) : deps_(deps) {
  deps.cluster.query_router.add<LogQuery>(server_);
}

Result<RequestPtr> HistoryModule::make_request(Args args) {
  const bool reads = args.size() == 3 && same_word(args[1], "LOG");
  const bool confirms = args.size() == 3 && same_word(args[1], "CONFIRM");
  const bool forgets = args.size() == 2 && same_word(args[1], "FORGET");
  if (!reads && !confirms && !forgets) {
    return fail(ErrorCode::kSyntax);
  }
  if (!deps_.cluster.version.allows(kLogReadsSince)) {
    return fail(ErrorCode::kRefused,
                "following the log needs cluster version {}; upgrade and start all nodes",
                kLogReadsSince.number());
  }
  if (forgets) {
    return make_history_time_change(deps_.cluster.changes, std::nullopt);
  }
  if (confirms) {
    const auto time = parse_number<std::int64_t>(args[2]).value_or(0);
    if (time <= 0) {
      return fail(ErrorCode::kGeneric, "KV.BACKUP CONFIRM needs a Unix time in milliseconds");
    }
    return make_history_time_change(deps_.cluster.changes, WallMs(time));
  }
  const auto request =
      args[2].size() <= kMaxLogRequestBytes ? decode_message<LogRequest>(args[2]) : std::nullopt;
  if (!request) {
    return fail(ErrorCode::kGeneric, "the request of KV.BACKUP LOG is malformed or too long");
  }
  deps_.runtime.pacer().discount_request();
  return std::make_unique<FollowerRequest>(
      FollowerRequest::Deps{deps_.runtime, deps_.sessions, deps_.cluster, deps_.partitions,
                            deps_.groups, server_, slow_},
      *request);
}

void HistoryModule::update_kept_log() {
  auto& since = deps_.disk.kept_log().since;
  const auto confirmed = history_time(deps_.partitions.machine());
  if (!confirmed || KVORUM_MUTANT(kKeepNoHistory)) {
    since = Instant::max();
    return;
  }
  const auto now = deps_.cluster.clock.system_time();
  const auto limit = deps_.runtime.options().history_keep_time;
  const Duration age = 1ms * (now - std::clamp(*confirmed, now + -(limit / 1ms), now));
  since = deps_.runtime.now().mono - std::min(age + kConfirmedTimeMargin, limit);
}

}  // namespace kvorum::node
