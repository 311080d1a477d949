#include "front/health_json.h"

namespace kvorum::front {
namespace {

struct JsonCollector {
  nlohmann::ordered_json& object;

  template <class T>
  static nlohmann::ordered_json convert(const T& value) {
    if constexpr (std::is_arithmetic_v<T> || std::is_same_v<T, std::string>) {
      return value;
    } else {
      auto members = nlohmann::ordered_json::object();
      T::each_field(value, JsonCollector{members});
      return members;
    }
  }
  static nlohmann::ordered_json convert(const NodeId& node) { return node.value(); }
  static nlohmann::ordered_json convert(const status::Decimal& number) { return number.value; }
  template <class T>
  static nlohmann::ordered_json convert(const std::vector<T>& list) {
    auto elements = nlohmann::ordered_json::array();
    for (const auto& item : list) {
      elements.push_back(convert(item));
    }
    return elements;
  }

  void operator()(const char* name, const auto& value) const { object[name] = convert(value); }
  template <class T>
  void operator()(const char* name, const std::optional<T>& value) const {
    if (value) {
      object[name] = convert(*value);
    }
  }
};

}  // namespace

nlohmann::ordered_json health_json(const status::Health& health) {
  auto document = JsonCollector::convert(health);
  document["problems"] = JsonCollector::convert(health.problems);
  document["nodes"] = JsonCollector::convert(health.nodes);
  document["keyspaces"] = JsonCollector::convert(health.keyspaces);
  document["catch_ups"] = JsonCollector::convert(health.catch_ups);
  return document;
}

nlohmann::ordered_json events_json(const status::RecentEvents& recent) {
  auto document = JsonCollector::convert(recent);
  document["events"] = JsonCollector::convert(recent.events);
  document["slow_requests"] = JsonCollector::convert(recent.slow_requests);
  return document;
}

std::string json_line(const nlohmann::ordered_json& document) {
  return document.dump(-1, ' ', true, nlohmann::ordered_json::error_handler_t::replace) + '\n';
}

}  // namespace kvorum::front
