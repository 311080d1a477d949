// The follower's threads and connections. The main lane requests all partitions every second. The
// standby lane, at another node, requests those that are late, so that neither a frozen node nor a
// partition without a majority delays the rest. A base has its own thread.
#include "app/backup/follow.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <mutex>
#include <thread>
#include <utility>

#include "app/backup/download.h"
#include "app/common/shell/known_nodes.h"
#include "app/common/verbs.h"
#include "client/error_reply.h"
#include "history/follower.h"
#include "text/counts.h"

namespace kvorum::app {
namespace {

constexpr Duration kFollowInterval = 1s;
constexpr Duration kFollowLateAfter = 1400ms;
constexpr Duration kFollowPollInterval = 100ms;
constexpr Duration kFollowConfirmInterval = 15s;
constexpr Duration kFollowRetentionInterval = 60s;
// A follower that is behind syncs at least after this many bytes.
constexpr std::size_t kFollowSyncBytes = std::size_t{16} << 20;

Instant follow_clock() { return Instant(std::chrono::steady_clock::now().time_since_epoch()); }

// Errors that a retry cannot help have the code kRefused or kLoginRefused.
Result<wire::Reply> call_for_history(client::Client& client, std::span<const ByteView> request) {
  auto reply = client.connect().and_then([&] { return client.send(request); }).and_then([&] {
    return client.receive();
  });
  if (!reply || !reply->is_error()) {
    return reply;
  }
  using enum ErrorCode;
  const auto code = client::error_code_among(*reply, {kGeneric, kRefused, kNoAuth, kNoPerm}, kIo);
  return fail(
      code == kIo ? kIo : kRefused, "{}: {}{}", to_string(client.endpoint()),
      client::explain_error(*reply),
      code == kGeneric ? ". A history needs the data port of a kvorum newer than 0.9.0" : "");
}

// Prints a problem once, and again only after it has changed.
class FollowWarning {
 public:
  void raise(const std::string& text) {
    if (std::exchange(last_, text) != text) {
      complain(kOk, fmt::format("warning: {}", text));
    }
  }
  void clear(ByteView text) {
    if (!std::exchange(last_, {}).empty()) {
      fmt::print(stderr, "{}\n", text);
    }
  }

 private:
  std::string last_;
};

class FollowJob {
 public:
  FollowJob(FollowFlags flags, history::Follower follower,
            const std::vector<client::Endpoint>& endpoints)
      : flags_(std::move(flags)), follower_(std::move(follower)), nodes_(endpoints, {}) {
    main_.endpoint = standby_.endpoint = endpoints.front();
  }

  [[noreturn]] void run();

 private:
  struct Lane {
    client::Endpoint endpoint;
    std::optional<client::Client> connection;
    std::set<PartitionId> behind;
    Instant due = Instant::min();  // the next round for other partitions
    std::size_t failures = 0;      // in a row
  };
  using Lock = std::unique_lock<std::mutex>;

  [[noreturn]] void run_lane(Lane& lane);
  void run_round(Lane& lane, const std::set<PartitionId>& partitions, Lock& lock);
  void store(Lane& lane, const history::Round& round, Instant asked_at);
  void on_failure(Lane& lane, const Error& error);
  void move_on(Lane& lane);
  void report_silence(Instant now);
  void confirm(Lane& lane, Lock& lock);
  void learn_nodes(Lane& lane, Lock& lock);
  void take_base(const history::BaseJob& job, const client::Endpoint& endpoint);
  void delete_expired();
  [[noreturn]] void exit_locked(int code);

  const FollowFlags flags_;
  // It protects all that follows, except each lane's connection, and is never held during a
  // request.
  std::mutex mutex_;
  history::Follower follower_;
  KnownNodes nodes_;
  Lane main_;
  Lane standby_;
  bool has_reply_ = false;
  Instant none_silent_at_;
  Instant next_confirm_ = Instant::min();
  Instant next_lookup_ = Instant::min();
  Instant next_retention_ = Instant::min();
  FollowWarning network_warning_;
  FollowWarning silence_warning_;
  FollowWarning disk_warning_;
  FollowWarning confirm_warning_;
  FollowWarning retention_warning_;
};

// The other threads may be waiting for a node, so the process ends without them.
void FollowJob::exit_locked(int code) {
  if (const auto synced = follower_.sync(); !synced) {
    code = complain(kFailed, synced.error().detail);
  }
  history::delete_unfinished(flags_.directory);
  std::_Exit(code);
}

void FollowJob::run() {
  std::signal(SIGXFSZ, SIG_IGN);  // the write fails instead
  std::signal(SIGPIPE, SIG_IGN);
  sigset_t stops;
  sigemptyset(&stops);
  for (const int number : {SIGINT, SIGTERM, SIGHUP}) {
    struct sigaction before{};
    if (::sigaction(number, nullptr, &before) == 0 && before.sa_handler != SIG_IGN) {
      sigaddset(&stops, number);
    }
  }
  ::pthread_sigmask(SIG_BLOCK, &stops, nullptr);  // the threads inherit it
  std::thread([this] { run_lane(main_); }).detach();
  std::thread([this] { run_lane(standby_); }).detach();
  const timespec step{.tv_sec = 1, .tv_nsec = 0};
  while (::sigtimedwait(&stops, nullptr, &step) < 0) {
    delete_expired();
  }
  mutex_.lock();
  exit_locked(kOk);
}

void FollowJob::run_lane(Lane& lane) {
  const bool is_main = &lane == &main_;
  Lock lock(mutex_);
  while (true) {
    const auto now = follow_clock();
    auto wanted = std::exchange(lane.behind, {});
    const bool is_due = now >= lane.due && (is_main || has_reply_);
    if (is_due) {
      wanted.merge(follower_.silent_since(is_main ? Instant::max() : now - kFollowLateAfter));
      report_silence(now);
    }
    if (wanted.empty() && !(is_due && is_main)) {
      lock.unlock();
      std::this_thread::sleep_for(lane.due > now ? std::min(lane.due - now, kFollowPollInterval)
                                                 : kFollowPollInterval);
      lock.lock();
      continue;
    }
    if (is_due) {
      lane.due = now + kFollowInterval;
    }
    if (!is_main && nodes_.name(lane.endpoint) == nodes_.name(main_.endpoint)) {
      move_on(lane);
    }
    run_round(lane, wanted, lock);
  }
}

void FollowJob::run_round(Lane& lane, const std::set<PartitionId>& partitions, Lock& lock) {
  if (!lane.connection || lane.connection->endpoint() != lane.endpoint) {
    lane.connection.emplace(client::Options{.endpoints = {lane.endpoint}});
  }
  auto round = follower_.begin_round(partitions);
  lock.unlock();
  const auto asked_at = follow_clock();
  const auto encoded = encode_message(round.request);
  const std::array<ByteView, 3> request{"KV.BACKUP", "LOG", encoded};
  const auto fetched =
      call_for_history(*lane.connection, request).and_then([&](const wire::Reply& reply) {
        return round.set_reply(reply.text);
      });
  lock.lock();
  if (!fetched) {
    return on_failure(lane, fetched.error());
  }
  store(lane, round, asked_at);
  if (lane.failures == 0) {
    learn_nodes(lane, lock);
    confirm(lane, lock);
  }
}

void FollowJob::store(Lane& lane, const history::Round& round, Instant asked_at) {
  const auto stored = follower_.add(round, asked_at);
  if (!stored && stored.error().code == ErrorCode::kIdentity) {
    return on_failure(lane, {ErrorCode::kIdentity, fmt::format("{}: {}", to_string(lane.endpoint),
                                                               stored.error().detail)});
  }
  lane.failures = 0;
  if (!has_reply_) {
    has_reply_ = true;
    none_silent_at_ = asked_at;
    lane.due = asked_at;  // only now are the partitions known
    standby_.due = follow_clock() + kFollowLateAfter;
    fmt::print(stderr, "Following cluster {:016x} in {}\n", round.reply.cluster.value(),
               printable(flags_.directory));
  }
  network_warning_.clear("The cluster answers again");
  lane.behind = stored.value_or(std::set<PartitionId>());
  if (!lane.behind.empty() && !round.has_confirmation() &&
      follower_.pending_bytes() < kFollowSyncBytes) {
    return;
  }
  const auto base = stored.and_then([&](const auto&) { return follower_.sync(); }).and_then([&] {
    return follower_.begin_base(follow_clock());
  });
  if (!base) {
    lane.behind.clear();
    return disk_warning_.raise(base.error().detail +
                               ". The follower keeps trying, and deletes nothing early");
  }
  disk_warning_.clear("The history is being written again");
  if (*base) {
    std::thread(&FollowJob::take_base, this, **base, lane.endpoint).detach();
  }
}

// After the first reply, every error may pass: a node is replaced, or a password file rewritten.
void FollowJob::on_failure(Lane& lane, const Error& error) {
  if (!has_reply_ && error.code != ErrorCode::kIo) {
    const auto code = error.code == ErrorCode::kIdentity ? kBadInput : backup_exit_code(error);
    exit_locked(complain(code, error.detail));
  }
  const auto nodes = nodes_.endpoints().size();
  if (++lane.failures < nodes) {
    lane.due = Instant::min();
  } else if (&lane == &main_ && lane.failures % nodes == 0) {
    network_warning_.raise(error.detail + ". The follower keeps trying");
  }
  move_on(lane);
}

// The standby lane avoids the node of the main lane if there is a choice.
void FollowJob::move_on(Lane& lane) {
  const auto all = nodes_.endpoints();
  const auto current =
      static_cast<std::size_t>(std::ranges::find(all, lane.endpoint) - all.begin());
  for (std::size_t step = 1; step <= all.size(); ++step) {
    const auto& next = all[(current + step) % all.size()];
    if (&lane == &main_ || nodes_.name(next) != nodes_.name(main_.endpoint)) {
      lane.endpoint = next;
      return;
    }
  }
}

void FollowJob::report_silence(Instant now) {
  const auto silent = follower_.silent_since(now - history::Follower::kMaxSilence);
  if (!has_reply_) {
    return;
  }
  if (silent.empty()) {
    none_silent_at_ = now;
    silence_warning_.clear("All partitions are being followed again");
  } else if (now - none_silent_at_ > 2 * kFollowInterval) {  // else it may be a new partition
    silence_warning_.raise(fmt::format("the history of {} is not advancing, such as partition {}",
                                       counted(silent.size(), "partition"),
                                       silent.begin()->value()));
  }
}

void FollowJob::learn_nodes(Lane& lane, Lock& lock) {
  if (follow_clock() < next_lookup_) {
    return;
  }
  next_lookup_ = follow_clock() + kFollowConfirmInterval;
  for (std::size_t i = 0; i < std::size(kMemberRequests); ++i) {
    lock.unlock();
    const auto reply = call_for_history(*lane.connection, kMemberRequests[i]);
    lock.lock();
    if (reply) {
      nodes_.learn(lane.endpoint, *reply, i);
    }
    if (reply || reply.error().code != ErrorCode::kRefused) {
      return;
    }
  }
}

void FollowJob::confirm(Lane& lane, Lock& lock) {
  const auto time = follower_.confirmed();
  if (!time || follow_clock() < next_confirm_) {
    return;
  }
  next_confirm_ = follow_clock() + kFollowConfirmInterval;
  lock.unlock();
  const auto text = std::to_string(time->value());
  const std::array<ByteView, 3> request{"KV.BACKUP", "CONFIRM", text};
  const auto reply = call_for_history(*lane.connection, request);
  lock.lock();
  if (reply) {
    return confirm_warning_.clear("The cluster records the history's progress again");
  }
  next_confirm_ = follow_clock() + kFollowInterval;
  confirm_warning_.raise("the cluster may not have recorded the history's progress: " +
                         reply.error().detail);
}

void FollowJob::take_base(const history::BaseJob& job, const client::Endpoint& endpoint) {
  const auto path = history::base_path(flags_.directory, job.number).string();
  const auto check = [&](const node::BackupFrame& frame) {
    const auto* header = std::get_if<node::BackupHeader>(&frame);
    return header != nullptr ? job.check(*header) : Result<void>();
  };
  BackupDownload download(endpoint);
  BackupInput input;
  OutputFile file;
  const auto taken =
      file.open(path).and_then([&] { return download.run(input, file, check); }).and_then([&] {
        input.print_warnings();
        return input.is_complete() ? file.commit() : fail(ErrorCode::kIo, "it is incomplete");
      });
  if (taken) {
    download.report_completion();
    fmt::print(stderr, "Stored base {}: {}\n", job.number, input.summary());
  } else {
    complain(kOk, fmt::format("warning: base {} has failed, and is repeated within ten minutes: {}",
                              job.number, taken.error().detail));
  }
  const Lock lock(mutex_);
  follower_.end_base(taken.has_value(), follow_clock());
  next_retention_ = Instant::min();
}

// It runs without the lock, because deleting a large file can take seconds.
void FollowJob::delete_expired() {
  Lock lock(mutex_);
  const auto cluster_time = follower_.cluster_time();
  if (flags_.keep_days == 0 || !cluster_time || follow_clock() < next_retention_) {
    return;
  }
  next_retention_ = follow_clock() + kFollowRetentionInterval;
  lock.unlock();
  const auto deleted = history::delete_expired(flags_.directory, flags_.keep_days, cluster_time);
  lock.lock();
  if (!deleted) {
    return retention_warning_.raise("cannot delete old history: " + deleted.error().detail);
  }
  for (const auto number : *deleted) {
    fmt::print(stderr, "Deleted base {} and its logs\n", number);
  }
}

}  // namespace

int follow_cluster(ClusterAddress& address, const FollowFlags& flags) {
  const auto warn = [](const std::string& text) { complain(kOk, "warning: " + text); };
  auto follower = resolve_address(address).and_then(
      [&] { return history::Follower::open({.directory = flags.directory, .warn = warn}); });
  if (!follower) {
    return complain(backup_exit_code(follower.error()), follower.error().detail);
  }
  FollowJob job(flags, std::move(*follower), candidate_endpoints(address));
  job.run();
}

int forget_follower(ClusterAddress& address) {
  const auto reply = resolve_address(address).and_then([&] {
    client::Client client({.endpoints = candidate_endpoints(address)});
    const std::array<ByteView, 2> request{"KV.BACKUP", "FORGET"};
    return call_for_history(client, request);
  });
  if (!reply) {
    return complain(backup_exit_code(reply.error()),
                    "the cluster may still wait for its follower: " + reply.error().detail);
  }
  fmt::print("The nodes keep no more log entries for a follower, unless one is still running\n");
  return kOk;
}

}  // namespace kvorum::app
