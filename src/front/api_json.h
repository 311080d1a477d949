// Writes the JSON bodies of the HTTP API.
#pragma once

#include <string>
#include <utility>

#include "front/http_response.h"
#include "text/json_writer.h"

namespace kvorum::front {

// A writer that encodes strings as json_text() does. Keys and values may be binary, so add them
// with write_field().
inline JsonWriter api_json(std::string& out) {
  return JsonWriter(out, [](ByteView text, std::string& to) { to += json_text(text); });
}

// Adds the member that json_field() returns.
void write_field(JsonWriter& json, ByteView name, ByteView bytes);

// A response whose body is one object and a newline. `write_members` takes a JsonWriter.
template <class WriteMembers>
HttpResponse object_response(unsigned status, const WriteMembers& write_members) {
  Bytes body;
  auto json = api_json(body);
  write_members(json.begin_object());
  json.end_object();
  body += '\n';
  return json_response(status, std::move(body));
}

}  // namespace kvorum::front
