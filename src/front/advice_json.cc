#include "front/advice_json.h"

#include "front/http_response.h"

namespace kvorum::front {
namespace {

std::string advice_object(const wire::Reply& map);

// RESP2 has no maps. In this reply, exactly the aggregates inside a list are maps.
std::string advice_value(const wire::Reply& value) {
  if (value.type == wire::Reply::Type::kInteger) {
    return std::to_string(value.integer);
  }
  if (value.type != wire::Reply::Type::kArray) {
    return value.is_nil() ? "null" : json_text(value.text);
  }
  std::string json;
  for (const auto& element : value.elements) {
    json += json.empty() ? "" : ",";
    json += element.elements.empty() ? advice_value(element) : advice_object(element);
  }
  return '[' + json + ']';
}

std::string advice_object(const wire::Reply& map) {
  std::string json;
  for (std::size_t i = 0; i + 1 < map.elements.size(); i += 2) {
    json += json.empty() ? "" : ",";
    json += json_text(map.elements[i].text);
    json += ':';
    json += advice_value(map.elements[i + 1]);
  }
  return '{' + json + '}';
}

}  // namespace

std::string advice_json(const wire::Reply& advice) { return advice_object(advice) + '\n'; }

}  // namespace kvorum::front
