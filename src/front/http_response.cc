#include "front/http_response.h"

#include <fmt/format.h>

#include <cstdint>
#include <cstring>
#include <nlohmann/json.hpp>

#include "base/shown_text.h"
#include "base/utf8.h"
#include "front/api_json.h"
#include "front/http_target.h"

namespace kvorum::front {
namespace {

const char* reason(unsigned status) {
  switch (status) {
    case 200:
      return "OK";
    case 204:
      return "No Content";
    case 300:
      return "Multiple Choices";
    case 304:
      return "Not Modified";
    case 308:
      return "Permanent Redirect";
    case 400:
      return "Bad Request";
    case 401:
      return "Unauthorized";
    case 403:
      return "Forbidden";
    case 404:
      return "Not Found";
    case 405:
      return "Method Not Allowed";
    case 408:
      return "Request Timeout";
    case 409:
      return "Conflict";
    case 410:
      return "Gone";
    case 412:
      return "Precondition Failed";
    case 413:
      return "Content Too Large";
    case 421:
      return "Misdirected Request";
    case 431:
      return "Request Header Fields Too Large";
    case 500:
      return "Internal Server Error";
    case 503:
      return "Service Unavailable";
    case 504:
      return "Gateway Timeout";
    default:
      return "Status";
  }
}

unsigned status_of(ErrorCode code) {
  switch (code) {
    case ErrorCode::kNoAuth:
    case ErrorCode::kWrongPass:
      return 401;
    case ErrorCode::kNoPerm:
      return 403;
    case ErrorCode::kNoSuchKey:
    case ErrorCode::kNoKeyspace:
      return 404;
    case ErrorCode::kSiblings:
      return 409;
    case ErrorCode::kGap:
      return 410;
    case ErrorCode::kTooLong:
      return 413;
    case ErrorCode::kNoLeader:
    case ErrorCode::kTimeout:
    case ErrorCode::kBusy:
    case ErrorCode::kDiskFull:
    case ErrorCode::kOom:
    case ErrorCode::kStale:
    case ErrorCode::kLoading:
    case ErrorCode::kNoQuorum:
    case ErrorCode::kClock:
      return 503;
    case ErrorCode::kUnknown:
      return 504;
    case ErrorCode::kIo:
    case ErrorCode::kCorrupt:
    case ErrorCode::kIdentity:
    case ErrorCode::kFormat:
    case ErrorCode::kConfig:
      return 500;
    default:
      return 400;
  }
}

// Whether it is printable ASCII without quotes and backslashes. It tests eight bytes at a time. A
// term sets a byte's top bit only if the word has a byte that needs an escape.
bool needs_no_escapes(ByteView text) {
  constexpr std::uint64_t kEach = 0x0101'0101'0101'0101;
  std::uint64_t found = 0;
  const auto test = [&found](ByteView part) {
    auto word = kEach * 'a';
    std::memcpy(&word, part.data(), part.size());
    found |= word | (word + kEach) | (word - kEach * ' ') | ((word ^ (kEach * '"')) - kEach) |
             ((word ^ (kEach * '\\')) - kEach);
  };
  for (; text.size() >= sizeof found; text.remove_prefix(sizeof found)) {
    test({text.data(), sizeof found});
  }
  if (!text.empty()) {
    test(text);
  }
  return (found & (kEach * 0x80)) == 0;
}

}  // namespace

void append_response(const HttpResponse& response, const Framing& framing, Bytes& out) {
  const bool has_body = response.status != 204 && response.status != 304;
  const auto number = [&out](std::size_t value) {
    const fmt::format_int digits(value);
    out.append(digits.data(), digits.size());
  };
  out.append("HTTP/1.1 ");
  number(response.status);
  out.append(" ").append(reason(response.status)).append("\r\n");
  if (!framing.date.empty()) {
    out.append("Date: ").append(framing.date).append("\r\n");
  }
  if (has_body) {
    out.append("Content-Type: ").append(response.type).append("\r\nContent-Length: ");
    number(response.body.size() + framing.sliced_bytes);
    out.append("\r\n");
  }
  // What somebody stored is no script, and nothing that another page may load (the Fetch standard).
  out.append("X-Content-Type-Options: nosniff\r\nCross-Origin-Resource-Policy: same-origin\r\n");
  // Only the node can honour a level. A cache could otherwise reuse even a 300 or a 404 on its own
  // judgement (RFC 9111, 4.2.2), and two keyspaces can have equal entity tags.
  out.append("Cache-Control: no-store\r\nVary: Kvorum-Keyspace\r\n");
  out.append(response.fields);
  if (framing.close) {
    out.append("Connection: close\r\n");
  } else if (framing.http10) {
    out.append("Connection: keep-alive\r\n");
  }
  out.append("\r\n");
  if (has_body && !framing.head) {
    out.append(response.body);
  }
}

HttpResponse json_response(unsigned status, Bytes body) {
  return {status, "application/json", std::move(body), {}};
}

HttpResponse text_response(unsigned status, Bytes body) {
  return {status, "text/plain; charset=utf-8", std::move(body), {}};
}

HttpResponse error_response(unsigned status, ByteView code, ByteView message, Outcome outcome) {
  auto response = json_response(
      status, fmt::format("{{\"code\":{},\"message\":{},\"definite\":{}}}\n", json_text(code),
                          json_text(printable(message)), outcome == Outcome::kDefinite));
  if (status == 503) {
    response.add_field("Retry-After", "1");
  } else if (status == 401) {
    response.add_field("WWW-Authenticate", "Basic realm=\"kvorum\", charset=\"UTF-8\"");
  }
  return response;
}

HttpResponse value_too_large(std::size_t limit_bytes) {
  return error_response(
      413, "ERR",
      fmt::format("the value is too large: the limit is {} bytes (max_value_bytes)", limit_bytes));
}

HttpResponse error_response(const Error& error) {
  return error_response(status_of(error.code), resp_code(error.code),
                        error.detail.empty() ? default_text(error.code) : error.detail,
                        outcome_of(error.code));
}

std::string json_text(ByteView text) {
  return nlohmann::json(text).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

std::string json_field(ByteView name, ByteView bytes) {
  std::string out;
  out.reserve(name.size() + bytes.size() + sizeof(R"("":"")"));
  auto json = api_json(out);
  write_field(json, name, bytes);
  return out;
}

void write_field(JsonWriter& json, ByteView name, ByteView bytes) {
  if (needs_no_escapes(bytes) && needs_no_escapes(name)) {
    auto& out = json.next();
    out.push_back('"');
    out.append(name).append(R"(":")").append(bytes).push_back('"');
  } else if (is_utf8(bytes)) {
    json.member(name, bytes);
  } else {
    json.member(Bytes(name) + "_base64", base64(bytes));
  }
}

}  // namespace kvorum::front
