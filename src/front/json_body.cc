#include "front/json_body.h"

#include <simdjson.h>

#include <utility>

#include "front/http_response.h"

namespace kvorum::front {
namespace {

namespace ondemand = simdjson::ondemand;

// Each function throws simdjson_error for what is not JSON or exceeds a limit.
class JsonBodyReader {
 public:
  // The members as JSON text. Those of the body itself (depth 1) are as JsonMembers describes.
  JsonMembers members(ondemand::object object, int depth) {
    JsonMembers out;
    for (auto field : object) {
      const Bytes name(field.unescaped_key().value());
      ondemand::value value = field.value();
      const bool is_bare = depth == 1 && value.type().value() == ondemand::json_type::string;
      count_part(depth);
      out[name] = is_bare ? Bytes(value.get_string().value()) : text(value, depth);
      if (depth == 1 && !is_bare && out[name] == "null") {
        out.erase(name);
      }
    }
    return out;
  }

 private:
  void count_part(int depth) {
    if (++parts_ > kMaxJsonParts || depth > kMaxJsonDepth) {
      throw simdjson::simdjson_error(simdjson::CAPACITY);
    }
  }

  Bytes text(ondemand::value value, int depth) {
    Bytes out;
    switch (value.type().value()) {
      case ondemand::json_type::object:
        for (const auto& [name, one] : members(value.get_object(), depth + 1)) {
          out.append(out.empty() ? "" : ",").append(json_text(name)).append(":").append(one);
        }
        return '{' + out + '}';
      case ondemand::json_type::array:
        for (auto one : value.get_array()) {
          count_part(depth + 1);
          out.append(out.empty() ? "" : ",").append(text(one.value(), depth + 1));
        }
        return '[' + out + ']';
      case ondemand::json_type::string:
        return json_text(value.get_string().value());
      case ondemand::json_type::boolean:
        return value.get_bool().value() ? "true" : "false";
      default:
        return number_or_null(value);
    }
  }

  static Bytes number_or_null(ondemand::value value) {
    auto token = value.raw_json_token();
    token = token.substr(0, token.find_first_of(" \t\r\n"));
    if (token != "null") {
      value.get_double().value();
    }
    return Bytes(token);
  }

  std::size_t parts_ = 1;
};

}  // namespace

std::optional<JsonMembers> parse_json_body(ByteView text) {
  const simdjson::padded_string padded(text);
  ondemand::parser parser;
  try {
    ondemand::document document = parser.iterate(padded);
    auto members = JsonBodyReader().members(document.get_object(), 1);
    const bool is_at_end = document.current_location().error() == simdjson::OUT_OF_BOUNDS;
    return is_at_end ? std::optional(std::move(members)) : std::nullopt;
  } catch (const simdjson::simdjson_error&) {
    return std::nullopt;
  }
}

}  // namespace kvorum::front
