// Clients with commands whose keys a split may separate. Each owns one large list, renames it to
// other slots, and reaches it from scripts that declare another key.
//
// Every write is numbered, and is repeated until its outcome is known, so the client knows the
// list's exact contents. Some acknowledged writes are repeated too, and must still succeed once
// their keys are in different partitions. Only such keys excuse a -CROSSSLOT.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <deque>
#include <optional>

#include "sim/engine/errors.h"
#include "sim/engine/load.h"
#include "sim/loads/cache/cache_load.h"

namespace kvorum::sim {
namespace {

constexpr Duration kCrossingPause = 40ms;  // mean
// Before an EXEC or a repeated write, so that a switch can come first.
constexpr Duration kCrossingDelay = 100ms;  // mean
constexpr Duration kCrossingTimeout = 2s;
constexpr std::uint64_t kFirstCrossingId = 7'000'000;  // for KV.ONCE
constexpr std::uint64_t kCrossingTags = 8;
constexpr std::size_t kMaxCrossingElements = 12;
constexpr std::size_t kCrossingElementBytes = 60;  // a few of them need chunks
constexpr const char* kCrossingInvariant = "a write takes effect once, in its key's partition";

class CrossingLoad final : public Load {
 public:
  explicit CrossingLoad(World& world) : Load(world, "crossing clients") {}

  void start() override;
  std::string unfinished() const override;
  void check() override;

 private:
  enum class Kind : std::uint8_t { kPush, kPop, kRename, kScript, kQueuedScript };

  struct Write {
    Kind kind = Kind::kPush;
    std::string key;    // of the list
    std::string other;  // its new name, or the key that a script declares
    std::string element;
    PartitionId acknowledged_in = {};  // the keyspace's first partition at that time
  };
  struct Client {
    std::uint64_t id = 0;
    std::string key;
    std::deque<std::string> elements = {};
    std::optional<Write> write = std::nullopt;
    std::uint64_t number = 0;  // of the latest write
    bool is_open = false;
    NodeId node = {};
    std::uint64_t conn = 0;
  };

  static Caller::Args command_of(const Write& write);
  std::string any_key(std::uint64_t id);
  void pause(Client& client, Duration mean = kCrossingPause);
  void step(Client& client);
  void request(Client& client, const Caller::Args& args, const Caller::Done& done);
  Write generate(const Client& client);
  void send_write(Client& client);
  void on_written(Client& client, const wire::Reply& reply);
  void on_refused(const Client& client, const Write& write, const wire::Reply& error);
  void apply(Client& client, const Write& write, const wire::Reply& reply);
  void compare(const Client& client, const wire::Reply& range);

  ClientLoop<Client> clients_{caller_,
                              [this](const Client& client) { return stopping_ && !client.write; },
                              [this](Client& client) { step(client); }};
};

void CrossingLoad::start() {
  for (std::uint64_t i = 0; i < bound_of(options_.split_clients); ++i) {
    const auto id = kFirstCrossingId + i;
    pause(clients_.emplace_back(Client{id, any_key(id)}));
  }
}

std::string CrossingLoad::unfinished() const {
  return clients_.idle() ? "" : "the outcome of a numbered write remains unknown";
}

void CrossingLoad::check() {
  for (const auto& client : clients_) {
    const auto range =
        caller_.insist({caller_.any_node(random_)}, {"LRANGE", client.key, "0", "-1"});
    range.is_error() ? void() : compare(client, range);
  }
}

std::string CrossingLoad::any_key(std::uint64_t id) {
  return fmt::format("{{crossing{}}}{}", random_.below(kCrossingTags), id);
}

void CrossingLoad::pause(Client& client, Duration mean) {
  clients_.wait(client, 1ms + draw_exponential(random_, mean));
}

void CrossingLoad::step(Client& client) {
  client.node = caller_.any_node(random_);
  if (!client.is_open) {
    return request(client, {"KV.ONCE", "OPEN", fmt::to_string(client.id)},
                   [this, &client](const wire::Reply& reply) {
                     client.is_open = !reply.is_error();
                     pause(client);
                   });
  }
  if (!client.write && random_.chance(1, 5)) {
    return request(client, {"LRANGE", client.key, "0", "-1"},
                   [this, &client](const wire::Reply& range) {
                     is_unavailable(range) ? void() : compare(client, range);
                     pause(client);
                   });
  }
  if (!client.write) {
    client.write = generate(client);
    ++client.number;
  }
  send_write(client);
}

void CrossingLoad::request(Client& client, const Caller::Args& args, const Caller::Done& done) {
  const auto on_reply = [this, done](const Caller::Args&, const wire::Reply& reply) {
    reply.is_error() ? world_.call_loads(&Load::on_client_error, reply.text) : void();
    done(reply);
  };
  clients_.connect(client, std::deque<Caller::Args>{args}, kCrossingTimeout, on_reply);
}

// A rename can restart the copy, so most copies must be able to finish between two of them.
CrossingLoad::Write CrossingLoad::generate(const Client& client) {
  Write write{Kind::kPush, client.key, any_key(client.id),
              fmt::format("{:.<{}}", client.number, kCrossingElementBytes)};
  constexpr std::array kPushes = {Kind::kPush, Kind::kPush, Kind::kScript, Kind::kQueuedScript};
  if (!client.elements.empty() && write.other != write.key && random_.chance(1, 6)) {
    write.kind = Kind::kRename;
  } else if (client.elements.size() >= kMaxCrossingElements) {
    write.kind = Kind::kPop;
  } else {
    write.kind = kPushes.at(random_.below(kPushes.size()));
  }
  return write;
}

Caller::Args CrossingLoad::command_of(const Write& write) {
  switch (write.kind) {
    case Kind::kPush:
      return {"RPUSH", write.key, write.element};
    case Kind::kPop:
      return {"LPOP", write.key};
    case Kind::kRename:
      return {"RENAME", write.key, write.other};
    case Kind::kScript:
    case Kind::kQueuedScript:
      break;
  }
  constexpr const char* kPush = "return redis.call('RPUSH', ARGV[1], ARGV[2])";
  return {"EVAL", kPush, "1", write.other, write.key, write.element};
}

void CrossingLoad::send_write(Client& client) {
  const auto write = client.write.value_or(Write());
  Caller::Args numbered{"KV.ONCE", fmt::to_string(client.id), fmt::to_string(client.number)};
  const auto done = [this, &client](const wire::Reply& reply) {
    on_written(client, reply.elements.size() == 1 ? reply.elements[0] : reply);
  };
  if (write.kind != Kind::kQueuedScript) {
    numbered.append_range(command_of(write));
    return request(client, numbered, done);
  }
  numbered.emplace_back("EXEC");
  const auto on_queued = [=, this, &client](const Caller::Args&, const wire::Reply& reply) {
    if (reply.is_error()) {
      return pause(client);
    }
    cluster_.events().after(draw_exponential(random_, kCrossingDelay), [=, this, &client] {
      caller_.send(client.conn, numbered, kCrossingTimeout, done);
    });
  };
  clients_.connect(client, {Caller::Args{"MULTI"}, command_of(write)}, kCrossingTimeout, on_queued);
}

void CrossingLoad::on_written(Client& client, const wire::Reply& reply) {
  if (has_code(reply, ErrorCode::kUnknown) || has_code(reply, ErrorCode::kIo) ||
      has_code(reply, ErrorCode::kLoading)) {
    return pause(client);
  }
  auto write = std::exchange(client.write, std::nullopt).value_or(Write());
  const auto layout = cluster_.main_partitions()[0];
  if (reply.is_error()) {
    on_refused(client, write, reply);
  } else if (write.acknowledged_in) {
    counts_["replies inherited"] += write.acknowledged_in != layout ? 1 : 0;
  } else {
    apply(client, write, reply);
    if (random_.chance(1, 3)) {
      write.acknowledged_in = layout;
      client.write = std::move(write);
    }
  }
  pause(client, client.write ? kCrossingDelay : kCrossingPause);
}

void CrossingLoad::on_refused(const Client& client, const Write& write, const wire::Reply& error) {
  const bool crosses =
      write.kind >= Kind::kRename &&
      cluster_.partition_of("main", write.key) != cluster_.partition_of("main", write.other) &&
      error.text.contains(resp_code(ErrorCode::kCrossSlot));
  counts_["crossing commands refused"] += crosses ? 1 : 0;
  if (write.acknowledged_in ||
      (!crosses && !is_unavailable(error) && !has_code(error, ErrorCode::kExecAbort))) {
    cluster_.fail(Failure::kSafety, kCrossingInvariant,
                  fmt::format("node {} answers {}{} with -{}", client.node.value(),
                              write.acknowledged_in ? "the acknowledged " : "",
                              fmt::join(command_of(write), " "), error.text));
  }
}

void CrossingLoad::apply(Client& client, const Write& write, const wire::Reply& reply) {
  counts_["crossing commands served"] += write.kind >= Kind::kRename ? 1 : 0;
  bool fits = true;
  if (write.kind == Kind::kRename) {
    client.key = write.other;
  } else if (write.kind == Kind::kPop) {
    fits = reply.text == client.elements.front();
    client.elements.pop_front();
  } else {
    client.elements.push_back(write.element);
    fits = reply.integer == std::ssize(client.elements);
  }
  if (!fits) {
    cluster_.fail(
        Failure::kSafety, kCrossingInvariant,
        fmt::format("node {} answers {} with '{}' or {}; the list should have {} elements",
                    client.node.value(), fmt::join(command_of(write), " "), reply.text,
                    reply.integer, client.elements.size()));
  }
}

void CrossingLoad::compare(const Client& client, const wire::Reply& range) {
  if (range.is_error() ||
      !std::ranges::equal(range.elements, client.elements, {}, &wire::Reply::text)) {
    cluster_.fail(
        Failure::kSafety, kCrossingInvariant,
        fmt::format("{} has {} elements that differ from its {} acknowledged ones {}", client.key,
                    range.elements.size(), client.elements.size(), range.text));
  }
}

// A restart with a wrong clock can close the clients of KV.ONCE, as if they had been idle.
void exclude_crossing_clients(Options& options) {
  if (options.lose_majority_ms > 0 || options.clock_ms > 0 || evicts_any_key(options) ||
      redirects_clients(options)) {
    options.split_clients = 0;
  }
}

}  // namespace

const LoadType kCrossingLoad = {.exclude = exclude_crossing_clients,
                                .create = create_load<CrossingLoad>};

}  // namespace kvorum::sim
