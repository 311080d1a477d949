// How much of a large collection a command goes through, from its arguments alone.
#include <algorithm>

#include "base/ascii.h"
#include "base/parse.h"
#include "kv/commands/execute.h"
#include "kv/number.h"
#include "model/calls.h"

namespace kvorum::kv {
namespace {

constexpr std::size_t kFewBytes = 4096;  // what finding an element costs, or tells

// Bytes of so many elements; negative: of as many.
std::size_t bytes_of(const Large& large, std::int64_t count) {
  const auto wanted =
      count < 0 ? 0 - static_cast<std::uint64_t>(count) : static_cast<std::uint64_t>(count);
  const auto size = std::max<std::size_t>(large.size(), 1);
  const auto mean = large.value_bytes() / size + 1;
  return kFewBytes + static_cast<std::size_t>(std::min<std::uint64_t>(wanted, size)) * mean;
}

// Between two places that may count from the end.
std::size_t bytes_between(const Large& large, std::int64_t first, std::int64_t last) {
  const auto size = static_cast<std::int64_t>(large.size());
  const auto place = [size](std::int64_t at) {
    return std::clamp<std::int64_t>(at < 0 ? std::max(at, -size) + size : at, 0, size);
  };
  return bytes_of(large, std::max<std::int64_t>(place(last) - place(first) + 1, 0));
}

// The value of a stream command's COUNT option, without parsing the others.
std::int64_t count_option(const Command& command, std::int64_t otherwise) {
  std::int64_t count = 0;
  for (std::size_t i = 0; i + 1 < command.args.size(); ++i) {
    if (same_word(command.args[i], "COUNT")) {
      count = std::max(count, parse_integer(command.args[i + 1]).value_or(0));
    }
  }
  return count > 0 ? count : otherwise;
}

std::size_t reached_by_others(const Command& command, const Large& large) {
  switch (static_cast<Call>(command.number)) {
    case Call::xrange:
    case Call::xrevrange:
    case Call::xread:
    case Call::xreadgroup:
      return bytes_of(large, count_option(command, INT64_MAX));
    case Call::xautoclaim:
    case Call::xinfo:
      return bytes_of(large, count_option(command, 100));
    case Call::xadd:
    case Call::xack:
      return 0;
    default:
      return bytes_of(large, static_cast<std::int64_t>(command.args.size()));
  }
}

}  // namespace

std::size_t reached_bytes(const Command& command, const Large& large, Reach reach) {
  const auto number = [&command](std::size_t at) {
    return at < command.args.size() ? parse_integer(command.args[at]).value_or(1) : 1;
  };
  switch (static_cast<Call>(command.number)) {
    case Call::hgetall:
    case Call::hkeys:
    case Call::hvals:
    case Call::smembers:
    case Call::sunion:
    case Call::sunionstore:
    case Call::sdiff:
    case Call::sdiffstore:
    case Call::lrem:
    case Call::linsert:
    case Call::lpos:
    case Call::zunion:
    case Call::zunionstore:
    case Call::zinter:
    case Call::zinterstore:
    case Call::zintercard:
    case Call::zdiff:
    case Call::zdiffstore:
    case Call::sort:
    case Call::sort_ro:
    case Call::dump:
    case Call::geosearch:
    case Call::geosearchstore:
    case Call::georadius:
    case Call::georadius_ro:
    case Call::georadiusbymember:
    case Call::georadiusbymember_ro:
      return large.value_bytes();
    case Call::zrangebyscore:
    case Call::zrevrangebyscore:
    case Call::zrangebylex:
    case Call::zrevrangebylex:
      return reach == Reach::kAnswer ? large.value_bytes() : kFewBytes;
    case Call::zrange:
    case Call::zrevrange:
      if (!parse_integer(command.args[1]) || !parse_integer(command.args[2]) ||
          command.args.size() > 4) {  // maybe of scores
        return reach == Reach::kAnswer ? large.value_bytes() : kFewBytes;
      }
      return bytes_between(large, number(1), number(2));
    case Call::lrange:
      return bytes_between(large, number(1), number(2));
    case Call::lpop:
    case Call::rpop:
    case Call::spop:
    case Call::zpopmin:
    case Call::zpopmax:
    case Call::hrandfield:
    case Call::srandmember:
    case Call::zrandmember:
      return bytes_of(large, number(1));
    case Call::lmpop:
    case Call::zmpop:
    case Call::blmpop:
    case Call::bzmpop:
      return bytes_of(large, number(command.args.size() - 1));
    case Call::hscan:
    case Call::sscan:
    case Call::zscan:
      return bytes_of(large, kScanRows);
    default:
      return reached_by_others(command, large);
  }
}

}  // namespace kvorum::kv
