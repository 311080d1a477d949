#include "model/commands/table.h"

#include <algorithm>
#include <bit>
#include <iterator>

#include "base/ascii.h"
#include "model/commands/target.h"

namespace kvorum::cmd {
namespace {

// Not constexpr: a row that reaches this call does not compile, and the error shows the reason.
void invalid_row(const char* /*reason*/) {}

constexpr CommandSpec with_target(CommandSpec spec) {
  if (spec.target == Target::kUnstated) {
    if (spec.op == Op::kNoop || spec.keys[0].kind == KeySpec::Kind::kNone) {
      invalid_row("the row needs a .target, which says what the command acts on");
    }
    spec.target = Target::kSelected;
  }
  return spec;
}

constexpr CommandSpec checked_row(CommandSpec spec) {
  using Kind = Behavior::Kind;
  spec = with_target(spec);
  if (spec.op == Op::kNoop) {
    return spec;  // a subcommand that its command's row describes
  }
  if (spec.behavior.kind != (is_write(spec.op) ? Kind::kWrite : Kind::kRead)) {
    invalid_row("a write needs .behavior = writing(...), and a read .behavior = reading(...)");
  }
  if (is_call(spec.op) == (spec.behavior.reach == Reach::kByOpcode)) {
    invalid_row("Reach::kByOpcode is for opcodes, and the other values are for calls");
  }
  return spec;
}

constexpr CommandSpec call_row(std::uint16_t number, CommandSpec spec) {
  if (number == 0 || (number >= 256 && number < 512) || number >= kCallNumbers) {
    invalid_row("call numbers are 1 to 255, and 512 to kCallNumbers - 1");
  }
  spec.op = spec.has(kWrite) ? Op::kCall : Op::kAsk;
  spec.script_id = number;
  spec.preset_number = number;
  return checked_row(spec);
}

constexpr CommandSpec kTable[] = {
#define KVORUM_OP(command, opcode, ...) \
  checked_row({.name = command, .op = Op::opcode, __VA_ARGS__}),
#define KVORUM_CALL(command, number, ...) call_row(number, {.name = #command, __VA_ARGS__}),
#define KVORUM_NODE(command, id, ...) \
  with_target({.name = command, .handler = Handler::id, __VA_ARGS__}),
#include "model/commands/all.def"
};

constexpr CommandSpec kSubcommands[] = {
#define KVORUM_SUBCOMMAND(command, ...) checked_row({.name = command, __VA_ARGS__}),
#include "model/commands/all.def"
};

constexpr CommandSpec kEmptyRow;

// Maps each nonzero key_of(row) to the first such row. Subcommands take precedence.
template <std::size_t kSize = 256, class KeyOf>
constexpr std::array<const CommandSpec*, kSize> index_by(KeyOf key_of) {
  std::array<const CommandSpec*, kSize> index{};
  index.fill(&kEmptyRow);
  const auto add = [&](const CommandSpec& spec) {
    const auto key = static_cast<std::size_t>(key_of(spec));
    if (key != 0 && index[key]->name.empty()) {
      index[key] = &spec;
    }
  };
  std::for_each(std::begin(kSubcommands), std::end(kSubcommands), add);
  std::for_each(std::begin(kTable), std::end(kTable), add);
  return index;
}

constexpr std::size_t kSlots = std::bit_ceil(4 * std::size(kTable));
constexpr std::size_t kLongestName = [] {
  std::size_t longest = 0;
  for (const auto& spec : kTable) {
    longest = std::max(longest, spec.name.size());
  }
  return longest;
}();

// FNV-1a, without the bit in which upper and lower case differ.
constexpr std::size_t hash_of(ByteView name) {
  std::uint32_t hash = 2166136261u;
  for (const char c : name) {
    hash = (hash ^ (static_cast<unsigned char>(c) | 0x20u)) * 16777619u;
  }
  return (hash ^ (hash >> 15)) % kSlots;
}

// Open addressing. A free slot is null.
constexpr auto kByName = [] {
  std::array<const CommandSpec*, kSlots> index{};
  std::array<bool, kSlots> used{};  // with sanitizers, GCC cannot compare pointers at compile time
  for (const auto& spec : kTable) {
    auto slot = hash_of(spec.name);
    while (used[slot]) {
      slot = (slot + 1) % kSlots;
    }
    used[slot] = true;
    index[slot] = &spec;
  }
  return index;
}();

// By the hash of a command's name: none of its subcommands comes before this position.
constexpr auto kSubcommandsFrom = [] {
  std::array<std::uint16_t, kSlots> from{};
  from.fill(std::uint16_t{std::size(kSubcommands)});
  for (auto i = std::size(kSubcommands); i-- > 0;) {
    const auto name = kSubcommands[i].name;
    const ByteView command(name.begin(), std::find(name.begin(), name.end(), '|'));
    from[hash_of(command)] = static_cast<std::uint16_t>(i);
  }
  return from;
}();

}  // namespace

constexpr ByteIndex<const CommandSpec*> kByHandler =
    index_by([](const CommandSpec& spec) { return spec.handler; });
constexpr ByteIndex<const CommandSpec*> kByOp =
    index_by([](const CommandSpec& spec) { return is_call(spec.op) ? Op::kNoop : spec.op; });
constexpr std::array<const CommandSpec*, kCallNumbers> kByCall = index_by<kCallNumbers>(
    [](const CommandSpec& spec) { return is_call(spec.op) ? spec.preset_number : 0; });

static_assert(std::all_of(std::begin(kTable), std::end(kTable),
                          [](const CommandSpec& spec) {
                            return !is_call(spec.op) || kByCall[spec.script_id]->name == spec.name;
                          }),
              "two rows have the same call number");
static_assert(std::all_of(std::begin(kTable), std::end(kTable),
                          [](const CommandSpec& spec) {
                            const auto& first = *kByOp[static_cast<std::uint8_t>(spec.op)];
                            return spec.op == Op::kNoop || is_call(spec.op) ||
                                   (first.behavior == spec.behavior &&
                                    first.partitioning == spec.partitioning);
                          }),
              "rows that share an opcode must have the same behavior and partitioning");

constexpr ByteIndex<bool> kSingleKeyOps = [] {
  ByteIndex<bool> single{};
  for (std::size_t op = 0; op < single.size(); ++op) {
    const auto& keys = kByOp[op]->keys;
    single[op] = fixed_keys(keys).last == 1 && keys[1].kind == KeySpec::Kind::kNone;
  }
  return single;
}();

std::span<const CommandSpec> command_table() { return kTable; }

std::span<const CommandSpec> subcommands_of(const CommandSpec& command) {
  const auto belongs = [&](const CommandSpec& spec) {
    return spec.name.substr(0, spec.name.find('|')) == command.name;
  };
  const auto* first = std::find_if(kSubcommands + kSubcommandsFrom[hash_of(command.name)],
                                   std::end(kSubcommands), belongs);
  return {first, std::find_if_not(first, std::end(kSubcommands), belongs)};
}

const CommandSpec* find_command(ByteView name) {
  if (name.size() > kLongestName) {
    return nullptr;
  }
  for (auto slot = hash_of(name); kByName[slot] != nullptr; slot = (slot + 1) % kSlots) {
    if (std::ranges::equal(kByName[slot]->name, name, {}, {}, [](char c) { return lower(c); })) {
      return kByName[slot];
    }
  }
  return nullptr;
}

const CommandSpec* find_subcommand(const CommandSpec& command, ByteView name) {
  for (const auto& subcommand : subcommands_of(command)) {
    if (same_word(subcommand.name.substr(command.name.size() + 1), name)) {
      return &subcommand;
    }
  }
  return nullptr;
}

}  // namespace kvorum::cmd
