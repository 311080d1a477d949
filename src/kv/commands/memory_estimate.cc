// What a command needs, as far as the sizes of its keys show it. Commands reserve the rest while
// they run (kv/commands/memory_limit.h).
#include <algorithm>
#include <span>
#include <vector>

#include "base/ascii.h"
#include "base/work_containers.h"
#include "kv/base/number.h"
#include "kv/commands/execute.h"
#include "kv/commands/memory_limit.h"
#include "kv/storage/string_value.h"
#include "model/keys.h"

namespace kvorum::kv {
namespace {

constexpr std::size_t kLookupBytes = 1024;  // the chunk around an element
constexpr std::size_t kAllElements = SIZE_MAX;
constexpr std::size_t kMaxCounted = std::size_t{1} << 32;  // keeps products from overflowing
constexpr std::size_t kMaxOffset = SIZE_MAX / 2;           // and sums

std::size_t magnitude_of(ByteView number) {
  constexpr auto kMax = static_cast<std::int64_t>(kMaxCounted);
  return static_cast<std::size_t>(
      std::abs(std::clamp(parse_integer(number).value_or(0), -kMax, kMax)));
}

class Estimator {
 public:
  // `exact`: a key that is named repeatedly is read, or stored, only once. That takes longer.
  Estimator(const Table& table, std::size_t limit, bool exact)
      : table_(table), limit_(limit), exact_(exact) {}

  MemoryNeed of(const Command& command) {
    if (!is_transaction(command.op)) {
      add(command);
      return need_;
    }
    in_transaction_ = true;
    each_command(command, [this](const Command& inner) {
      work::charge(work::kElementNs);
      if (well_formed(inner)) {
        add(inner);
      }
      return true;
    });
    return need_;
  }

 private:
  struct Size {
    std::size_t bytes = 0;
    std::size_t elements = 0;  // 0 unless it is kept in chunks
    bool is_string = true;
    std::size_t stored = 0;  // differs from `bytes` only for a sparse string
    bool is_sparse = false;

    std::size_t string_bytes() const { return is_string ? bytes : 0; }
  };

  Size size_of(ByteView key) const {
    work::charge(work::kLookupNs);
    const auto* const row = table_.find(key);
    if (row == nullptr) {
      return {};
    }
    const auto* const large = table_.large(*row);
    const auto bytes = table_.value_bytes(*row);
    const auto sparse = SparseString::of(table_, row);
    return {bytes, large != nullptr ? large->size() : 0, row->type() == Type::kString,
            sparse ? sparse->stored_bytes() : bytes, sparse.has_value()};
  }

  // A value that is not kept in chunks is always fetched whole.
  Size read(ByteView key, std::size_t lookups = kAllElements) {
    const auto size = size_of(key);
    auto bytes = size.stored;
    if (lookups < size.elements) {
      bytes = std::min(bytes, lookups * (kLookupBytes + size.stored / size.elements));
    }
    if (exact_) {
      auto& counted = read_[key];
      bytes = std::min(bytes, size.stored - counted);
      counted += bytes;
    }
    need_.input += bytes;
    return size;
  }

  void store(ByteView key, std::size_t bytes) {
    if (exact_) {
      auto& counted = stored_[key];
      bytes -= std::min(bytes, counted);
      counted += bytes;
    }
    need_.output += bytes;
  }

  // Only a sparse string can exceed this part of the limit; trying that has an error of its own.
  void grow_string(ByteView key, const Size& size, std::size_t bytes) {
    bytes = std::min(bytes, limit_ / kMinCommandValues);
    store(key, bytes - std::min(bytes, size.stored));
  }

  // The command writes these ranges of bytes.
  void write_string(const Command& command, std::span<const Span> ranges) {
    const auto key = command.args[0];
    const auto size = read(key, 0);
    Span last;
    for (const auto& range : ranges) {
      last = range.first >= last.first ? range : last;
    }
    if (!size.is_sparse && !makes_sparse(table_, command, size.bytes, last)) {
      return grow_string(key, size, last.first);
    }
    // The pages between the ends of a range are no larger than the arguments.
    const StringValue value(table_, size.is_string ? table_.find(key) : nullptr);
    const auto page_bytes = table_.page_bytes();
    work::Set<std::size_t> new_pages;
    for (const auto& range : ranges) {
      for (const auto offset : {range.first, std::max(range.first + 1, range.end) - 1}) {
        const auto start = offset - offset % page_bytes;
        if (value.next_stored(start) != start) {
          new_pages.insert(start);
        }
      }
    }
    store(key, new_pages.size() * page_bytes);
  }

  void write_string(const Command& command, std::size_t offset, std::size_t bytes) {
    offset = std::min(offset, kMaxOffset);
    const Span range{offset, offset + bytes};
    write_string(command, {&range, 1});
  }

  void combine_strings(const Command& command) {
    std::size_t longest = 0;
    std::size_t stored = 0;
    bool is_sparse = false;
    each_source(command, [&](ByteView key) {
      const auto size = read(key);
      longest = std::max(longest, size.bytes);
      stored += size.stored;
      is_sparse = is_sparse || size.is_sparse;
    });
    const auto key = command.args[1];
    const auto replaced = read(key, 0);
    if (!is_sparse) {
      return grow_string(key, replaced, longest);
    }
    const auto bytes = same_word(command.args[0], "NOT") ? longest : std::min(longest, stored);
    store(key, bytes - std::min(bytes, replaced.stored));
  }

  void use(std::size_t working) { need_.working = std::max(need_.working, working); }
  void reply_all(Size size) { need_.output += size.bytes + size.elements * kReplyElementBytes; }
  void reply_string(ByteView key) { need_.output += read(key, 0).string_bytes(); }

  void add(const Command& command) {
    using cmd::Memory;
    const auto& args = command.args;
    switch (cmd::spec_of(command).behavior.memory) {
      case Memory::kNone:
        return;
      case Memory::kSmall:
      case Memory::kMeasured:
        if (in_transaction_ || args.size() > kMinCommandValues) {
          each_key(command, [this](ByteView key) { read(key, 0); });
        }
        return;
      case Memory::kNamed:
      case Memory::kNamedMeasured:
        return void(read(args[0], args.size() - 1));
      case Memory::kRandom:
        return void(read(args[0], args.size() > 1 ? magnitude_of(args[1]) : 1));
      case Memory::kWholeReply:
        return reply_all(read(args[0]));
      case Memory::kDump:
        use(size_of(args[0]).bytes);
        return reply_all(read(args[0]));
      case Memory::kCopy:
        return store(args[1], read(args[0]).stored);
      case Memory::kSort:
        return use(read(args[0]).elements * kWorkElementBytes);
      case Memory::kUnion:
        return add_union(command);
      case Memory::kIntersection:
        return add_lookups(command, smallest_source(command));
      case Memory::kDifference:
        return add_lookups(command, first_source(command));
      case Memory::kValue:
        return void(read(args[0], 0));
      case Memory::kString:
        return reply_string(args[0]);
      case Memory::kOldString:
        return needs_values(command) ? reply_string(args[0]) : void();
      case Memory::kStringOrAny:
        return command.number != 0 ? reply_all(read(args[0])) : reply_string(args[0]);
      case Memory::kStrings:
        for (const auto key : args) {
          reply_string(key);
        }
        return;
      case Memory::kSubstring:
        return reply_substring(command);
      case Memory::kSetRange:
        return write_string(command, static_cast<std::size_t>(command.number), args[1].size());
      case Memory::kSetBit:
        return write_string(command, magnitude_of(args[1]) / 8, 1);
      case Memory::kBitField:
        return write_string(command, bitfield_writes(command));
      case Memory::kBitOp:
        return combine_strings(command);
    }
  }

  void reply_substring(const Command& command) {
    const auto size = static_cast<std::int64_t>(read(command.args[0], 0).string_bytes());
    const auto at = [size](std::int64_t i) {
      return std::clamp<std::int64_t>(i < 0 ? i + size : i, 0, size);
    };
    need_.output += static_cast<std::size_t>(
        std::max<std::int64_t>(at(command.number2) - at(command.number), 0));
  }

  void add_union(const Command& command) {
    const auto largest = read_sources(command, kAllElements);
    use(largest.elements * kWorkElementBytes);
    is_write(command.op) ? store(command.args[0], largest.bytes) : reply_all(largest);
  }

  // The command looks up this many elements in each source.
  void add_lookups(const Command& command, std::size_t lookups) {
    read_sources(command, lookups);
    use(lookups == kAllElements ? 0 : lookups * kWorkElementBytes);
  }

  // These two return a number of elements, or kAllElements if there is no source.
  std::size_t smallest_source(const Command& command) const {
    auto elements = kAllElements;
    each_source(command,
                [&](ByteView key) { elements = std::min(elements, size_of(key).elements); });
    return elements;
  }
  std::size_t first_source(const Command& command) const {
    auto elements = kAllElements;
    each_source(command, [&](ByteView key) {
      elements = elements == kAllElements ? size_of(key).elements : elements;
    });
    return elements;
  }

  // A write's first key is its destination.
  template <class Visit>
  static void each_source(const Command& command, Visit visit) {
    bool skips = is_write(command.op);
    each_key(command, [&](ByteView key) {
      if (!std::exchange(skips, false)) {
        visit(key);
      }
    });
  }

  // Returns the largest.
  Size read_sources(const Command& command, std::size_t lookups) {
    Size largest;
    each_source(command, [&](ByteView key) {
      const auto size = read(key, lookups);
      largest = size.bytes > largest.bytes ? size : largest;
    });
    return largest;
  }

  static std::vector<Span> bitfield_writes(const Command& command) {
    std::vector<Span> ranges;
    const auto& args = command.args;
    for (std::size_t i = 1; i + 2 < args.size(); ++i) {
      if ((same_word(args[i], "SET") || same_word(args[i], "INCRBY")) && !args[i + 1].empty()) {
        const auto width = std::min<std::size_t>(magnitude_of(args[i + 1].substr(1)), 64);
        const auto offset = args[i + 2];
        const auto bit =
            offset.starts_with('#') ? width * magnitude_of(offset.substr(1)) : magnitude_of(offset);
        ranges.push_back({bit / 8, (bit + width + 7) / 8});
      }
    }
    return ranges;
  }

  const Table& table_;
  std::size_t limit_;
  bool exact_;
  bool in_transaction_ = false;
  MemoryNeed need_;
  work::Map<ByteView, std::size_t> read_;
  work::Map<ByteView, std::size_t> stored_;
};

}  // namespace

MemoryNeed estimate_memory(const Command& command, const Table& table, std::size_t limit) {
  if (is_script(command)) {
    return {};  // each of its calls is checked
  }
  if (cmd::is_call(command.op) && command.args.size() <= kMinCommandValues &&
      cmd::spec_of(command).behavior.memory == cmd::Memory::kSmall) {
    return {};
  }
  const auto rough = Estimator(table, limit, false).of(command);
  const bool fits = std::max(rough.input, rough.working + rough.output) <= limit;
  return fits ? rough : Estimator(table, limit, true).of(command);
}

}  // namespace kvorum::kv
