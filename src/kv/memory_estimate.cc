// What a command needs, as far as the sizes of its keys show it. Commands reserve the rest while
// they run (kv/memory_limit.h).
#include <algorithm>

#include "base/ascii.h"
#include "base/work_containers.h"
#include "kv/commands/execute.h"
#include "kv/memory_limit.h"
#include "kv/number.h"
#include "model/keys.h"

namespace kvorum::kv {
namespace {

constexpr std::size_t kLookupBytes = 1024;  // the chunk around an element
constexpr std::size_t kAllElements = SIZE_MAX;
constexpr std::size_t kMaxCounted = std::size_t{1} << 32;  // keeps products from overflowing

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

    std::size_t string_bytes() const { return is_string ? bytes : 0; }
  };

  Size size_of(ByteView key) const {
    work::charge(work::kLookupNs);
    const auto* const row = table_.find(key);
    if (row == nullptr) {
      return {};
    }
    const auto* const large = table_.large(*row);
    return {table_.value_bytes(*row), large != nullptr ? large->size() : 0,
            row->type() == Type::kString};
  }

  // A value that is not kept in chunks is always fetched whole.
  Size read(ByteView key, std::size_t lookups = kAllElements) {
    const auto size = size_of(key);
    auto bytes = size.bytes;
    if (lookups < size.elements) {
      bytes = std::min(bytes, lookups * (kLookupBytes + size.bytes / size.elements));
    }
    if (exact_) {
      auto& counted = read_[key];
      bytes = std::min(bytes, size.bytes - counted);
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

  // A string cannot exceed this part of the limit; trying that has an error of its own.
  void grow_string(ByteView key, std::size_t bytes) {
    bytes = std::min(bytes, limit_ / kMinCommandValues);
    store(key, bytes - std::min(bytes, read(key, 0).bytes));
  }

  void use(std::size_t working) { need_.working = std::max(need_.working, working); }
  void reply_all(Size size) { need_.output += size.bytes + size.elements * kReplyElementBytes; }
  void reply_string(ByteView key) { need_.output += read(key, 0).string_bytes(); }

  void add(const Command& command) {
    if (!needs_values(command)) {
      return;
    }
    const auto key = command.args[0];
    switch (command.op) {
      case Op::kCall:
      case Op::kAsk:
        return add_call(command);
      case Op::kMGet:
        for (const auto one : command.args) {
          reply_string(one);
        }
        return;
      case Op::kGet:
        return command.number != 0 ? reply_all(read(key)) : reply_string(key);
      case Op::kSearch:
        return reply_all(read(key));
      case Op::kSet:
      case Op::kGetDel:
      case Op::kGetEx:
        return reply_string(key);
      case Op::kGetRange: {
        const auto size = static_cast<std::int64_t>(read(key, 0).string_bytes());
        const auto at = [size](std::int64_t i) {
          return std::clamp<std::int64_t>(i < 0 ? i + size : i, 0, size);
        };
        need_.output += static_cast<std::size_t>(
            std::max<std::int64_t>(at(command.number2) - at(command.number), 0));
        return;
      }
      case Op::kSetRange:
        return grow_string(key, static_cast<std::size_t>(command.number));
      default:
        read(key, 0);
    }
  }

  void add_call(const Command& command) {
    const auto& args = command.args;
    switch (static_cast<Call>(command.number)) {
      case Call::hgetall:
      case Call::hkeys:
      case Call::hvals:
      case Call::smembers:
        return reply_all(read(args[0]));
      case Call::dump:
        use(size_of(args[0]).bytes);
        return reply_all(read(args[0]));
      case Call::copy:
        return store(args[1], read(args[0]).bytes);
      case Call::sort:
      case Call::sort_ro:
        return use(read(args[0]).elements * kWorkElementBytes);
      case Call::hget:
      case Call::hmget:
      case Call::hgetex:
      case Call::hgetdel:
      case Call::smismember:
      case Call::zmscore:
      case Call::geopos:
      case Call::geohash:
        return void(read(args[0], args.size() - 1));
      case Call::spop:
      case Call::srandmember:
      case Call::hrandfield:
      case Call::zrandmember:
        return void(read(args[0], args.size() > 1 ? magnitude_of(args[1]) : 1));
      case Call::setbit:
        return grow_string(args[0], magnitude_of(args[1]) / 8);
      case Call::bitfield:
        return grow_string(args[0], bitfield_end(command));
      case Call::bitop:
        return grow_string(args[1], read_sources(command, kAllElements).bytes);
      default:
        return add_combination(command);
    }
  }

  void add_combination(const Command& command) {
    auto lookups = kAllElements;
    switch (static_cast<Call>(command.number)) {
      case Call::sunion:
      case Call::sunionstore:
      case Call::zunion:
      case Call::zunionstore: {
        const auto largest = read_sources(command, kAllElements);
        use(largest.elements * kWorkElementBytes);
        return is_write(command.op) ? store(command.args[0], largest.bytes) : reply_all(largest);
      }
      case Call::sinter:
      case Call::sinterstore:
      case Call::sintercard:
      case Call::zinter:
      case Call::zinterstore:
      case Call::zintercard:
        each_source(command,
                    [&](ByteView key) { lookups = std::min(lookups, size_of(key).elements); });
        break;
      case Call::sdiff:
      case Call::sdiffstore:
      case Call::zdiff:
      case Call::zdiffstore:
        each_source(command, [&](ByteView key) {
          lookups = lookups == kAllElements ? size_of(key).elements : lookups;
        });
        break;
      default:
        if (in_transaction_ || command.args.size() > kMinCommandValues) {
          each_key(command, [this](ByteView key) { read(key, 0); });
        }
        return;
    }
    read_sources(command, lookups);
    use(lookups == kAllElements ? 0 : lookups * kWorkElementBytes);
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

  static std::size_t bitfield_end(const Command& command) {
    std::size_t bits = 0;
    const auto& args = command.args;
    for (std::size_t i = 1; i + 2 < args.size(); ++i) {
      if ((same_word(args[i], "SET") || same_word(args[i], "INCRBY")) && !args[i + 1].empty()) {
        const auto width = std::min<std::size_t>(magnitude_of(args[i + 1].substr(1)), 64);
        const auto offset = args[i + 2];
        bits = std::max(bits, offset.starts_with('#') ? width * magnitude_of(offset.substr(1))
                                                      : magnitude_of(offset));
      }
    }
    return bits / 8;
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
  const auto rough = Estimator(table, limit, false).of(command);
  const bool fits = std::max(rough.input, rough.working + rough.output) <= limit;
  return fits ? rough : Estimator(table, limit, true).of(command);
}

}  // namespace kvorum::kv
