#include "importer/source/download.h"

#include <algorithm>
#include <atomic>
#include <future>
#include <thread>
#include <utility>

namespace kvorum::app::importer {
namespace {

constexpr auto kDownloadRetryTime = 30s;  // longer than a failover with Redis' default settings
constexpr auto kDownloadRetryPause = 500ms;
constexpr auto kDownloadPollInterval = 100ms;

// The download of one shard, on its own thread.
class Transfer {
 public:
  struct Outcome {
    Snapshot snapshot;
    std::unique_ptr<StreamSpool> spool;
  };

  Transfer(const SourceCluster& source, const Shard& shard, bool with_stream,
           const Console& console)
      : outcome_(std::async(std::launch::async, [=, this, &console] {
          return run(source, shard, with_stream, console);
        })) {}
  ~Transfer() { is_cancelled_ = true; }
  Transfer(const Transfer&) = delete;

  bool wait() const {
    return outcome_.wait_for(kDownloadPollInterval) == std::future_status::ready;
  }
  Result<Outcome> take() { return outcome_.get(); }
  std::uint64_t done_bytes() const { return done_bytes_; }
  std::uint64_t total_bytes() const { return total_bytes_; }

 private:
  Result<Outcome> run(SourceCluster source, const Shard& shard, bool with_stream,
                      const Console& console) {
    const auto on_progress = [&](std::uint64_t done, std::uint64_t total) {
      total_bytes_ = total;
      done_bytes_ = done;
      return is_cancelled_ ? fail(ErrorCode::kIo, "cancelled") : console.check_interrupted();
    };
    auto link = ReplicaLink::open(source.server_at(shard.primary));
    auto snapshot = link.and_then(
        [&](ReplicaLink& open) { return open.fetch_snapshot(with_stream, on_progress); });
    if (!snapshot) {
      return std::unexpected(snapshot.error());
    }
    if (!with_stream) {
      return Outcome{std::move(*snapshot), nullptr};
    }
    return TempFile::create().transform([&](TempFile file) {
      auto locate = [own = std::move(source), shard]() mutable { return own.locate(shard); };
      return Outcome{
          std::move(*snapshot),
          std::make_unique<StreamSpool>(std::move(*link), std::move(file), std::move(locate))};
    });
  }

  std::atomic<std::uint64_t> done_bytes_ = 0;
  std::atomic<std::uint64_t> total_bytes_ = 0;
  std::atomic<bool> is_cancelled_ = false;
  std::future<Result<Outcome>> outcome_;  // last, so that the thread ends first
};

void show_progress(const std::vector<std::unique_ptr<Transfer>>& transfers, Console& console) {
  std::uint64_t done = 0;
  std::uint64_t total = 0;
  bool is_known = true;
  for (const auto& transfer : transfers) {
    done += transfer->done_bytes();
    total += transfer->total_bytes();
    is_known = is_known && transfer->total_bytes() != 0;
  }
  console.progress(done == 0 ? "Waiting for the snapshot:" : "Downloading", done,
                   is_known ? total : 0);
}

// Appends these shards, which it downloads at the same time.
Result<void> download_together(const SourceCluster& source, const Layout& shards, bool with_streams,
                               Console& console, Download& result) {
  std::vector<std::unique_ptr<Transfer>> transfers;
  for (const auto& shard : shards) {
    transfers.push_back(std::make_unique<Transfer>(source, shard, with_streams, console));
  }
  for (std::size_t i = 0; i < shards.size(); ++i) {
    while (!transfers[i]->wait()) {
      show_progress(transfers, console);
    }
    auto outcome = transfers[i]->take();
    if (!outcome) {
      return std::unexpected(outcome.error());
    }
    result.layout.push_back(shards[i]);
    result.parts.push_back(shard_part(std::move(outcome->snapshot), shards[i]));
    result.spools.push_back(std::move(outcome->spool));
  }
  return {};
}

// Shards that receive keys come last. A key that moves meanwhile is then in at least one snapshot.
Result<Download> download_once(SourceCluster& source, const Layout& layout, bool with_streams,
                               Console& console) {
  Layout first;
  Layout last;
  bool has_open_slots = false;
  bool is_ordered = true;
  for (const auto& shard : layout) {
    (shard.importing.any() ? last : first).push_back(shard);
    has_open_slots = has_open_slots || shard.importing.any() || shard.migrating.any();
    is_ordered = is_ordered && (shard.importing.none() || shard.migrating.none());
  }
  Download result;
  return download_together(source, first, with_streams, console, result)
      .and_then([&] { return download_together(source, last, with_streams, console, result); })
      .and_then([&] { return source.read_layout(); })
      .and_then([&](const Layout& after) -> Result<Download> {
        const bool is_complete = is_ordered && has_same_slots(layout, after);
        if (!is_complete && !with_streams) {
          return fail(ErrorCode::kIo,
                      "the source is moving slots between its shards; wait until that has ended");
        }
        result.is_resharding = has_open_slots || !is_complete;
        return std::move(result);
      });
}

}  // namespace

Part shard_part(Snapshot snapshot, const Shard& shard) {
  return {.file = std::move(snapshot),
          .name = "the snapshot of " + to_string(shard.primary),
          .is_download = true,
          .slots = shard.slots,
          .importing = shard.importing};
}

Result<Download> download(SourceCluster& source, bool with_streams, Console& console) {
  auto layout = source.read_layout();
  if (!layout) {
    return std::unexpected(layout.error());
  }
  std::optional<std::chrono::steady_clock::time_point> give_up_at;
  while (true) {
    auto result = layout.and_then(
        [&](const Layout& shards) { return download_once(source, shards, with_streams, console); });
    const auto now = std::chrono::steady_clock::now();
    if (result || source.is_standalone() || result.error().code == ErrorCode::kRefused ||
        !console.check_interrupted() || now > give_up_at.value_or(now)) {
      return result;
    }
    if (!give_up_at) {
      give_up_at = now + kDownloadRetryTime;
      console.print(fmt::format("Trying again for {} s, because {}", kDownloadRetryTime / 1s,
                                result.error().detail));
    }
    std::this_thread::sleep_for(kDownloadRetryPause);
    layout = source.read_layout();
  }
}

}  // namespace kvorum::app::importer
