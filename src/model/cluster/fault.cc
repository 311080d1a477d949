#include "model/cluster/fault.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/ascii.h"
#include "base/parse.h"
#include "base/units.h"

namespace kvorum {
namespace {

using Verb = FaultCommand::Verb;

constexpr std::size_t kLongestWord = 32;
constexpr DurationRules kFaultTimeRules{.resolution = std::chrono::microseconds(1),
                                        .max = std::chrono::hours(24)};
constexpr SizeRules kBandwidthBits{
    .min = 100'000, .max = 100'000'000'000, .round_down = true, .redis_units = true};

enum Takes : std::uint8_t {
  kNoNodes = 0,
  kMayNodes = 1 << 0,
  kNodes = 1 << 1,
  kTime = 1 << 2,
  kChance = 1 << 3,
  kOneway = 1 << 4,
  kSeed = 1 << 5,
  kFor = 1 << 6,
  kOneNode = 1 << 7,
};

struct Shape {
  ByteView word;
  Verb verb;
  FaultKind kind;
  std::uint8_t takes;
};

constexpr Shape kShapes[] = {
    {"cut", Verb::kRule, FaultKind::kCut, kNodes | kOneway | kFor},
    {"hold", Verb::kRule, FaultKind::kHold, kNodes | kOneway | kFor},
    {"delay", Verb::kRule, FaultKind::kDelay, kNodes | kTime | kOneway | kSeed | kFor},
    {"drop", Verb::kRule, FaultKind::kDrop, kNodes | kChance | kOneway | kSeed | kFor},
    {"bandwidth", Verb::kRule, FaultKind::kBandwidth, kNodes | kOneway | kFor},
    {"disk", Verb::kRule, FaultKind::kDisk, kOneNode | kTime | kFor},
    {"clock", Verb::kRule, FaultKind::kClock, kOneNode | kTime | kFor},
    {"rate", Verb::kRule, FaultKind::kRate, kOneNode},
    {"release", Verb::kRelease, FaultKind::kHold, kNodes | kOneway},
    {"heal", Verb::kHeal, FaultKind::kCut, kMayNodes},
    {"reset", Verb::kHeal, FaultKind::kCut, kNoNodes},
    {"status", Verb::kStatus, FaultKind::kCut, kNoNodes},
};

std::optional<std::uint32_t> parse_percent(ByteView word) {
  return word.ends_with('%') ? parse_number<std::uint32_t>(word.substr(0, word.size() - 1))
                             : std::nullopt;
}

// Takes the words from the left and keeps the first error.
class FaultParser {
 public:
  FaultParser(std::span<const ByteView> words, std::span<const NodeId> members)
      : words_(words), members_(members) {}

  Result<FaultCommand> parse() {
    const auto name = next("the subcommand");
    const auto* const shape = std::find_if(std::begin(kShapes), std::end(kShapes),
                                           [&](const Shape& one) { return one.word == name; });
    if (shape == std::end(kShapes)) {
      complain("unknown argument '{}'", name);
      return std::unexpected(*error_);
    }
    command_.verb = shape->verb;
    command_.kind = shape->kind;
    if ((shape->takes & kNodes) != 0 || ((shape->takes & kMayNodes) != 0 && !words_.empty())) {
      ends();
    }
    if ((shape->takes & kOneNode) != 0) {
      command_.a = command_.b = node();
      if (!command_.a) {
        complain("this subcommand needs one specific node");
      }
    }
    if ((shape->takes & kTime) != 0) {
      const bool behind =
          shape->kind == FaultKind::kClock && !words_.empty() && words_[0].starts_with('-');
      command_.delay = behind ? -time("a time", 1) : time("a delay");
    }
    if ((shape->takes & kChance) != 0) {
      command_.percent = chance();
    }
    if (shape->kind == FaultKind::kRate) {
      command_.percent = rate();
    }
    if (shape->kind == FaultKind::kBandwidth) {
      command_.kbit = bandwidth();
    }
    while (!words_.empty() && !error_) {
      option(shape->takes);
    }
    finish();
    return error_ ? Result<FaultCommand>(std::unexpected(*error_)) : command_;
  }

 private:
  template <class... Args>
  void complain(fmt::format_string<Args...> text, Args&&... args) {
    if (!error_) {
      error_ = Error{ErrorCode::kGeneric, fmt::format(text, std::forward<Args>(args)...)};
    }
  }

  std::string next(ByteView what) {
    if (words_.empty()) {
      complain("{} is missing", what);
      return {};
    }
    const auto word = lower(words_[0].substr(0, kLongestWord));
    if (words_[0].size() > kLongestWord) {
      complain("unknown argument '{}...'", word);
    }
    command_.text += command_.text.empty() ? "" : " ";
    command_.text += words_[0].substr(0, kLongestWord);
    words_ = words_.subspan(1);
    return word;
  }

  NodeId node() {
    const auto word = next("a node");
    if (word == "*" || error_) {
      return {};
    }
    const auto id = parse_number<std::uint32_t>(word);
    if (!id) {
      complain("'{}' is not a node id", word);
    } else if (std::find(members_.begin(), members_.end(), NodeId(*id)) == members_.end()) {
      complain("node {} is not in the cluster", *id);
    }
    return NodeId(id.value_or(0));
  }

  void ends() {
    command_.a = node();
    command_.b = node();
    if (!command_.a && !command_.b) {
      complain("at least one end of the link must be a specific node");
    } else if (command_.a == command_.b) {
      complain("a link needs two different nodes, but both are {}", command_.a.value());
    }
  }

  // Reads a duration that follows a sign of `skipped` characters, and normalizes it in the text.
  Duration time(ByteView what, std::size_t skipped = 0) {
    const auto word = next(what).substr(skipped);
    const auto duration = parse_duration(word, kFaultTimeRules);
    if (!duration) {
      complain("{}", duration.error().detail);
      return {};
    }
    command_.text.resize(command_.text.size() - word.size());
    command_.text += format_duration(*duration);
    return *duration;
  }

  std::uint32_t chance() {
    const auto word = next("a chance");
    const auto percent = parse_percent(word);
    if (!percent || *percent > 100) {
      complain("'{}' is not a probability such as 20%, up to 100%", word);
    }
    return percent.value_or(0);
  }

  std::uint32_t rate() {
    const auto word = next("a rate");
    const auto percent = parse_percent(word).value_or(0);
    if (percent == 0 || percent > 100) {
      complain("'{}' is not a rate from 1% to 100%", word);
    }
    return percent;
  }

  // The units are those of tc(8): powers of 1000 bits per second.
  std::uint32_t bandwidth() {
    const auto word = next("a bandwidth");
    const bool has_unit =
        word.ends_with("kbit") || word.ends_with("mbit") || word.ends_with("gbit");
    const auto amount = has_unit ? word.substr(0, word.size() - ByteView("bit").size()) : "";
    const auto bits = parse_size(amount, kBandwidthBits).value_or(0);
    if (bits == 0) {
      complain("'{}' is not a bandwidth such as 10mbit, from 100kbit to 100gbit", word);
    }
    return static_cast<std::uint32_t>(bits / 1000);
  }

  void option(std::uint8_t takes) {
    const auto word = next("an option");
    const bool delays = (takes & kTime) != 0 && (takes & kOneNode) == 0;
    if (word == "oneway" && (takes & kOneway) != 0) {
      once(word, command_.oneway);
      command_.oneway = true;
    } else if (word == "unordered" && delays) {
      once(word, command_.unordered);
      command_.unordered = true;
    } else if (word == "jitter" && delays) {
      once(word, command_.jitter != Duration());
      command_.jitter = time("a jitter");
    } else if (word == "seed" && (takes & kSeed) != 0) {
      once(word, command_.seed.has_value());
      seed();
    } else if (word == "for" && (takes & kFor) != 0) {
      lasts();
    } else {
      complain("unknown argument '{}'", word);
    }
  }

  void once(ByteView word, bool already) {
    if (already) {
      complain("'{}' is given twice", word);
    }
  }

  void seed() {
    const auto word = next("a seed");
    command_.seed = parse_number<std::uint64_t>(word);
    if (!command_.seed) {
      complain("'{}' is not a seed: use a number from 0 to 2^64 - 1", word);
    }
  }

  void lasts() {
    command_.lasts = time("the duration");
    if (command_.lasts == Duration()) {
      complain("the duration of a rule must be greater than 0");
    }
    if (!words_.empty()) {
      complain("'for' and its duration must come last");
    }
  }

  void finish() {
    if (command_.jitter > Duration() && command_.jitter > command_.delay) {
      complain("the jitter cannot exceed the delay");
    }
    if (command_.verb == Verb::kRule && command_.kind == FaultKind::kCut && command_.oneway) {
      command_.kind = FaultKind::kMute;
    }
  }

  std::span<const ByteView> words_;
  std::span<const NodeId> members_;
  FaultCommand command_;
  std::optional<Error> error_;
};

}  // namespace

std::string format_bandwidth(std::uint32_t kbit) {
  if (kbit % 1'000'000 == 0) {
    return fmt::format("{}gbit", kbit / 1'000'000);
  }
  return kbit % 1000 == 0 ? fmt::format("{}mbit", kbit / 1000) : fmt::format("{}kbit", kbit);
}

std::size_t count_fault_nodes(ByteView subcommand) {
  const auto name = lower(subcommand.substr(0, kLongestWord));
  const auto* const shape = std::ranges::find(kShapes, ByteView(name), &Shape::word);
  if (shape == std::end(kShapes) || shape->takes == kNoNodes) {
    return 0;
  }
  return (shape->takes & kOneNode) != 0 ? 1 : 2;
}

Result<FaultCommand> parse_fault(std::span<const ByteView> words, std::span<const NodeId> members,
                                 ByteView error_prefix) {
  return FaultParser(words, members).parse().transform_error([error_prefix](const Error& error) {
    return Error{error.code, std::string(error_prefix) + error.detail};
  });
}

}  // namespace kvorum
