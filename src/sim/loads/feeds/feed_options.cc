// Generates the options of runs with change feeds.
#include "sim/loads/feeds/feed_load.h"

namespace kvorum::sim {
namespace {

constexpr std::int64_t kSmallFeedKb = 16;
// Tests rely on what the default seeds up to this one do, so those have no feeds.
constexpr std::uint64_t kLastSeedWithoutFeeds = 100;

void draw_feed_settings(Draw& draw, Options& options) {
  options.feeds = draw.of({1, 1, 1, 2, 4});
  options.feed_kb = draw.maybe(50, {4, kSmallFeedKb, 64});
  options.feed_eviction = draw.maybe(options.feeds == 1 ? 25 : 0, {1});
  options.feed_flush_ms = draw.maybe(30, {1'000, 4'000});
}

void draw_feeds(Options& options) {
  Draw draw(chance_of(options.seed, "feed options"));
  if (options.seed > kLastSeedWithoutFeeds && draw.maybe(12, {1}) != 0) {
    draw_feed_settings(draw, options);
  }
}

void adapt_feeds(Options& options) {
  // Feeds would fill a node with a limit for keys, and disturb the runs that measure time.
  if (options.key_limit_kb > 0 || options.liveness != 0 || options.heal_history != 0) {
    options.feeds = 0;
  }
  // A feed may take only a quarter of a memory limit.
  if (options.feed_kb == 0 && (options.feed_eviction != 0 || options.eviction > 0)) {
    options.feed_kb = kSmallFeedKb;
  }
}

}  // namespace

Options draw_feeds_run(std::uint64_t seed) {
  Options options;
  options.seed = seed;
  Draw draw(chance_of(seed, "feed run"));
  draw_feed_settings(draw, options);
  options.clients = 0;
  options.forwarding = draw.maybe(30, {1});
  options.nodes = options.forwarding != 0 ? 5 : 3;
  options.member_ms = options.forwarding != 0 ? 500 : 0;
  options.request_timeout_ms = 1'000;
  options.checkpoint_ms = draw.of({50, 500});
  options.log_keep_kb = draw.of({1, 1, 65'536});
  options.delay_mean_us = draw.of({100, 2'000});
  options.disk_mean_us = draw.of({200, 5'000});
  options.vote_again_ms = 200;
  draw_faults(draw, options);
  options.crash_ms = draw.of({1'000, 3'000});
  options.fault_for_ms = draw.of({100, 500});
  options.faults_end_ms = 7'000;
  draw_memory(draw, options);
  options.slice_us = draw.of({10, 2000});
  options.part_bytes = draw.of({64, 1 << 20});
  options.backup_ms = draw.maybe(15, {1'500});
  options.lose_majority_ms = draw.maybe(20, {2'000, 4'000});
  options.upgrade_ms = draw.maybe(20, {1'000, 2'000});
  return options;
}

const LoadType kFeedLoad = {
    .draw = draw_feeds, .exclude = adapt_feeds, .create = create_load<FeedLoad>};

}  // namespace kvorum::sim
