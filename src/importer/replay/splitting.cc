#include "importer/replay/splitting.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/ascii.h"
#include "base/parse.h"

namespace kvorum::app::importer {
namespace {

// A command that ends with a list of independent elements.
struct ElementList {
  std::size_t first = 2;   // the position of the first element, or of the options before it
  std::size_t width = 1;   // arguments per element
  bool has_count = false;  // FIELDS and the number of elements precede them
};

std::optional<ElementList> find_element_list(Arguments command) {
  static const std::map<std::string, ElementList> kLists = {{"del", {1}},
                                                            {"unlink", {1}},
                                                            {"mset", {1, 2}},
                                                            {"msetnx", {1, 2}},
                                                            {"lpush", {}},
                                                            {"lpushx", {}},
                                                            {"rpush", {}},
                                                            {"rpushx", {}},
                                                            {"sadd", {}},
                                                            {"srem", {}},
                                                            {"hdel", {}},
                                                            {"hset", {2, 2}},
                                                            {"hmset", {2, 2}},
                                                            {"zadd", {2, 2}},
                                                            {"zrem", {}},
                                                            {"geoadd", {2, 3}},
                                                            {"pfadd", {}},
                                                            {"xdel", {}},
                                                            {"xack", {3}},
                                                            {"hsetex", {2, 2, true}},
                                                            {"hpexpireat", {3, 1, true}},
                                                            {"hpersist", {2, 1, true}},
                                                            {"hgetdel", {2, 1, true}}};
  const auto found = kLists.find(lower(command[0]));
  if (found == kLists.end()) {
    return std::nullopt;
  }
  auto list = found->second;
  const bool has_flags = found->first == "zadd" || found->first == "geoadd";
  const auto is_option = [&](ByteView argument) {
    constexpr ByteView kFlags[] = {"NX", "XX", "GT", "LT", "CH"};
    return list.has_count ? !same_word(argument, "FIELDS")
                          : has_flags && std::ranges::any_of(kFlags, [argument](ByteView flag) {
                              return same_word(argument, flag);
                            });
  };
  while (list.first < command.size() && is_option(command[list.first])) {
    ++list.first;
  }
  list.first += list.has_count ? 2 : 0;
  if (list.first >= command.size() || (command.size() - list.first) % list.width != 0 ||
      (list.has_count && parse_number<std::size_t>(command[list.first - 1]) !=
                             (command.size() - list.first) / list.width)) {
    return std::nullopt;
  }
  return list;
}

std::size_t argument_bytes(Arguments arguments) {
  std::size_t bytes = 0;
  for (const auto argument : arguments) {
    bytes += argument.size();
  }
  return bytes;
}

void split_elements(Arguments command, const ElementList& list, const SplitLimits& limits,
                    const std::function<void(Arguments)>& emit) {
  for (auto rest = command.subspan(list.first); !rest.empty();) {
    auto size = list.width;
    for (auto bytes = argument_bytes(rest.first(size));
         size < rest.size() && size + list.width <= limits.arguments; size += list.width) {
      bytes += argument_bytes(rest.subspan(size, list.width));
      if (bytes > limits.bytes) {
        break;
      }
    }
    const auto head = command.first(list.first);
    const auto elements = rest.first(size);
    const auto count = std::to_string(size / list.width);
    std::vector<ByteView> part(head.begin(), head.end());
    if (list.has_count) {
      part.back() = count;
    } else if (same_word(part[0], "MSETNX")) {  // its condition held at the source
      part[0] = "MSET";
    }
    part.insert(part.end(), elements.begin(), elements.end());
    emit(part);
    rest = rest.subspan(size);
  }
}

// APPEND, or SETRANGE at that offset.
void split_string(Arguments command, std::optional<std::uint32_t> offset, std::size_t piece_bytes,
                  const std::function<void(Arguments)>& emit) {
  std::vector<ByteView> part(command.begin(), command.end());
  for (std::size_t done = 0; done < command.back().size(); done += piece_bytes) {
    const auto position = std::to_string(offset.value_or(0) + done);
    if (offset) {
      part[2] = position;
    }
    part.back() = command.back().substr(done, piece_bytes);
    emit(part);
  }
}

}  // namespace

void split_command(Arguments command, const SplitLimits& limits,
                   const std::function<void(Arguments)>& emit) {
  if (command.size() <= limits.arguments && argument_bytes(command) <= limits.bytes) {
    return emit(command);
  }
  if (const auto list = find_element_list(command)) {
    return split_elements(command, *list, limits, emit);
  }
  const auto offset = command.size() == 4 && same_word(command[0], "SETRANGE")
                          ? parse_number<std::uint32_t>(command[2])
                          : std::nullopt;
  const bool appends = command.size() == 3 && same_word(command[0], "APPEND");
  if ((offset || appends) && command.back().size() > limits.bytes) {
    return split_string(command, offset, std::max<std::size_t>(limits.bytes, 1), emit);
  }
  emit(command);
}

}  // namespace kvorum::app::importer
