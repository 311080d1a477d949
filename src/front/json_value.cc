#include "front/json_value.h"

#include <algorithm>

#include "base/utf8.h"
#include "front/api_json.h"
#include "front/http_target.h"

namespace kvorum::front {
namespace {

using wire::Reply;

bool is_all_utf8(const Reply& reply) {
  return is_utf8(reply.text) &&
         std::all_of(reply.elements.begin(), reply.elements.end(), is_all_utf8);
}

void write_element(const Reply& element, bool encoded, JsonWriter& json) {
  encoded ? json.value(base64(element.text)) : json.value(element.text);
}

// [id, [field, value, ...]]: not an object, because a field can occur twice.
void write_stream_entry(const Reply& entry, bool encoded, JsonWriter& json) {
  json.begin_array().value(entry.elements.at(0).text).begin_array();
  for (const auto& part : entry.elements.at(1).elements) {
    write_element(part, encoded, json);
  }
  json.end_array().end_array();
}

// KV.GET returns a collection as a map from its type to its elements.
void write_collection(const Reply& collection, bool encoded, JsonWriter& json) {
  const auto& type = collection.elements.at(0).text;
  const auto& elements = collection.elements.at(1).elements;
  const bool hash = type == "hash";
  const bool zset = type == "zset";
  hash ? json.begin_object() : json.begin_array();
  for (std::size_t i = 0; i < elements.size(); i += hash || zset ? 2 : 1) {
    if (hash) {
      json.key(encoded ? base64(elements[i].text) : elements[i].text);
      write_element(elements[i + 1], encoded, json);
    } else if (zset) {
      write_element(elements[i], encoded, json.begin_array());
      const auto& score = elements[i + 1].text;
      score.ends_with("inf") ? json.value(score) : json.raw(score);  // JSON has no infinity
      json.end_array();
    } else if (type == "stream") {
      write_stream_entry(elements[i], encoded, json);
    } else {
      write_element(elements[i], encoded, json);
    }
  }
  hash ? json.end_object() : json.end_array();
}

}  // namespace

Bytes json_elements(const Reply& collection, bool encoded) {
  Bytes out;
  auto json = api_json(out);
  write_collection(collection, encoded, json);
  return out;
}

Bytes json_value(const Reply& value) {
  if (value.type != Reply::Type::kArray && value.type != Reply::Type::kMap) {
    return json_field("value", value.text);
  }
  Bytes out;
  auto json = api_json(out);
  if (value.type == Reply::Type::kArray) {
    json.key("siblings").begin_array();
    for (const auto& sibling : value.elements) {
      json.begin_object().raw(json_field("value", sibling.text)).end_object();
    }
    json.end_array();
  } else {
    const bool encoded = !is_all_utf8(value);
    json.key(value.elements.at(0).text + (encoded ? "_base64" : ""));
    write_collection(value, encoded, json);
  }
  return out;
}

}  // namespace kvorum::front
