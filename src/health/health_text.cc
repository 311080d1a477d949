#include "health/health_text.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/percent.h"
#include "health/field_decoder.h"
#include "health/text.h"

namespace kvorum::status {
namespace {

constexpr ByteView kHealthTitle = "Health";
constexpr ByteView kProblemRecord = "problem";
constexpr ByteView kNodeHealthRecord = "health_node";
constexpr ByteView kKeyspaceHealthRecord = "health_keyspace";
constexpr ByteView kCatchUpRecord = "catch_up";
constexpr ByteView kEventRecord = "event";
constexpr ByteView kSlowRecord = "slow";
constexpr ByteView kVitalsRecord = "vitals";

struct EscapingCollector {
  Fields& fields;

  static auto encode(const auto& number) { return number; }
  static NodeId::rep encode(const NodeId& node) { return node.value(); }
  static std::string encode(const std::string& text) {
    std::string out;
    for (const char c : text) {
      const auto byte = static_cast<unsigned char>(c);
      if (byte < ' ' || ByteView("%,=+").find(c) != ByteView::npos) {
        out += fmt::format("%{:02X}", byte);
      } else {
        out += c;
      }
    }
    return out;
  }
  template <class T>
  static std::string encode(const std::vector<T>& list) {
    std::string out;
    for (const auto& item : list) {
      out += fmt::format("{}{}", out.empty() ? "" : "+", encode(item));
    }
    return out;
  }

  void operator()(ByteView name, const auto& value) const {
    fields.emplace_back(name, encode(value));
  }
  template <class T>
  void operator()(ByteView name, const std::optional<T>& value) const {
    if (value) {
      (*this)(name, *value);
    }
  }
};

struct UnescapingAssigner {
  ByteView name;
  ByteView text;

  template <class T>
  static void decode(ByteView from, T& number) {
    number = decode_value<T>(from).value_or(number);
  }
  static void decode(ByteView from, NodeId& node) {
    node = NodeId(parse_number<NodeId::rep>(from).value_or(0));
  }
  static void decode(ByteView from, std::string& string) {
    string = percent_decode(from).value_or(Bytes(from));
  }
  template <class T>
  static void decode(ByteView from, std::optional<T>& value) {
    decode(from, value.emplace());
  }
  template <class T>
  static void decode(ByteView from, std::vector<T>& list) {
    while (!from.empty()) {
      decode(take_until(from, '+'), list.emplace_back());
    }
  }

  void operator()(ByteView key, auto& member) const {
    if (key == name) {
      decode(text, member);
    }
  }
};

template <class T>
Fields escaped_fields(const T& object) {
  Fields fields;
  T::each_field(object, EscapingCollector{fields});
  return fields;
}

void append_records(ByteView kind, const auto& objects, std::vector<Record>& records) {
  for (std::size_t i = 0; i < objects.size(); ++i) {
    records.push_back({kind, std::to_string(i), escaped_fields(objects[i])});
  }
}

template <class T>
std::vector<T> unescaped_records(ByteView text, ByteView kind) {
  return decode_records<T, UnescapingAssigner>(text, kind);
}

// Empty if there is none.
ByteView section_text(ByteView info, ByteView title) {
  const auto heading = fmt::format("# {}\r", title);
  while (!info.empty()) {
    if (take_until(info, '\n') == heading) {
      return info.substr(0, info.find("\n#"));
    }
  }
  return {};
}

}  // namespace

Section to_section(const Health& health) {
  Section section{kHealthTitle, escaped_fields(health), {}};
  append_records(kProblemRecord, health.problems, section.records);
  append_records(kNodeHealthRecord, health.nodes, section.records);
  append_records(kKeyspaceHealthRecord, health.keyspaces, section.records);
  append_records(kCatchUpRecord, health.catch_ups, section.records);
  return section;
}

Section to_section(const RecentEvents& recent) {
  Section section{kEventsTitle, escaped_fields(recent), {}};
  append_records(kEventRecord, recent.events, section.records);
  append_records(kSlowRecord, recent.slow_requests, section.records);
  return section;
}

std::string encode_vitals(const NodeVitals& vitals) {
  std::vector<Record> records{{kVitalsRecord, "0", escaped_fields(vitals)}};
  append_records(kSlowRecord, vitals.slow_requests, records);
  append_records(kCatchUpRecord, vitals.catch_ups, records);
  return to_text(records);
}

std::optional<Health> decode_health(ByteView info) {
  const auto text = section_text(info, kHealthTitle);
  auto health = decode_fields<Health, UnescapingAssigner>(text, ':', '\n');
  if (health.state.empty()) {
    return std::nullopt;
  }
  health.problems = unescaped_records<Problem>(text, kProblemRecord);
  health.nodes = unescaped_records<NodeHealth>(text, kNodeHealthRecord);
  health.keyspaces = unescaped_records<KeyspaceHealth>(text, kKeyspaceHealthRecord);
  health.catch_ups = unescaped_records<CatchUpProgress>(text, kCatchUpRecord);
  return health;
}

RecentEvents decode_events(ByteView info) {
  const auto text = section_text(info, kEventsTitle);
  auto recent = decode_fields<RecentEvents>(text, ':', '\n');
  recent.events = unescaped_records<Event>(text, kEventRecord);
  recent.slow_requests = unescaped_records<SlowRequest>(text, kSlowRecord);
  return recent;
}

NodeVitals decode_vitals(ByteView summary) {
  const auto found = unescaped_records<NodeVitals>(summary, kVitalsRecord);
  auto vitals = found.empty() ? NodeVitals() : found.front();
  vitals.slow_requests = unescaped_records<SlowRequest>(summary, kSlowRecord);
  vitals.slow_requests.resize(std::min(vitals.slow_requests.size(), NodeVitals::kMaxSlowRequests));
  vitals.catch_ups = unescaped_records<CatchUpProgress>(summary, kCatchUpRecord);
  return vitals;
}

}  // namespace kvorum::status
