#include "twin/run.h"

#include <algorithm>

#include "twin/catalog.h"

namespace kvorum::twin {
namespace {

// Small limits, so that short runs reach them and small collections have deep trees.
kv::Options random_options(Random& random) {
  kv::Options options;
  options.chunk_bytes = random.one_in(8) ? options.chunk_bytes : std::size_t{32} << random.below(3);
  options.max_value_bytes = random.one_in(2) ? 4096 : 32768;
  options.once_window = 6;
  options.client_idle_ms = 4000;
  options.translate = script_parser();
  return options;
}

// The part of `reply` around its first difference from `other`.
ByteView excerpt(ByteView reply, ByteView other) {
  constexpr std::size_t kContextBytes = 100;
  const auto same = static_cast<std::size_t>(
      std::mismatch(reply.begin(), reply.end(), other.begin(), other.end()).first - reply.begin());
  return reply.substr(same - std::min(same, kContextBytes), 2 * kContextBytes);
}

}  // namespace

Run::Run(std::uint64_t seed, Events& events, ByteView input)
    : seed_(seed),
      random_(seed, input),
      options_(random_options(random_)),
      workload_(random_, options_.max_value_bytes) {
  for (const auto history :
       {History::kNeverRestarted, History::kRestarted, History::kCold, History::kFromSnapshot}) {
    twins_.emplace_back(history, options_, random_.seed(), events);
  }
}

void Run::step() {
  auto next = workload_.next(twins_.front().machine());
  auto commands = workload_.description();
  std::replace_if(
      commands.begin(), commands.end(), [](char c) { return c != '\n' && (c < ' ' || c > '~'); },
      '?');
  const CheckContext context(
      fmt::format("KVORUM_TWIN_SEED={}, entry {}:\n{}", seed_, next.entry.index.value(), commands));
  if (next.entry.type == EntryType::kCommands) {
    next.entry.payload = twins_[random_.below(twins_.size())].evaluate(next.entry);
  }
  compare(next);
  const auto& donor = twins_[random_.below(twins_.size() - 1)];
  for (auto& twin : twins_) {
    twin.age(donor);
  }
}

void Run::finish() {
  const CheckContext context(fmt::format("KVORUM_TWIN_SEED={}, at the last reload", seed_));
  for (auto& twin : twins_) {
    twin.checkpoint();
    twin.restart();
  }
  const auto& machine = twins_.front().machine();
  Step last;
  last.entry = {Term(1), machine.applied().next(), EntryType::kEmpty, machine.log_time()};
  Command dump;
  dump.op = Op::kDump;
  encode(dump, last.reads.emplace_back());
  compare(last);
}

void Run::compare(const Step& step) {
  std::vector<Bytes> expected;
  for (auto& twin : twins_) {
    auto results = twin.run(step);
    results.push_back(twin.digest());
    if (&twin == &twins_.front()) {
      expected = std::move(results);
      continue;
    }
    CHECK_EQ(results.size(), expected.size());
    for (std::size_t i = 0; i < results.size(); ++i) {
      CHECK(results[i] == expected[i], "result {} of twin '{}' is {:?}, not {:?}", i + 1,
            to_string(twin.history()), excerpt(results[i], expected[i]),
            excerpt(expected[i], results[i]));
    }
  }
}

}  // namespace kvorum::twin
