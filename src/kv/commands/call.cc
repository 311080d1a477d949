#include "kv/commands/call.h"

#include <algorithm>
#include <array>
#include <limits>

#include "base/ascii.h"
#include "base/parse.h"
#include "base/short_bytes.h"
#include "kv/base/glob.h"
#include "kv/base/job_shape.h"
#include "kv/base/number.h"
#include "kv/commands/execute.h"
#include "kv/legacy/rules.h"

namespace kvorum::kv {
namespace {

constexpr std::int64_t kMostRepeats = 1'000'000;  // that one reply may have

using Function = void (*)(const CallStep&);

constexpr std::array<Function, cmd::kCallNumbers> make_functions() {
  std::array<Function, cmd::kCallNumbers> functions{};
#define KVORUM_CALL(name, number, ...) functions[number] = &calls::name;
#include "model/commands/all.def"
  return functions;
}
constexpr auto kFunctions = make_functions();

void run(const CallStep& step) {
  kFunctions[static_cast<std::size_t>(step.command.number) % cmd::kCallNumbers](step);
}

}  // namespace

void call(const Command& command, const WriteStep& step) {
  auto& table = step.table;
  const auto digest = table.digest();
  const auto bytes = table.logical_bytes();
  run({command, table, &table, step.max_value_bytes, step.version, step.now, step.reply,
       step.scripts, &step.first});
  if (const auto& spec = cmd::spec_of(command); takes_job(spec)) {
    auto& taken = table.taken();
    taken.has_popped = taken.has_popped || spec.queue_use == cmd::QueueUse::kPop;
    taken.has_removed = taken.has_removed || table.digest() != digest;
    taken.bytes += static_cast<std::uint32_t>(bytes - std::min(bytes, table.logical_bytes()));
  }
}

void ask(const Command& command, const ReadStep& step) {
  run({command, step.table, nullptr, 0, Version(), step.now, step.reply, step.scripts});
}

void refuse(const CallStep& step, ErrorCode code) { step.reply.error({code, {}}); }
void refuse(const CallStep& step, std::string text) {
  step.reply.error({ErrorCode::kGeneric, std::move(text)});
}

Bytes format_score(const CallStep& step, double score) { return score_format(step.command)(score); }

std::optional<std::int64_t> integer(const CallStep& step, std::size_t at) {
  const auto number = parse_integer(step.arg(at));
  if (!number) {
    refuse(step, ErrorCode::kNotInteger);
  }
  return number;
}

std::optional<std::int64_t> positive(const CallStep& step, std::size_t at) {
  const auto number = parse_integer(step.arg(at));
  if (!number || *number < 0) {
    refuse(step, "value is out of range, must be positive");
    return std::nullopt;
  }
  return number;
}

std::optional<std::size_t> count_keys(const CallStep& step, std::size_t at) {
  const auto number = parse_integer(step.arg(at));
  if (!number || *number <= 0) {
    refuse(step, "numkeys should be greater than 0");
    return std::nullopt;
  }
  return static_cast<std::size_t>(*number);
}

std::optional<std::size_t> mpop_count(const CallStep& step, std::size_t at) {
  if (at == step.count()) {
    return 1;
  }
  const bool named = at + 1 < step.count() && same_word(step.arg(at), "COUNT");
  const auto count = named ? parse_integer(step.arg(at + 1)) : std::nullopt;
  if (named && (!count || *count <= 0)) {
    refuse(step, "count should be greater than 0");
    return std::nullopt;
  }
  if (!named || at + 2 != step.count()) {
    refuse(step, ErrorCode::kSyntax);
    return std::nullopt;
  }
  return static_cast<std::size_t>(*count);
}

Names::Names(const CallStep& step, std::size_t first, std::size_t every)
    : step_(step), first_(first), every_(every) {
  if (step.count() <= first + kFewNames * every) {
    return;
  }
  const auto count = (step.count() - first + every - 1) / every;
  index_.reserve(initial_names(count));
  for (auto i = first; i < step.count(); i += every) {
    index_.try_emplace(step.arg(i), i);
  }
  all_differ_ = index_.size() == count;
}

std::size_t Names::find(ByteView name) const {
  if (!index_.empty()) {
    const auto found = index_.find(name);
    return found == index_.end() ? 0 : found->second;
  }
  for (auto i = first_; i < step_.count(); i += every_) {
    if (same_bytes(step_.arg(i), name)) {
      return i;
    }
  }
  return 0;
}

std::vector<std::optional<Element>> find_all(const CallStep& step, const Elements& elements) {
  std::vector<std::optional<Element>> found(step.count());
  if (elements.large() != nullptr || step.count() <= 1 + kFewNames) {
    for (std::size_t i = 1; i < step.count(); ++i) {
      found[i] = elements.find(step.arg(i));
    }
    return found;
  }
  const Names names(step, 1);
  for (const auto& element : elements) {
    if (const auto at = names.find(element.name)) {
      found[at] = element;
    }
  }
  for (std::size_t i = 1; i < step.count(); ++i) {
    found[i] = found[names.first_like(i)];
  }
  return found;
}

bool reserve_reply(const CallStep& step, const std::vector<Element>& elements, bool with_values) {
  std::size_t bytes = 0;
  for (const auto& element : elements) {
    work::charge(work::kCompareNs);
    bytes += element.name.size() + kReplyElementBytes;
    bytes += with_values ? element.value.size() + kReplyElementBytes : 0;
  }
  return reserve_memory(step.table, {.output = bytes});
}

bool reserve_pop(const CallStep& step, const Elements& elements, bool front, std::size_t count) {
  const auto taken = std::min(count, elements.size());
  const auto first = front ? 0 : elements.size() - taken;
  return reserve_range(step.table, elements, {first, first + taken}, RangeUse::kCollect);
}

Span span_of(std::int64_t start, std::int64_t stop, std::size_t size) {
  const auto count = static_cast<std::int64_t>(size);
  start = std::max<std::int64_t>(start < 0 ? start + count : start, 0);
  stop = std::min(stop < 0 ? stop + count : stop, count - 1);
  if (start > stop) {
    return {};
  }
  return {static_cast<std::size_t>(start), static_cast<std::size_t>(stop) + 1};
}

void draw_elements(const CallStep& step, Type type, ByteView word) {
  constexpr auto kMost = std::numeric_limits<std::int64_t>::max();
  std::int64_t count = 1;
  if (step.count() > 1) {
    const auto asked = integer(step, 1);
    if (!asked) {
      return;
    }
    if (*asked == std::numeric_limits<std::int64_t>::min()) {
      return refuse(
          step, fmt::format("value is out of range, value must between {} and {}", -kMost, kMost));
    }
    count = *asked;
    if (count < -kMostRepeats) {
      const auto* const prefix =
          legacy::omits_range_in_count_error(step.command) ? "" : "value is out of range: ";
      return refuse(
          step, fmt::format("{}no more than {} may be drawn with repeats", prefix, kMostRepeats));
    }
  }
  const bool whole = step.count() == 3;
  if (step.count() > 3 || (whole && (word.empty() || !same_word(step.arg(2), word)))) {
    return refuse(step, ErrorCode::kSyntax);
  }
  if (whole && (count < -kMost / 2 || count > kMost / 2)) {
    return refuse(step, "value is out of range");
  }
  const auto elements = elements_of(step, step.arg(0), type);
  if (!elements) {
    return;
  }
  const auto wanted = static_cast<std::size_t>(std::abs(count));
  const auto size = count < 0 && elements->size() > 0 ? wanted : std::min(wanted, elements->size());
  if (!reserve_memory(step.table, {.working = size * kWorkElementBytes})) {
    return;
  }
  const auto drawn = draw(*elements, count, step.chance());
  if (!reserve_reply(step, drawn, whole)) {
    return;
  }
  if (step.count() == 1) {
    return drawn.empty() ? step.reply.nil() : step.reply.bulk(drawn.front().name);
  }
  whole ? step.reply.pairs(drawn.size()) : step.reply.array(drawn.size());
  for (const auto& one : drawn) {
    work::charge_element(one.name.size() + one.value.size());
    if (whole) {
      step.reply.pair();
    }
    step.reply.bulk(one.name);
    if (whole && is_map(type)) {
      step.reply.bulk(one.value);
    } else if (whole) {
      step.reply.real(format_score(step, one.score));
    }
  }
}

namespace {

struct ScanOptions {
  std::size_t count = 10;
  std::optional<Glob> glob;
  bool only_names = false;
};

// Nothing: that was answered.
std::optional<ScanOptions> scan_options(const CallStep& step, Type type) {
  ScanOptions options;
  for (std::size_t i = 2; i < step.count(); i += 2) {
    const bool more = i + 1 < step.count();
    if (more && same_word(step.arg(i), "COUNT")) {
      const auto count = integer(step, i + 1);
      if (!count) {
        return std::nullopt;
      }
      if (*count < 1) {
        refuse(step, ErrorCode::kSyntax);
        return std::nullopt;
      }
      options.count = static_cast<std::size_t>(std::min(*count, kScanRows));
    } else if (more && same_word(step.arg(i), "MATCH")) {
      options.glob.emplace(step.arg(i + 1));
    } else if (!legacy::lacks_scan_novalues(step.command) && same_word(step.arg(i), "NOVALUES")) {
      if (!is_map(type)) {
        refuse(step, "NOVALUES option can only be used in HSCAN");
        return std::nullopt;
      }
      options.only_names = true;
      --i;
    } else if (!legacy::lacks_redis8_options(step.command) && same_word(step.arg(i), "NOSCORES")) {
      if (!has_scores(type)) {
        refuse(step, "NOSCORES option can only be used in ZSCAN");
        return std::nullopt;
      }
      options.only_names = true;
      --i;
    } else {
      refuse(step, ErrorCode::kSyntax);
      return std::nullopt;
    }
  }
  return options;
}

}  // namespace

void scan_elements(const CallStep& step, Type type) {
  const auto cursor = parse_number<std::uint64_t>(step.arg(1));
  if (!cursor) {
    return refuse(step, ErrorCode::kInvalidCursor);
  }
  const auto elements = elements_of(step, step.arg(0), type);
  if (!elements) {
    return;
  }
  const auto options = elements->size() > 0 ? scan_options(step, type) : ScanOptions();
  if (!options) {
    return;
  }
  std::vector<Element> found;
  found.reserve(initial_names(std::min(options->count, elements->size())));
  const auto look = [&](const Element& element) {
    if (!options->glob || options->glob->matches(element.name)) {
      found.push_back(element);
    }
  };
  std::uint64_t next = 0;
  if (elements->large() != nullptr) {
    next = elements->large()->scan(*cursor, options->count, look);
  } else {
    for (const auto& element : *elements) {
      look(element);
    }
  }
  if (!reserve_reply(step, found, true)) {
    return;
  }
  step.reply.array(2);
  step.reply.bulk(std::to_string(next));
  step.reply.array(is_plain_set(type) || options->only_names ? found.size() : 2 * found.size());
  for (const auto& element : found) {
    step.reply.bulk(element.name);
    if (is_map(type) && !options->only_names) {
      step.reply.bulk(element.value);
    } else if (has_scores(type) && !options->only_names) {
      step.reply.bulk(format_score(step, element.score));
    }
  }
}

}  // namespace kvorum::kv
