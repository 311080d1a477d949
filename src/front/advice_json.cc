#include "front/advice_json.h"

#include "front/api_json.h"

namespace kvorum::front {
namespace {

void write_advice_object(const wire::Reply& map, JsonWriter& json);

// RESP2 has no maps. In this reply, exactly the aggregates inside a list are maps.
void write_advice_value(const wire::Reply& value, JsonWriter& json) {
  if (value.type == wire::Reply::Type::kInteger) {
    json.value(value.integer);
  } else if (value.type == wire::Reply::Type::kArray) {
    json.begin_array();
    for (const auto& element : value.elements) {
      element.elements.empty() ? write_advice_value(element, json)
                               : write_advice_object(element, json);
    }
    json.end_array();
  } else if (value.is_nil()) {
    json.null();
  } else {
    json.value(value.text);
  }
}

void write_advice_object(const wire::Reply& map, JsonWriter& json) {
  json.begin_object();
  for (std::size_t i = 0; i + 1 < map.elements.size(); i += 2) {
    write_advice_value(map.elements[i + 1], json.key(map.elements[i].text));
  }
  json.end_object();
}

}  // namespace

std::string advice_json(const wire::Reply& advice) {
  std::string out;
  auto json = api_json(out);
  write_advice_object(advice, json);
  return out + '\n';
}

}  // namespace kvorum::front
