#include "front/json_value.h"

#include <algorithm>

#include "base/utf8.h"
#include "front/http_response.h"
#include "front/http_target.h"

namespace kvorum::front {
namespace {

using wire::Reply;

Bytes siblings(const Reply& values) {
  Bytes out = "\"siblings\":[";
  for (const auto& value : values.elements) {
    out += &value == values.elements.data() ? "{" : ",{";
    out += json_field("value", value.text) + "}";
  }
  return out + "]";
}

bool is_all_utf8(const Reply& reply) {
  return is_utf8(reply.text) &&
         std::all_of(reply.elements.begin(), reply.elements.end(), is_all_utf8);
}

// [id, [field, value, ...]]: not an object, because a field can occur twice.
template <class Text>
Bytes json_stream_entry(const Reply& entry, const Text& text) {
  Bytes out = "[" + json_text(entry.elements.at(0).text) + ",[";
  for (const auto& part : entry.elements.at(1).elements) {
    out += (out.back() == '[' ? "" : ",") + text(part);
  }
  return out + "]]";
}

}  // namespace

// As KV.GET tells one: a map from its type to its elements.
Bytes json_elements(const Reply& collection, bool encoded) {
  const auto& type = collection.elements.at(0).text;
  const auto& elements = collection.elements.at(1).elements;
  const auto text = [encoded](const Reply& of) {
    return encoded ? '"' + base64(of.text) + '"' : json_text(of.text);
  };
  const bool hash = type == "hash";
  const bool zset = type == "zset";
  Bytes out = hash ? "{" : "[";
  for (std::size_t i = 0; i < elements.size(); ++i) {
    out += i == 0 ? "" : ",";
    if (hash) {
      out += text(elements[i]) + ":" + text(elements[i + 1]);
    } else if (zset) {
      const auto& score = elements[i + 1].text;  // JSON has no infinity
      out +=
          "[" + text(elements[i]) + "," + (score.ends_with("inf") ? json_text(score) : score) + "]";
    } else if (type == "stream") {
      out += json_stream_entry(elements[i], text);
    } else {
      out += text(elements[i]);
    }
    i += hash || zset ? 1 : 0;
  }
  return out + (hash ? "}" : "]");
}

Bytes json_value(const Reply& value) {
  if (value.type == Reply::Type::kArray) {
    return siblings(value);
  }
  if (value.type != Reply::Type::kMap) {
    return json_field("value", value.text);
  }
  const bool encoded = !is_all_utf8(value);
  return '"' + value.elements.at(0).text + (encoded ? "_base64\":" : "\":") +
         json_elements(value, encoded);
}

}  // namespace kvorum::front
