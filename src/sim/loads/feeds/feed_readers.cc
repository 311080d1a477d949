// The readers and consumers of FeedLoad, and the comparison of their copies at rest.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sim/engine/errors.h"
#include "sim/loads/feeds/feed_load.h"

namespace kvorum::sim {
namespace {

constexpr const char* kFeedIsComplete = "a feed has every change once";
constexpr const char* kGapHasCause = "-GAP has a cause";
constexpr std::uint64_t kMaxFeedBatch = 24;
constexpr std::uint64_t kMaxFeedBlockMs = 300;
constexpr Duration kFeedCatchUpTimeout = 60s;

Caller::Args last_entry_command(const std::string& feed) {
  return {"XREVRANGE", feed, "+", "-", "COUNT", "1"};
}

Caller::Args mget_command(std::vector<std::string> keys) {
  keys.insert(keys.begin(), "MGET");
  return keys;
}

// Appends the options of XREAD or XREADGROUP.
Caller::Args with_read_options(Caller::Args args, Prng& random, bool blocks) {
  args.insert(args.end(), {"COUNT", fmt::to_string(1 + random.below(kMaxFeedBatch))});
  if (blocks) {
    args.insert(args.end(), {"BLOCK", fmt::to_string(1 + random.below(kMaxFeedBlockMs))});
  }
  return args;
}

}  // namespace

void FeedLoad::load(Client& client) {
  request(client, {last_entry_command(client.feed.name)}, [this, &client](const wire::Reply& last) {
    const auto entries = feed_entries_in_range(last);
    if (entries.empty()) {
      return pause(client);
    }
    request(client, {mget_command(client.feed.keys)},
            [this, &client, id = entries[0].id](const wire::Reply& values) {
              if (is_undisturbed(client)) {
                client.position = id;
                client.load_epoch = epoch_;
                client.copy = FeedCopy(client.feed.keys, values);
              }
              pause(client);
            });
  });
}

void FeedLoad::read(Client& client) {
  const bool blocks = random_.chance(1, 2);
  const bool may_lag = random_.chance(1, 3);
  auto args = with_read_options({"XREAD"}, random_, blocks);
  args.insert(args.end(), {"STREAMS", client.feed.name, client.position});
  Commands commands{std::move(args)};
  if (may_lag) {
    commands.push_front({"KV.LEVEL", "READ", "sequential"});
  }
  const bool is_due = !blocks && !may_lag && client.feed.order.has_entry_after(client.position);
  request(client, std::move(commands), [this, &client, is_due](const wire::Reply& reply) {
    const auto entries = feed_entries_in_read(reply);
    if (entries.empty() && is_due && is_undisturbed(client)) {
      require(kFeedIsComplete, client.feed,
              fmt::format("XREAD found nothing after {}, unlike an earlier one", client.position));
    }
    for (const auto& entry : entries) {
      deliver(client, entry);
    }
    pause(client);
  });
}

// A claim with an unknown outcome can take effect later. The consumer therefore takes its entries
// from its pending list, whichever claim has put them there.
void FeedLoad::consume(Client& client) {
  if (client.claimed.empty()) {
    return join(client);
  }
  auto args = with_read_options({"XREADGROUP", "GROUP", client.group, "consumer"}, random_,
                                random_.chance(1, 2));
  args.insert(args.end(), {"STREAMS", client.feed.name, ">"});
  request(client, {std::move(args)}, [this, &client](const wire::Reply& reply) {
    for (const auto& entry : feed_entries_in_read(reply)) {
      if (!is_later_id(entry.id, client.claimed)) {
        require(kFeedIsComplete, client.feed,
                fmt::format("a group got {} after {}", entry.id, client.claimed));
      }
      client.claimed = entry.id;
    }
    process_pending(client);
  });
}

void FeedLoad::join(Client& client) {
  const char* subcommand = client.group.empty() ? "CREATE" : "SETID";
  if (client.group.empty()) {
    client.group = fmt::format("group{}", ++groups_);
  }
  request(client, {{"XGROUP", subcommand, client.feed.name, client.group, client.position}},
          [this, &client](const wire::Reply&) {
            client.claimed = client.position;
            pause(client);
          });
}

void FeedLoad::process_pending(Client& client) {
  const Caller::Args args{"XREADGROUP", "GROUP",          client.group, "consumer",
                          "STREAMS",    client.feed.name, "0"};
  request(client, {args}, [this, &client](const wire::Reply& reply) {
    const auto entries = feed_entries_in_read(reply);
    Caller::Args acknowledge{"XACK", client.feed.name, client.group};
    for (const auto& entry : entries) {
      acknowledge.push_back(entry.id);
      if (!is_later_id(entry.id, client.position)) {
        continue;  // from before a gap, or its acknowledgement failed
      }
      if (entry.event.empty()) {
        return on_gap(client);
      }
      deliver(client, entry);
    }
    if (is_later_id(client.claimed, client.position)) {
      require(kFeedIsComplete, client.feed, client.claimed + " was claimed, but is not pending");
    }
    if (entries.empty()) {
      return pause(client);
    }
    Commands commands{acknowledge};
    if (random_.chance(1, 2)) {  // atomically with its work
      commands = {Caller::Args{"MULTI"}, Caller::Args{"INCR", client.feed.name + ":processed"},
                  acknowledge, Caller::Args{"EXEC"}};
    }
    request(client, std::move(commands), [this, &client](const wire::Reply&) { pause(client); });
  });
}

void FeedLoad::deliver(Client& client, const FeedEntry& entry) {
  auto& feed = client.feed;
  if (is_undisturbed(client)) {
    require(kFeedIsComplete, feed, feed.order.record(client.position, entry));
  }
  require(kFeedIsComplete, feed, client.copy.apply(entry));
  const bool may_evict = options_.feed_eviction != 0 || options_.eviction > 0;
  if (std::ranges::count(feed.keys, entry.key) == 0 || (entry.event == "evicted" && !may_evict)) {
    require("a feed has only its keys' changes", feed,
            fmt::format("{} is '{}' of {}", entry.id, entry.event, entry.key));
  }
  client.position = entry.id;
  ++counts_[client.role == Role::kReader ? "feed entries read" : "feed entries of groups"];
  counts_["feed expiries"] += entry.event == "expired" ? 1 : 0;
  counts_["feed evictions"] += entry.event == "evicted" ? 1 : 0;
}

// Entries leave at the front, so the one at the position is also gone if a later one is.
void FeedLoad::on_gap(Client& client) {
  const auto position = std::exchange(client.position, {});
  client.claimed.clear();
  ++counts_[client.role == Role::kReader ? "feed gaps" : "feed gaps of groups"];
  if (options_.feed_kb == 0 && !has_flushed_ && epoch_ == 0) {
    require(kGapHasCause, client.feed, "a reader got -GAP at " + position);
  }
  request(client, {{"XREVRANGE", client.feed.name, position, "-", "COUNT", "1"}},
          [this, &client, position](const wire::Reply& reply) {
            const auto older = feed_entries_in_range(reply);
            if (!older.empty() && older[0].id == position && client.load_epoch == epoch_) {
              require(kGapHasCause, client.feed, position + " still exists after -GAP");
            }
            pause(client);
          });
}

void FeedLoad::leave_group(Client& client) {
  client.position.clear();
  client.group.clear();
  client.claimed.clear();
}

// Groups count against the feed's MAXBYTES.
void FeedLoad::destroy_unused_groups(Client& client) {
  const Target target{caller_.any_node(random_), kWatchedKeyspace};
  caller_.call(target, {"XINFO", "GROUPS", client.feed.name},
               [this, &client, target](const wire::Reply& groups) {
                 for (const auto& group : groups.elements) {
                   const auto& name = wire::field_of(group, "name").text;
                   if (std::ranges::count(clients_, name, &Client::group) == 0) {
                     caller_.call(target, {"XGROUP", "DESTROY", client.feed.name, name},
                                  [](const wire::Reply&) {});
                   }
                 }
                 pause(client);
               });
}

void FeedLoad::check() {
  if (feeds_.empty()) {
    return;
  }
  checking_ = true;
  for (auto& client : clients_) {
    if (!clients_.is_running(client)) {
      clients_.next(client);
    }
  }
  if (!caller_.run_until(kFeedCatchUpTimeout, [this] { return all_feeds_exist(); })) {
    cluster_.fail(Failure::kLiveness, "not converged", "no feed is created: " + create_error_);
  }
  for (const auto& feed : feeds_) {
    check_copies(feed);
  }
  checking_ = false;
  caller_.run_until(kFeedCatchUpTimeout, [this] { return clients_.idle(); });
  for (const auto& feed : feeds_) {
    drop(feed);
  }
  caller_.insist({caller_.any_node(random_), kWatchedKeyspace}, {"FLUSHDB"});
}

// Keys still expire, so a difference counts only if it lasts.
void FeedLoad::check_copies(const Feed& feed) {
  std::string difference;
  const auto copies_agree = [&] {
    const Target target{caller_.any_node(random_), kWatchedKeyspace};
    const auto values = caller_.await(target, mget_command(feed.keys));
    const auto last = feed_entries_in_range(caller_.await(target, last_entry_command(feed.name)));
    difference.clear();
    for (const auto& client : clients_) {
      if (&client.feed != &feed || client.role == Role::kCreator || client.role == Role::kWriter) {
        continue;
      }
      if (values.is_error() || last.empty() || client.position != last[0].id) {
        return false;
      }
      if (difference = client.copy.compare(feed.keys, values); !difference.empty()) {
        return false;
      }
    }
    return true;
  };
  if (caller_.run_until(kFeedCatchUpTimeout, copies_agree)) {
    ++counts_["feed copies compared"];
    return;
  }
  require(kFeedIsComplete, feed, difference);
  cluster_.fail(Failure::kLiveness, "not converged", "a reader stays behind in " + feed.name);
}

// The backup may be from before a feed was created, or after it was dropped.
void FeedLoad::check_restored(Caller& restored, const BackupFile&) {
  for (const auto& feed : feeds_) {
    const Target target{restored.any_node(random_), kWatchedKeyspace};
    const auto entries =
        feed_entries_in_range(restored.insist(target, {"XRANGE", feed.name, "-", "+"}));
    if (entries.empty() || entries.back().event == "end") {
      continue;
    }
    ++counts_["feeds restored"];
    const auto fail_restore = [&](const std::string& what) {
      restored.cluster().fail(Failure::kSafety, "a restore gives readers -GAP",
                              fmt::format("in {}, {}", feed.name, what));
    };
    const auto epoch = epoch_of_id(entries.back().id);
    if (epoch == 0) {
      fail_restore("no new epoch has begun");
    }
    const auto saved = std::find_if(entries.rbegin(), entries.rend(), [epoch](const auto& entry) {
      return epoch_of_id(entry.id) != epoch;
    });
    if (saved == entries.rend()) {
      continue;  // trimmed
    }
    const auto reply = restored.insist(target, {"XREAD", "STREAMS", feed.name, saved->id});
    if (!has_code(reply, ErrorCode::kGap) || std::prev(saved)->event != "start") {
      fail_restore("a reader or a group can continue unaware after " + saved->id);
    }
  }
}

void FeedLoad::drop(const Feed& feed) {
  const Target target{caller_.any_node(random_), kWatchedKeyspace};
  const auto reply = caller_.insist(target, {"KV.FEED", "DROP", feed.name});
  const auto last = feed_entries_in_range(caller_.insist(target, last_entry_command(feed.name)));
  if (last.empty() || last[0].event != "end") {
    require("a dropped feed ends with `end`", feed, "DROP was answered " + reply.text);
  }
}

}  // namespace kvorum::sim
