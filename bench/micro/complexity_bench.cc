// Runs every data command at two sizes, 100 times apart, and prints how its cost grows: the time,
// the time inside an Undo that is rolled back (as in a script), and the bytes that it makes dirty.
// Fails if a cost grows faster than Redis documents.
//
//   complexity_bench [COMMAND...]
#include <algorithm>
#include <chrono>
#include <set>
#include <sstream>

#include "complexity_cases.h"
#include "kv/commands/execute.h"
#include "kv/machine/state.h"
#include "kv/storage/undo.h"
#include "twin/catalog.h"

namespace kvorum::complexity {
namespace {

constexpr int kSmall = 1000;
constexpr int kFactor = 100;
constexpr std::size_t kStringBytesPerElement = 100;
// Allows for logarithms, cache misses and noise.
constexpr double kTolerance = 8;

using Arguments = std::vector<Bytes>;

Arguments split(std::string_view text, int number = 0) {
  Bytes expanded;
  for (const char c : text) {
    expanded += c == '#' ? std::to_string(number) : Bytes(1, c);
  }
  std::istringstream stream(expanded);
  return {std::istream_iterator<Bytes>(stream), {}};
}

// An error would look like a fast command, so it ends the run.
struct Sink final : ReplyWriter {
  void status(ByteView) override {}
  void integer(std::int64_t) override {}
  void bulk(ByteView bytes) override { last = bytes; }
  void nil() override {}
  void put_error(const Error& error) override { CHECK(false, "{}", to_string(error)); }
  void array(std::size_t) override {}
  void map(std::size_t) override {}

  Bytes last;
};

struct Cost {
  double plain_ns = 0;
  double undone_ns = 0;
  double dirty_bytes = 0;
};

class Database {
 public:
  explicit Database(int size) : long_value_(size * kStringBytesPerElement, 'x') {
    for (int i = 0; i < size; ++i) {
      for (const auto* line : {"set key# 1", "hset base:hash m# #", "sadd base:set m#",
                               "rpush base:list m#", "zadd base:zset # m#", "zadd base:lex 0 m#",
                               "geoadd base:geo #e-4 45 m#", "xadd base:stream #-1 f v"}) {
        run(split(line, i));
      }
    }
    run({"hset", "base:wide", "long", long_value_});
    run(split("xgroup CREATE base:stream g 0"));
    run(split("xreadgroup GROUP g c STREAMS base:stream >"));
    run(split("sadd few m1 other"));
    run(split("dump base:hash"));
    dumped_ = sink_.last;
  }

  // Medians, so the one-time conversion of a string to pages does not count.
  Cost measure(const Bytes& name, const Case& test) {
    reset(test);
    std::vector<Cost> costs(test.growth == kLinear ? 3 : 51);
    for (int i = 0; auto& cost : costs) {
      auto arguments = split(fmt::format("{} {}", name, test.arguments), ++i);
      std::replace(arguments.begin(), arguments.end(), Bytes("DUMPED"), dumped_);
      const auto command = parse(arguments);
      run(split(test.before, i));
      cost.undone_ns = time_ns([&] {
        kv::Undo undo(state_.table);
        execute(command);
        undo.roll_back();
      });
      checkpoint();
      cost.plain_ns = time_ns([&] { execute(command); });
      cost.dirty_bytes = static_cast<double>(state_.table.dirty_bytes());
      run(split(test.after, i));
    }
    const auto median = [&](double Cost::* field) {
      std::sort(costs.begin(), costs.end(),
                [&](const Cost& a, const Cost& b) { return a.*field < b.*field; });
      return costs[costs.size() / 2].*field;
    };
    return {median(&Cost::plain_ns), median(&Cost::undone_ns), median(&Cost::dirty_bytes)};
  }

 private:
  template <class Work>
  static double time_ns(const Work& work) {
    const auto start = std::chrono::steady_clock::now();
    work();
    return std::chrono::duration<double, std::nano>(std::chrono::steady_clock::now() - start)
        .count();
  }

  void reset(const Case& test) {
    run(split("del out"));
    for (const auto& key : split(test.arguments)) {
      run(key == "str" ? Arguments{"set", key, long_value_}
                       : Arguments{"copy", "base:" + key, key, "REPLACE"});
    }
    for (int i = 0; i < 100; ++i) {
      run(split("set key# 1", i));
    }
  }

  Command parse(const Arguments& arguments) const {
    auto command = twin::parse(arguments, state_.options.max_value_bytes, version_.packed);
    CHECK(command.has_value(), "invalid arguments for {}", arguments.front());
    mark_version6(*command);
    return *command;
  }

  void run(const Arguments& arguments) {
    if (!arguments.empty()) {
      execute(parse(arguments));
    }
  }

  void execute(const Command& command) {
    ++version_.packed;
    state_.execute(command, kv::KeyRef(command.args.empty() ? ByteView() : command.args[0]),
                   {version_, sink_});
  }

  void checkpoint() {
    auto& table = state_.table;
    kv::CheckpointEncoder(table, false).encode(INT64_MAX);
    while (table.free_some(state_.options.free_slice)) {
    }
  }

  kv::Machine::State state_{PartitionId(1), kv::Options()};
  Version version_;
  Sink sink_;
  Bytes long_value_;
  Bytes dumped_;
};

bool report(const Case& test, const Cost& small, const Cost& large) {
  constexpr double kChunkBytes = 1024;  // how full the last chunk is varies
  const auto plain = large.plain_ns / small.plain_ns;
  const auto undone = large.undone_ns / small.undone_ns;
  const auto dirty =
      std::max(large.dirty_bytes, kChunkBytes) / std::max(small.dirty_bytes, kChunkBytes);
  const bool linear = test.growth == kLinear;
  const bool passed = std::max({plain, undone, dirty}) <= kTolerance * (linear ? kFactor : 1);
  fmt::print("{:>6} {:9.2f} {:10.2f} {:6.1f} {:6.1f} {:6.1f}{}\n", linear ? "N" : "log N",
             small.plain_ns / 1000, large.plain_ns / 1000, plain, undone, dirty,
             passed ? "" : "  FAILED");
  return passed;
}

bool run_cases(const std::set<Bytes>& selected) {
  Database small(kSmall);
  Database large(kSmall * kFactor);
  fmt::print("{:50}{:>6} {:>9} {:>10} {:>6} {:>6} {:>6}\n", "command", "limit", "small us",
             "large us", "ratio", "undone", "dirty");
  bool passed = true;
  for (const auto& test : kCases) {
    for (const auto& name : split(test.names)) {
      if (selected.empty() || selected.contains(name)) {
        fmt::print("{:50.49}", fmt::format("{} {}", name, test.arguments));
        std::fflush(stdout);
        passed = report(test, small.measure(name, test), large.measure(name, test)) && passed;
      }
    }
  }
  return passed;
}

}  // namespace
}  // namespace kvorum::complexity

int main(int argc, char** argv) {
  return kvorum::complexity::run_cases({argv + 1, argv + argc}) ? 0 : 1;
}
