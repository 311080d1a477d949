#include "model/status/decode.h"

#include <charconv>

#include "base/parse.h"
#include "base/words.h"

namespace kvorum::status {
namespace {

constexpr std::size_t kMaxDecimalBytes = 40;

template <class T>
std::optional<T> decode_value(ByteView text) {
  return parse_number<T>(text);
}

template <>
std::optional<bool> decode_value<bool>(ByteView text) {
  return text == "1";
}

template <>
std::optional<std::string> decode_value<std::string>(ByteView text) {
  return std::string(text);
}

template <>
std::optional<Decimal> decode_value<Decimal>(ByteView text) {
  if (text.size() > kMaxDecimalBytes || text.find_first_not_of("0123456789.") != ByteView::npos) {
    return std::nullopt;
  }
  Decimal number;
  const auto* const end = text.data() + text.size();
  const auto [at, failed] = std::from_chars(text.data(), end, number.value);
  take_until(text, '.');
  number.digits = static_cast<int>(text.size());
  return failed == std::errc() && at == end ? std::optional(number) : std::nullopt;
}

// Stores one field of the text in the member that has its name.
struct FieldAssigner {
  ByteView name;
  ByteView text;

  template <class T>
  void operator()(ByteView key, T& member) const {
    if (key == name) {
      member = decode_value<T>(text).value_or(member);
    }
  }
  template <class T>
  void operator()(ByteView key, std::optional<T>& member) const {
    if (key == name) {
      member = decode_value<T>(text);
    }
  }
  void operator()(ByteView key, bool& member, ByteView word) const {
    if (key == name) {
      member = text == word;
    }
  }
};

ByteView without_return(ByteView line) { return line.substr(0, line.find('\r')); }

template <class T>
T decode_fields(ByteView text, char assign, char separator) {
  T object;
  while (!text.empty()) {
    auto value = without_return(take_until(text, separator));
    const auto name = take_until(value, assign);
    T::each_field(object, FieldAssigner{name, value});
  }
  return object;
}

template <class T>
T decode_status_line(ByteView line) {
  return decode_fields<T>(line, ':', ' ');
}

}  // namespace

NodeStatus decode_status(ByteView text) {
  NodeStatus status;
  status.node = decode_status_line<Node>(take_until(text, '\n'));
  while (!text.empty()) {
    const auto line = take_until(text, '\n');
    auto rest = line;
    const auto kind = take_until(rest, ':');
    if (kind == "partition") {
      status.partitions.push_back(decode_status_line<Partition>(line));
    } else if (kind == "leaderless") {
      status.leaderless = decode_status_line<Leaderless>(rest);
    } else if (kind == "peer") {
      status.peers.push_back(decode_status_line<Peer>(line));
    } else if (kind == "member") {
      status.members.push_back(decode_status_line<Member>(line));
    } else if (kind == "rebalancing") {
      status.rebalancing.push_back(decode_status_line<Rebalancing>(line));
    } else if (kind == "note") {
      take_until(rest, ' ');
      status.notes.emplace_back(rest);
    }
  }
  return status;
}

Readiness decode_readiness(ByteView text) { return decode_status_line<Readiness>(text); }

RemoteInfo decode_info(ByteView text) { return decode_fields<RemoteInfo>(text, ':', '\n'); }

NodeSummary decode_summary(ByteView text) {
  auto summary = decode_fields<NodeSummary>(take_until(text, '\n'), '=', ',');
  while (!text.empty()) {
    auto line = take_until(text, '\n');
    const auto name = take_until(line, ':');
    if (name.starts_with(kLinkRecord)) {
      summary.links.push_back(decode_fields<Link>(line, '=', ','));
    } else if (name.starts_with(kFaultRecord)) {
      summary.faults.push_back(decode_fields<Fault>(line, '=', ','));
    }
  }
  return summary;
}

}  // namespace kvorum::status
