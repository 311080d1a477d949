#include "front/http_console.h"

#include <algorithm>

#include "base/address.h"
#include "front/advice_view_html.h"
#include "front/api_html.h"
#include "front/browser_view_html.h"
#include "front/bytes_html.h"
#include "front/cluster_view_html.h"
#include "front/dom_html.h"
#include "front/event_view_html.h"
#include "front/graph_html.h"
#include "front/health_view_html.h"
#include "front/key_view_html.h"
#include "front/key_write_html.h"
#include "front/keyspace_field_html.h"
#include "front/link_map_html.h"
#include "front/main_html.h"
#include "front/page_html.h"
#include "front/policy_view_html.h"
#include "front/rate_view_html.h"
#include "front/resource_view_html.h"
#include "front/staleness_view_html.h"
#include "front/style_html.h"
#include "front/tabs_html.h"
#include "front/vector_view_html.h"

namespace kvorum::front {
namespace {

struct ConsoleFile {
  ByteView path;
  const char* type;
  ByteView content;
};

constexpr const char* kScriptType = "text/javascript; charset=utf-8";
constexpr ConsoleFile kConsoleFiles[] = {
    {"/console", "text/html; charset=utf-8", kConsolePage},
    {"/console/style.css", "text/css; charset=utf-8", kConsoleStyle},
    {"/console/advice_view.js", kScriptType, kConsoleAdviceView},
    {"/console/api.js", kScriptType, kConsoleApi},
    {"/console/browser_view.js", kScriptType, kConsoleBrowserView},
    {"/console/bytes.js", kScriptType, kConsoleBytes},
    {"/console/cluster_view.js", kScriptType, kConsoleClusterView},
    {"/console/dom.js", kScriptType, kConsoleDom},
    {"/console/event_view.js", kScriptType, kConsoleEventView},
    {"/console/graph.js", kScriptType, kConsoleGraph},
    {"/console/health_view.js", kScriptType, kConsoleHealthView},
    {"/console/key_view.js", kScriptType, kConsoleKeyView},
    {"/console/key_write.js", kScriptType, kConsoleKeyWrite},
    {"/console/keyspace_field.js", kScriptType, kConsoleKeyspaceField},
    {"/console/link_map.js", kScriptType, kConsoleLinkMap},
    {"/console/main.js", kScriptType, kConsoleMain},
    {"/console/policy_view.js", kScriptType, kConsolePolicyView},
    {"/console/rate_view.js", kScriptType, kConsoleRateView},
    {"/console/resource_view.js", kScriptType, kConsoleResourceView},
    {"/console/staleness_view.js", kScriptType, kConsoleStalenessView},
    {"/console/tabs.js", kScriptType, kConsoleTabs},
    {"/console/vector_view.js", kScriptType, kConsoleVectorView},
};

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
  HttpResponse response{200, file->type, Bytes(file->content), {}};
  response.add_field("Content-Security-Policy", console_policy(options));
  response.add_field("X-Frame-Options", "DENY");
  response.add_field("Cross-Origin-Opener-Policy", "same-origin");
  return response;
}

}  // namespace kvorum::front
