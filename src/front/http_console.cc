#include "front/http_console.h"

#include <algorithm>

#include "base/address.h"
#include "front/console_files.h"

namespace kvorum::front {
namespace {

const char* console_content_type(ByteView path) {
  if (path.ends_with(".js")) {
    return "text/javascript; charset=utf-8";
  }
  return path.ends_with(".css") ? "text/css; charset=utf-8" : "text/html; charset=utf-8";
}

// The page runs only this node's scripts, cannot turn text into markup, and cannot be framed.
std::string console_policy(const HttpOptions& options) {
  std::string policy =
      "default-src 'none'; script-src 'self'; style-src 'self'; img-src data:; base-uri 'none'; "
      "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; "
      "connect-src 'self'";
  for (const auto& node : announced_machines(options)) {
    // The syntax of a policy has no IPv6 addresses.
    if (options.faults && node.host.find(':') == std::string::npos) {
      policy += ' ' + join_host_port(node.host, node.http_port);
    }
  }
  return policy;
}

}  // namespace

HttpResponse console_file(ByteView path, const HttpOptions& options) {
  if (path == "/console/") {
    return {308, "text/plain", {}, "Location: ../console\r\n"};
  }
  const auto* file = std::ranges::find(kConsoleFiles, path, &ConsoleFile::path);
  if (file == std::end(kConsoleFiles)) {
    return error_response(404, "NOTFOUND", "the console has no such file");
  }
  HttpResponse response{200, console_content_type(path), Bytes(file->content), {}};
  response.add_field("Content-Security-Policy", console_policy(options));
  response.add_field("X-Frame-Options", "DENY");
  response.add_field("Cross-Origin-Opener-Policy", "same-origin");
  return response;
}

}  // namespace kvorum::front
