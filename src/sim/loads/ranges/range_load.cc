// Each client creates, deletes and expires keys under its own prefix, and so knows what every page
// of that prefix must contain. All prefixes share one index, which is built while others write.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "sim/engine/load.h"

namespace kvorum::sim {
namespace {

constexpr const char* kRangeKeyspace = "sorted";
constexpr Duration kRangePause = 15ms;     // mean
constexpr Duration kRangeAbsence = 300ms;  // now and then, so that indexes become idle
constexpr Duration kRangeTtl = 100ms;
constexpr Duration kRangeExpiryWait = 1s;
constexpr const char* kPageAndKeysScript =
    "return {redis.call('KV.RANGE', 'PREFIX', ARGV[1], 'COUNT', 4096)[2], "
    "redis.call('KEYS', ARGV[1] .. '*')}";

std::vector<std::string> texts_of(const wire::Reply& array) {
  std::vector<std::string> texts;
  for (const auto& element : array.elements) {
    texts.push_back(element.text);
  }
  return texts;
}

class RangeLoad final : public Load {
 public:
  explicit RangeLoad(World& world) : Load(world, "ranges") {}

  void prepare() override {
    if (options_.range_clients > 0) {
      caller_.await({caller_.any_node(random_)}, create_keyspace());
    }
  }
  void start() override {
    if (options_.range_clients > 0 && options_.forwarding != 0 && !is_leaderless()) {
      repeat(1s, [this] { administer({"KV.KEYSPACE", "ALTER", kRangeKeyspace, "replicas=3"}); });
    }
    for (std::int64_t i = 0; i < options_.range_clients; ++i) {
      pause(clients_.emplace_back(Client{fmt::format("user:{}0:", i)}));
    }
  }
  bool idle() const override {
    return stopping_ ? clients_.idle()
                     : clients_.empty() || cluster_.now() >= Instant(1ms * options_.faults_end_ms);
  }

 private:
  struct Key {
    bool is_certain = false;              // otherwise it may exist or not
    Instant expired_at = Instant::max();  // by then it should be gone
  };
  struct Client {
    std::string prefix;
    std::map<std::string, Key> keys = {};  // all others are absent; no name is used twice
    std::string cursor = {};
  };
  // The range of one request.
  struct Asked {
    std::string after;
    std::string before;
    std::size_t count = 0;
  };

  bool is_leaderless() const { return options_.range_leaderless != 0; }

  Caller::Args create_keyspace() const {
    Caller::Args args{"KV.KEYSPACE", "CREATE", kRangeKeyspace,
                      is_leaderless() ? "leaderless" : "ordered",
                      fmt::format("partitions={}", options_.range_partitions)};
    if (is_leaderless()) {
      args.emplace_back("durability=fsync");
    }
    return args;
  }

  void administer(const Caller::Args& args) {
    caller_.call({caller_.any_node(random_)}, args, [](const wire::Reply&) {});
  }

  void pause(Client& client) {
    clients_.wait(client, random_.chance(1, 20) ? kRangeAbsence
                                                : 1ms + draw_exponential(random_, kRangePause));
  }

  // Only a reply that is no error reaches `done`.
  void call(Client& client, Caller::Args args, const Caller::Done& done) {
    args.insert(args.begin(), {"KV.AT", is_leaderless() ? "quorum" : "linearizable"});
    const auto on_reply = [this, &client, done, name = args[2]](const wire::Reply& reply) {
      if (!reply.is_error()) {
        done(reply);
      } else if (!is_unavailable(reply)) {
        cluster_.fail(Failure::kSafety, "replies", fmt::format("{}: {}", name, reply.text));
      } else if (reply.text.starts_with("NOKEYSPACE")) {
        administer(create_keyspace());
      }
      pause(client);
    };
    caller_.call({caller_.any_node(random_), kRangeKeyspace}, args, on_reply);
  }

  void step(Client& client) {
    const auto choice = random_.below(10);
    if (choice < 3 || client.keys.empty()) {
      add_key(client);
    } else if (choice < 5) {
      remove_key(client);
    } else if (choice == 5 && !is_leaderless() && options_.range_partitions == 1) {
      compare_with_keys(client);
    } else {
      read_page(client);
    }
  }

  void add_key(Client& client) {
    const auto key = fmt::format("{}{}-{}", client.prefix, random_.below(100), ++keys_added_);
    const bool expires = random_.chance(1, 4);
    client.keys[key] = {};
    Caller::Args args{"SET", key, std::string(random_.below(100), 'v')};
    if (expires) {
      args.insert(args.end(), {"PX", fmt::to_string(kRangeTtl / 1ms)});
    }
    call(client, args, [this, &client, key, expires](const wire::Reply&) {
      client.keys[key] = {!expires, expires ? cluster_.now() + kRangeExpiryWait : Instant::max()};
    });
  }

  // A key whose SET has an unknown outcome stays uncertain, because that may still take effect.
  void remove_key(Client& client) {
    auto& [key, state] = *std::next(client.keys.begin(),
                                    static_cast<std::ptrdiff_t>(random_.below(client.keys.size())));
    if (state.is_certain) {
      state.is_certain = false;
      call(client, {"DEL", key},
           [&client, name = key](const wire::Reply&) { client.keys.erase(name); });
    } else if (state.expired_at <= cluster_.now()) {
      call(client, {"EXISTS", key}, [this, &client, name = key](const wire::Reply& reply) {
        counts_["listed keys expired"] += reply.integer == 0 ? client.keys.erase(name) : 0;
      });
    } else {
      pause(client);
    }
  }

  void compare_with_keys(Client& client) {
    const Caller::Args args{random_.chance(1, 2) ? "EVAL" : "EVAL_RO", kPageAndKeysScript, "0",
                            "user:"};
    call(client, args, [this](const wire::Reply& reply) {
      ++counts_["pages compared with KEYS"];
      if (reply.elements.at(0) != reply.elements.at(1)) {
        cluster_.fail(Failure::kSafety, "pages are complete",
                      fmt::format("a script got {} from KV.RANGE, and {} from KEYS",
                                  texts_of(reply.elements[0]), texts_of(reply.elements[1])));
      }
    });
  }

  void read_page(Client& client) {
    const auto end = random_.chance(1, 4) ? fmt::to_string(random_.below(100)) : "z";
    const Asked asked{client.cursor, std::max(client.cursor, client.prefix + end),
                      1 + random_.below(12)};
    const Caller::Args args{"KV.RANGE",   "PREFIX",    client.prefix,
                            "AFTER",      asked.after, "BEFORE",
                            asked.before, "COUNT",     fmt::to_string(asked.count)};
    call(client, args, [this, &client, asked](const wire::Reply& reply) {
      client.cursor = reply.elements.at(0).text;
      const auto page = texts_of(reply.elements.at(1));
      ++counts_["pages compared"];
      counts_["pages with a cursor"] += client.cursor.empty() ? 0 : 1;
      if (const auto fault = fault_of(client, asked, page); !fault.empty()) {
        cluster_.fail(Failure::kSafety, "pages are complete",
                      fmt::format("the page after '{}' {}: {}", asked.after, fault, page));
      }
    });
  }

  std::string fault_of(const Client& client, const Asked& asked,
                       const std::vector<std::string>& page) const {
    const auto& cursor = client.cursor;
    std::vector<std::string> expected;
    for (const auto& [key, state] : client.keys) {
      if (key > asked.after && key < asked.before && (cursor.empty() || key <= cursor) &&
          (state.is_certain || std::ranges::find(page, key) != page.end())) {
        expected.push_back(key);
      }
    }
    if (page != expected) {
      return fmt::format("should be {}", expected);
    }
    const bool is_short = !cursor.empty() && page.size() < asked.count && !is_leaderless();
    if (page.size() > asked.count || is_short) {
      return fmt::format("should have {} keys", asked.count);
    }
    return !cursor.empty() && cursor <= asked.after ? "does not advance" : "";
  }

  ClientLoop<Client> clients_{caller_, [this](const Client&) { return stopping_; },
                              [this](Client& client) { step(client); }};
  std::uint64_t keys_added_ = 0;
};

// The model cannot follow a loss of acknowledged writes, or a deletion with an earlier timestamp.
void adapt_ranges(Options& options) {
  if (options.lose_majority_ms > 0 || options.eviction > 0 || options.key_limit_kb > 0) {
    options.range_clients = 0;
  }
  if (options.range_clients > 0 && options.range_leaderless != 0) {
    options.disk_lost_ms = options.clock_ms = options.offset_ms = options.drift_ppm = 0;
  }
}

}  // namespace

Options draw_ranges_run(std::uint64_t seed) {
  Options options;
  options.seed = seed;
  Draw draw(chance_of(seed, "range run"));
  options.clients = 0;
  options.range_clients = draw.of({2, 6});
  options.range_partitions = draw.of({1, 1, 4});
  options.range_leaderless = draw.maybe(35, {1});
  options.index_idle_ms = draw.of({1, 200, 600'000});
  options.index_slice_keys = draw.of({1, 1, 2048});
  options.forwarding = draw.maybe(options.range_leaderless != 0 ? 0 : 30, {1});
  options.nodes = options.forwarding != 0 ? 5 : draw.of({3, 5});
  options.request_timeout_ms = 1'000;
  options.checkpoint_ms = draw.of({50, 500});
  options.log_keep_kb = draw.of({1, 1, 65'536});
  options.vote_again_ms = 200;
  draw_faults(draw, options);
  options.crash_ms = draw.of({1'000, 3'000});
  options.fault_for_ms = draw.of({100, 500});
  options.faults_end_ms = 7'000;
  draw_memory(draw, options);
  options.slice_us = draw.of({10, 2000});
  options.upgrade_ms = draw.maybe(20, {1'000, 2'000});
  return options;
}

const LoadType kRangeLoad = {.exclude = adapt_ranges, .create = create_load<RangeLoad>};

}  // namespace kvorum::sim
