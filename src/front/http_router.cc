// Which request means what.
#include <algorithm>

#include "base/address.h"
#include "base/ascii.h"
#include "front/http_console.h"
#include "front/http_exchange.h"
#include "front/http_trust.h"

namespace kvorum::front {
namespace {

struct Path {
  ByteView path;
  std::vector<Method> methods;
  bool prefix = false;        // `path` and whatever follows it
  bool admin = false;         // closed to the allowed origins
  bool for_consoles = false;  // open to the consoles of the other nodes, with --faults
};

const std::vector<Path>& paths() {
  static const std::vector<Path> kPaths = {
      {"/v1/kv/", {Method::kGet, Method::kPut, Method::kDelete}, true, false, true},
      {"/v1/kv", {Method::kGet}},
      {"/v1/watch", {Method::kGet}},
      {"/v1/status", {Method::kGet}, false, true},
      {"/v1/advice", {Method::kGet}, false, true},
      {"/v1/cluster", {Method::kGet}, false, true, true},
      {"/v1/health", {Method::kGet}, false, true, true},
      {"/v1/events", {Method::kGet}, false, true, true},
      {"/v1/replicas/", {Method::kGet}, true, true, true},
      {"/v1/history", {Method::kGet}, false, true},
      {"/v1/keys", {Method::kGet}, false, true},
      {"/v1/permissions", {Method::kGet}, false, true},
      {"/v1/policies/keyspaces", {Method::kGet, Method::kPut}, false, true},
      {"/v1/policies/prefixes", {Method::kGet, Method::kPut, Method::kDelete}, false, true},
      {"/v1/policies/users", {Method::kGet, Method::kPut}, false, true},
      {"/v1/faults", {Method::kPost}, false, true},
      {"/console", {Method::kGet}, false, true},
      {"/console/", {Method::kGet}, true, true},
      {"/metrics", {Method::kGet}, false, true},
      {"/healthz", {Method::kGet}, false, true},
      {"/readyz", {Method::kGet}, false, true},
      {"/readyz/reads", {Method::kGet}, false, true},
      {"/readyz/writes", {Method::kGet}, false, true},
      {"/put", {Method::kPut}},
      {"/get", {Method::kGet, Method::kPost}},
      {"/get-prefix", {Method::kGet, Method::kPost}},
      {"/delete", {Method::kDelete}},
      {"/", {Method::kGet}},
  };
  return kPaths;
}

std::string names(const std::vector<Method>& methods) {
  std::string out;
  for (const auto method : methods) {
    out += out.empty() ? "" : ", ";
    out += method == Method::kGet    ? "GET, HEAD"
           : method == Method::kPut  ? "PUT"
           : method == Method::kPost ? "POST"
                                     : "DELETE";
  }
  return out;
}

// The page that lists the machines.
HttpResponse index(const HttpOptions& options) {
  Bytes rows;
  for (const auto& machine : announced_machines(options)) {
    const auto address = join_host_port(machine.host, machine.http_port);
    rows += fmt::format("<li><a href=\"http://{0}/\">node {1}: {0}</a>{2}</li>\n", address,
                        machine.id.value(), machine.id == options.self ? " (this one)" : "");
  }
  return {200, "text/html; charset=utf-8",
          fmt::format("<!doctype html>\n<html lang=\"en\"><meta charset=\"utf-8\">"
                      "<title>kvorum node {0}</title>\n"
                      "<style>:root{{color-scheme:light dark}}body{{font:1rem/1.5 system-ui;"
                      "max-width:40rem;margin:2rem auto;padding:0 1rem}}</style>\n"
                      "<h1>kvorum node {0}</h1>\n<p>version {1} &middot; "
                      "<a href=\"/console\">console</a> &middot; "
                      "<a href=\"/v1/status\">status</a> &middot; <a href=\"/metrics\">metrics</a>"
                      " &middot; <a href=\"/v1/kv?values=false\">keys</a></p>\n"
                      "<h2>Machines</h2>\n<ul>\n{2}</ul>\n</html>\n",
                      options.self.value(), options.version, rows),
          "Content-Security-Policy: default-src 'none'; style-src 'unsafe-inline'\r\n"};
}

// Route::origin for a request from this origin. Where faults can partition the cluster, a console
// reaches the other side through the ports of the nodes there.
Bytes allowed(const HttpOptions& options, const Bytes& origin, const Path* path) {
  if (origin.empty()) {
    return "";
  }
  if (path != nullptr && path->for_consoles && options.faults && is_node_origin(options, origin)) {
    return origin;
  }
  const auto has = [&](ByteView one) { return std::ranges::count(options.origins, one) > 0; };
  return path != nullptr && path->admin ? "" : has("*") ? "*" : has(origin) ? origin : "";
}

const Path* find_path(const HttpTarget& target) {
  const auto& all = paths();
  const auto path = std::ranges::find_if(all, [&target](const Path& one) {
    return one.prefix ? target.path.starts_with(one.path) : target.path == one.path;
  });
  return path == all.end() ? nullptr : &*path;
}

bool is_probe(const Path* path) {
  return path != nullptr && (path->path == "/healthz" || path->path.starts_with("/readyz"));
}

// A browser gets the console, and a program the list of machines.
HttpResponse root(const HttpRequest& request, const HttpOptions& options) {
  auto response = request.field(Field::kAccept).starts_with("text/html,")
                      ? console_file("/console", options)
                      : index(options);
  response.add_field("Vary", "Accept");
  return response;
}

// A page of another origin asks whether it may (the Fetch standard's preflight).
HttpResponse preflight(const Path& path) {
  HttpResponse response{204, "", {}, {}};
  response.add_field("Access-Control-Allow-Methods", names(path.methods));
  response.add_field(
      "Access-Control-Allow-Headers",
      "Authorization, Content-Type, If-Match, If-None-Match, Kvorum-Level, Kvorum-Keyspace, "
      "Kvorum-Session, Kvorum-Context");
  response.add_field("Access-Control-Max-Age", "600");
  return response;
}

Routed dispatch(HttpRequest& request, const HttpTarget& target, const Path& path,
                const HttpOptions& options) {
  if (path.path == "/v1/kv/") {
    return kv_exchange(request, target, options);
  }
  if (path.path == "/v1/kv") {
    return list_exchange(request, target);
  }
  if (path.path == "/v1/watch") {
    return watch_exchange(request, target);
  }
  if (path.path == "/v1/advice") {
    return advice_exchange(target);
  }
  if (path.path == "/v1/cluster") {
    return cluster_exchange(target, options);
  }
  if (path.path == "/v1/replicas/") {
    return replicas_exchange(request, target, options.self);
  }
  if (path.path == "/v1/health" || path.path == "/v1/events") {
    return health_exchange(target, options);
  }
  if (path.path == "/v1/history") {
    return history_exchange(target);
  }
  if (path.path == "/v1/keys") {
    return keys_exchange(request, target);
  }
  if (path.path == "/v1/permissions") {
    return permissions_exchange(target);
  }
  if (path.path == "/v1/policies/keyspaces") {
    return keyspace_policies_exchange(request.method, target);
  }
  if (path.path == "/v1/policies/prefixes") {
    return prefix_policies_exchange(request.method, target);
  }
  if (path.path == "/v1/policies/users") {
    return user_policies_exchange(request.method, target);
  }
  if (path.path == "/v1/faults") {
    return fault_exchange(request, target);
  }
  if (path.path.starts_with("/console")) {
    return console_file(target.path, options);
  }
  if (path.admin) {
    return admin_exchange(target, options);
  }
  return path.path == "/" ? Routed(root(request, options))
                          : older_exchange(request, target, options);
}

Route refuse(HttpResponse response) { return {std::move(response), {}}; }

}  // namespace

Result<Ask> parse_ask(const HttpRequest& request, const HttpTarget& target,
                      std::span<const ByteView> others) {
  // Who forgot what to put there means something else than who left it out.
  constexpr Field kSaySomething[] = {Field::kIfMatch,  Field::kIfNoneMatch, Field::kLevel,
                                     Field::kKeyspace, Field::kSession,     Field::kContext};
  if (request.blank && std::find(std::begin(kSaySomething), std::end(kSaySomething),
                                 *request.blank) != std::end(kSaySomething)) {
    return fail(ErrorCode::kGeneric, "an If-Match, If-None-Match or Kvorum-* header is empty");
  }
  Ask ask;
  ask.level = request.field(Field::kLevel);
  ask.session = request.field(Field::kSession);
  ask.context = request.field(Field::kContext);
  if (!request.field(Field::kKeyspace).empty()) {
    ask.keyspace = request.field(Field::kKeyspace);
  }
  Bytes counts;
  for (const auto& [name, value] : target.query) {
    if (name == "level" && value.empty()) {
      return fail(ErrorCode::kLevel, "level= is empty");
    }
    const bool other_level = name == "level" && !ask.level.empty() && !same_word(ask.level, value);
    const auto& keyspace = request.field(Field::kKeyspace);
    if (other_level || (name == "keyspace" && !keyspace.empty() && keyspace != value)) {
      return fail(ErrorCode::kGeneric, "the query and the header specify a different {}", name);
    }
    if (name == "level") {
      ask.level = value;
    } else if (name == "w" || name == "r") {
      counts += (counts.empty() ? "" : ",") + name + "=" + value;
    } else if (name == "keyspace") {
      ask.keyspace = value;
    } else if (std::find(others.begin(), others.end(), name) == others.end()) {
      return fail(ErrorCode::kGeneric, "unknown query parameter '{}'", name);
    }
  }
  if (!counts.empty()) {
    if (!ask.level.empty()) {
      return fail(ErrorCode::kGeneric,
                  "w and r specify a level, and cannot be combined with another level");
    }
    ask.level = counts;
  }
  return ask;
}

bool has_foreign_host(const HttpRequest& request, const HttpOptions& options) {
  if (options.probes_only || is_trusted_host(options, request.field(Field::kHost))) {
    return false;
  }
  const auto target = parse_target(request.target);
  return !target || !is_probe(find_path(*target));
}

Route route(HttpRequest& request, const HttpOptions& options) {
  const auto& from = request.field(Field::kOrigin);
  const auto target = parse_target(request.target);
  const auto* path = target ? find_path(*target) : nullptr;
  auto origin = allowed(options, from, path);
  if (!target) {
    return {error_response(target.error()), std::move(origin)};
  }
  if (path == nullptr) {
    return {error_response(404, "NOTFOUND", "no such path"), std::move(origin)};
  }
  if (options.probes_only && !is_probe(path)) {
    return refuse(error_response(404, "NOTFOUND", "this port serves only /healthz and /readyz"));
  }
  const bool stranger = !from.empty() && origin.empty() && !is_same_origin(options, request);
  constexpr ByteView kStranger = "pages of that origin are not allowed to use this node";
  if (request.method == Method::kOptions && !from.empty()) {
    return stranger ? refuse(error_response(403, "ORIGIN", kStranger))
                    : Route{preflight(*path), std::move(origin)};
  }
  const bool reads = request.method == Method::kGet || request.method == Method::kHead;
  const auto method = request.method == Method::kHead ? Method::kGet : request.method;
  if (std::find(path->methods.begin(), path->methods.end(), method) == path->methods.end()) {
    auto response =
        error_response(405, "METHOD", "method not allowed for this path: see the Allow header");
    response.add_field("Allow", names(path->methods));
    return {std::move(response), std::move(origin)};
  }
  // No page may write that was not allowed to, even where its browser asks no leave beforehand.
  if (!reads && stranger) {
    return refuse(error_response(403, "ORIGIN", kStranger));
  }
  // To take a part for the whole would cut the value down (RFC 9110, 14.5).
  if (method == Method::kPut && !request.field(Field::kContentRange).empty()) {
    return {error_response(400, "ERR", "a PUT must send the whole value: remove Content-Range"),
            std::move(origin)};
  }
  return {dispatch(request, *target, *path, options), std::move(origin)};
}

}  // namespace kvorum::front
