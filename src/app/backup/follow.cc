// The follower's threads. One fetches the log, one takes a base, and the main thread waits for
// signals and deletes old files.
#include "app/backup/follow.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <csignal>
#include <cstdio>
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

constexpr Duration kLogReadInterval = 1s;
// After this time, a node counts as frozen. The limit doubles after each timeout until the follower
// has caught up, because the link may be slow instead.
constexpr Duration kFollowMinTimeout = 5s;
constexpr Duration kFollowMaxTimeout = 80s;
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

// Unlike fmt::print, this does not throw if the output is a file on a full disk, or a closed pipe.
void print_follow_note(const std::string& text) {
  std::fprintf(stderr, "%s\n", printable(text).c_str());
}

// Prints a problem once, and again only after it has changed.
class FollowWarning {
 public:
  void raise(const std::string& text) {
    if (std::exchange(last_, text) != text) {
      complain(kOk, fmt::format("warning: {}", text));
    }
  }
  void clear(const std::string& text) {
    if (!std::exchange(last_, {}).empty()) {
      print_follow_note(text);
    }
  }

 private:
  std::string last_;
};

class FollowJob {
 public:
  FollowJob(FollowFlags flags, history::Follower follower,
            const std::vector<client::Endpoint>& endpoints)
      : flags_(std::move(flags)),
        nodes_(endpoints, {}),
        endpoint_(endpoints.front()),
        follower_(std::move(follower)) {}

  [[noreturn]] void run();

 private:
  using Lock = std::unique_lock<std::mutex>;

  [[noreturn]] void fetch_log();
  // Returns the partitions that have more entries waiting.
  std::set<PartitionId> run_round(const std::set<PartitionId>& partitions);
  std::set<PartitionId> store(const history::Round& round, Instant asked_at);
  Result<wire::Reply> call(std::span<const ByteView> request);
  void on_failure(const Error& error);
  void move_on();
  void set_timeout(Duration timeout);
  bool check_silence();
  void learn_nodes();
  void confirm();
  void take_base(const history::BaseJob& job, const client::Endpoint& endpoint);
  void delete_expired();
  [[noreturn]] void exit_locked(int code);

  const FollowFlags flags_;

  // Only the thread that fetches the log uses these.
  KnownNodes nodes_;
  client::Endpoint endpoint_;
  std::optional<client::Client> connection_;
  Duration timeout_ = kFollowMinTimeout;
  std::size_t failures_ = 0;  // in a row
  bool has_reply_ = false;
  Instant none_silent_at_;
  Instant next_full_round_ = Instant::min();
  Instant next_confirm_ = Instant::min();
  Instant next_lookup_ = Instant::min();
  FollowWarning network_warning_;
  FollowWarning silence_warning_;
  FollowWarning disk_warning_;
  FollowWarning confirm_warning_;

  // It protects all that follows, and is never held during a request.
  std::mutex mutex_;
  history::Follower follower_;
  Instant next_retention_ = Instant::min();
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
  std::thread(&FollowJob::fetch_log, this).detach();
  const timespec step{.tv_sec = 1, .tv_nsec = 0};
  while (::sigtimedwait(&stops, nullptr, &step) < 0) {
    delete_expired();
  }
  mutex_.lock();
  exit_locked(kOk);
}

// Requests all partitions every second, and in between those that are behind.
void FollowJob::fetch_log() {
  std::set<PartitionId> wanted;
  while (true) {
    if (const auto now = follow_clock(); wanted.empty() || now >= next_full_round_) {
      std::this_thread::sleep_for(std::max(next_full_round_, now) - now);
      next_full_round_ = follow_clock() + kLogReadInterval;
      const Lock lock(mutex_);
      wanted = follower_.silent_since(Instant::max());
    }
    wanted = run_round(wanted);
    const bool has_silent_partition = has_reply_ && check_silence();
    if (failures_ > 0) {
      continue;
    }
    confirm();
    if (follow_clock() >= next_lookup_) {
      next_lookup_ = follow_clock() + kFollowConfirmInterval;
      learn_nodes();
      if (has_silent_partition) {
        move_on();  // another node may reach its replicas
      }
    }
  }
}

std::set<PartitionId> FollowJob::run_round(const std::set<PartitionId>& partitions) {
  Lock lock(mutex_);
  auto round = follower_.begin_round(partitions);
  lock.unlock();
  const auto asked_at = follow_clock();
  const auto encoded = encode_message(round.request);
  const std::array<ByteView, 3> request{"KV.BACKUP", "LOG", encoded};
  const auto fetched =
      call(request).and_then([&](const wire::Reply& reply) { return round.set_reply(reply.text); });
  lock.lock();
  if (!fetched) {
    if (follow_clock() - asked_at >= timeout_) {
      set_timeout(std::min(2 * timeout_, kFollowMaxTimeout));
    }
    on_failure(fetched.error());
    return {};
  }
  auto behind = store(round, asked_at);
  if (behind.empty()) {
    set_timeout(kFollowMinTimeout);
  }
  return behind;
}

// The caller has the lock.
std::set<PartitionId> FollowJob::store(const history::Round& round, Instant asked_at) {
  const auto behind = follower_.add(round, asked_at);
  if (!behind && behind.error().code == ErrorCode::kIdentity) {
    on_failure(
        {ErrorCode::kIdentity, fmt::format("{}: {}", to_string(endpoint_), behind.error().detail)});
    return {};
  }
  failures_ = 0;
  if (!has_reply_) {
    has_reply_ = true;
    none_silent_at_ = asked_at;
    next_full_round_ = asked_at;  // only now are the partitions known
    print_follow_note(fmt::format("Following cluster {:016x} in {}", round.reply.cluster.value(),
                                  flags_.directory));
  }
  network_warning_.clear("The cluster answers again");
  if (behind && !behind->empty() && !round.has_confirmation() &&
      follower_.pending_bytes() < kFollowSyncBytes) {
    return *behind;
  }
  const auto base = behind.and_then([&](const auto&) { return follower_.sync(); }).and_then([&] {
    return follower_.begin_base(follow_clock());
  });
  if (!base) {
    disk_warning_.raise(base.error().detail +
                        ". The follower keeps trying, and deletes nothing early");
    return {};
  }
  disk_warning_.clear("The history is being written again");
  if (*base) {
    std::thread(&FollowJob::take_base, this, **base, endpoint_).detach();
  }
  return *behind;
}

Result<wire::Reply> FollowJob::call(std::span<const ByteView> request) {
  if (!connection_) {
    connection_.emplace(client::Options{.endpoints = {endpoint_}, .request_timeout = timeout_});
  }
  return call_for_history(*connection_, request);
}

// After the first reply, every error may pass: a node is replaced, or a password file rewritten.
// The caller has the lock.
void FollowJob::on_failure(const Error& error) {
  if (!has_reply_ && error.code != ErrorCode::kIo) {
    const auto code = error.code == ErrorCode::kIdentity ? kBadInput : backup_exit_code(error);
    exit_locked(complain(code, error.detail));
  }
  const auto nodes = nodes_.endpoints().size();
  if (++failures_ < nodes) {
    next_full_round_ = Instant::min();
  } else if (failures_ % nodes == 0) {
    network_warning_.raise(error.detail + ". The follower keeps trying");
  }
  move_on();
}

void FollowJob::move_on() {
  const auto all = nodes_.endpoints();
  const auto current = static_cast<std::size_t>(std::ranges::find(all, endpoint_) - all.begin());
  endpoint_ = all[(current + 1) % all.size()];
  connection_.reset();
}

void FollowJob::set_timeout(Duration timeout) {
  if (std::exchange(timeout_, timeout) != timeout) {
    connection_.reset();
  }
}

// Warns, and returns true, if a partition has had no answer for some seconds.
bool FollowJob::check_silence() {
  const Lock lock(mutex_);
  const auto now = follow_clock();
  const auto silent = follower_.silent_since(now - history::Follower::kMaxSilence);
  if (silent.empty()) {
    none_silent_at_ = now;
    silence_warning_.clear("All partitions are being followed again");
  }
  if (now - none_silent_at_ <= 2 * kLogReadInterval) {  // a new partition has not been asked yet
    return false;
  }
  silence_warning_.raise(fmt::format("the history of {} is not advancing, such as partition {}",
                                     counted(silent.size(), "partition"), silent.begin()->value()));
  return true;
}

void FollowJob::learn_nodes() {
  for (std::size_t i = 0; i < std::size(kMemberRequests); ++i) {
    const auto reply = call(kMemberRequests[i]);
    if (reply) {
      nodes_.learn(endpoint_, *reply, i);
    }
    if (reply || reply.error().code != ErrorCode::kRefused) {
      return;
    }
  }
}

void FollowJob::confirm() {
  Lock lock(mutex_);
  const auto time = follower_.confirmed();
  lock.unlock();
  if (!time || follow_clock() < next_confirm_) {
    return;
  }
  const auto text = std::to_string(time->value());
  const std::array<ByteView, 3> request{"KV.BACKUP", "CONFIRM", text};
  const auto reply = call(request);
  next_confirm_ = follow_clock() + (reply ? kFollowConfirmInterval : kLogReadInterval);
  if (reply) {
    return confirm_warning_.clear("The cluster records the history's progress again");
  }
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
        return input.is_complete() ? file.commit()
                                   : file.commit_incomplete().transform([](const auto&) {});
      });
  if (taken) {
    if (input.is_complete()) {
      download.report_completion();
    }
    print_follow_note(fmt::format("Stored {}base {}: {}", input.is_complete() ? "" : "incomplete ",
                                  job.number, input.summary()));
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
  retention_warning_.clear("Old history can be deleted again");
  for (const auto number : *deleted) {
    print_follow_note(fmt::format("Deleted base {} and its logs", number));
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
