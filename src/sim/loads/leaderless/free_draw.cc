// What the clients of leaderless keyspaces ask for.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/check.h"
#include "dynamo/records/client_context.h"
#include "sim/loads/leaderless/free_client.h"

namespace kvorum::sim {

std::string FreeLoad::unique(Client& client) {
  auto value = fmt::format("f{}.{}", client.number, ++values_);
  if (options_.memory_budget > 0) {
    value.resize(100, ' ');  // so long that it is worth a read of the disk
  }
  if (client.space->siblings) {
    client.known_values.insert(value);
  }
  return value;
}

// Where siblings are kept, some writes replace only what their clients say that they have seen. The
// judge takes a write for one that replaces all that its session has seen, so not of its keys.
void FreeLoad::see(const Client& client, Prng& prng, FreeWrite& write,
                   std::vector<std::string>& args) {
  const auto seen = client.contexts.find(write.key);
  const bool judged = client.moves_on() && write.key.front() != 't';
  if (client.space->siblings && !judged && seen != client.contexts.end() && prng.chance(1, 2)) {
    const auto context = dynamo::parse_client_context(seen->second.text);
    CHECK(context.has_value(), "a context that a server gave");
    write.seen = context->versions;
    write.seen_at = seen->second.at;
    write.known_values = &client.known_values;
    args.insert(args.end(), {"KV.CONTEXT", seen->second.text});
  }
}

// Of those who talk one writes, one passes on what it has read, and one reads that and then looks
// for what its writer had seen: requests drawn alone seldom find a dependency.
void FreeLoad::talk(Client& client, Prng& prng, std::vector<Request>& requests) {
  const auto keys = bound_of(options_.free_keys);
  const auto at = prng.below(keys);
  const auto* kind = client.space->siblings && prng.chance(1, 3) ? "tk" : "k";
  const auto first = fmt::format("{}{}", kind, at);
  const auto next = fmt::format("{}{}", kind, (at + 1) % keys);
  const auto add = [&]() -> Request& {
    auto& request = requests.emplace_back();
    request.level = "causal";
    request.args = {"KV.RECEIPT"};
    return request;
  };
  const auto get = [&](const std::string& key) {
    auto& request = add();
    request.keyspace = client.space->name;
    request.siblings = true;
    request.reads = {key};
    request.args.insert(request.args.end(), {"GET", key});
  };
  const auto set = [&](const std::string& key) {
    auto& request = add();
    const bool deletes = options_.session_deletes != 0 && prng.chance(1, 5);
    const auto value = deletes ? std::string() : unique(client);
    auto& write = request.writes.emplace_back();
    write = {client.space->name, key, value, deletes, 1, {}};
    see(client, prng, write, request.args);
    if (deletes) {
      request.args.insert(request.args.end(), {"DEL", key});
    } else {
      request.args.insert(request.args.end(), {"SET", key, value});
    }
  };
  switch (prng.below(3)) {
    case 0:
      return set(first);
    case 1:
      return (get(first), set(next));
    default:
      return (get(next), get(first));
  }
}

FreeLoad::Request FreeLoad::draw(Client& client, Prng& prng) {
  if (client.sweeps() && prng.chance(1, 12)) {
    Request request;
    request.purpose = Purpose::kSweep;
    request.args = {"FLUSHDB"};
    return request;
  }
  const auto n = std::min<std::uint64_t>(3, bound_of(options_.nodes));
  const auto count = 1 + prng.below(n);
  const bool reads = prng.chance(bound_of(options_.read_percent), 100);
  struct Choice {
    std::string word;
    std::uint64_t w;
  };
  const std::array<Choice, 5> choices = {{
      {"", 1},
      {"one", 1},
      {"quorum", n / 2 + 1},
      {"all", n},
      {fmt::format("{}={}", reads ? 'r' : 'w', count), count},
  }};
  auto choice = choices[prng.below(choices.size())];
  if (options_.free_level > 0) {
    choice = choices[bound_of(options_.free_level)];
  }
  if (client.moves_on()) {
    choice = {"session", 1};
  }
  if (reads) {
    return read(client, prng, std::move(choice.word), choice.w);
  }
  if (choice.w > 1 && prng.chance(bound_of(options_.sloppy_percent), 100)) {
    choice.word = fmt::format("w={},sloppy", choice.w);
  }
  return write(client, prng, std::move(choice.word), choice.w);
}

FreeLoad::Request FreeLoad::read(const Client& client, Prng& prng, std::string level,
                                 std::size_t r) const {
  const auto key = [&] { return fmt::format("k{}", prng.below(bound_of(options_.free_keys))); };
  Request request;
  request.keyspace = client.space->name;
  request.r = r;
  request.level = level.empty() ? "one" : level;
  request.args = {"KV.RECEIPT"};
  if (!level.empty()) {
    request.args.insert(request.args.end(), {"KV.AT", std::move(level)});
  }
  request.reads.push_back(key());
  switch (prng.below(10)) {
    case 0:
    case 1:
      request.reads.push_back(key());
      request.counts = prng.chance(1, 2);
      request.args.emplace_back(request.counts ? "EXISTS" : "MGET");
      break;
    case 2:
      request.reads.front() = "t" + request.reads.front();
      request.args.emplace_back("GET");
      break;
    case 3:
      if (client.space->siblings) {  // these return a context, but no value
        constexpr std::array kWithoutValue = {"EXISTS", "STRLEN", "TYPE", "PTTL"};
        request.counts = true;
        request.args.emplace_back(kWithoutValue[prng.below(kWithoutValue.size())]);
        break;
      }
      [[fallthrough]];
    default:
      request.siblings = client.space->siblings;
      request.args.emplace_back("GET");
  }
  request.args.insert(request.args.end(), request.reads.begin(), request.reads.end());
  return request;
}

FreeLoad::Request FreeLoad::write(Client& client, Prng& prng, std::string level, std::size_t w) {
  Request request;
  request.level = level.empty() ? "one" : level;
  const auto add = [&] {
    auto& write = request.writes.emplace_back();
    write.keyspace = client.space->name;
    write.key = fmt::format("k{}", prng.below(bound_of(options_.free_keys)));
    write.value = unique(client);
    write.w = w;
    write.share = request.level == "quorum" ? Share::kMajority
                  : request.level == "all"  ? Share::kAll
                                            : Share::kCount;
  };
  add();
  auto& first = request.writes.front();
  auto& args = request.args;
  const auto kind = prng.below(10);
  args.emplace_back("KV.RECEIPT");
  if (!level.empty()) {
    args.insert(args.end(), {"KV.AT", std::move(level)});
  }
  if (kind == 0) {
    add();
    args.emplace_back("MSET");
    if (request.writes[0].key == request.writes[1].key) {
      request.writes.pop_back();
    }
    for (const auto& write : request.writes) {
      args.insert(args.end(), {write.key, write.value});
    }
    return request;
  }
  if (kind == 1) {
    first.key = "t" + first.key;
    const auto ttl = 1 + prng.below(3000);
    const auto outlives_the_run = ttl % 2 == 0;
    args.insert(args.end(), {"PSETEX", first.key,
                             fmt::to_string(outlives_the_run ? ttl * 1000 : ttl), first.value});
    return request;
  }
  see(client, prng, first, args);
  if (kind < 5 && (!client.moves_on() || options_.session_deletes != 0)) {
    first.deletes = true;
    first.value.clear();
    args.insert(args.end(), {"DEL", first.key});
  } else {
    args.insert(args.end(), {"SET", first.key, first.value});
  }
  return request;
}

}  // namespace kvorum::sim
