#include "front/http_trust.h"

#include <algorithm>

#include "base/address.h"
#include "base/ascii.h"

namespace kvorum::front {
namespace {

// The name in an authority (RFC 3986, 3.2), in lower case, without the port and a final dot.
Bytes host_name(ByteView authority) {
  auto name = lower(split_host_port(authority).host);
  if (name.ends_with('.')) {
    name.pop_back();
  }
  return name;
}

// Empty if the origin has none, as "null" and "*".
ByteView authority_of(ByteView origin) {
  const auto scheme = origin.find("://");
  return scheme == ByteView::npos ? ByteView() : origin.substr(scheme + 3);
}

ByteView web_authority_of(ByteView origin) {
  return origin.starts_with("http://") || origin.starts_with("https://") ? authority_of(origin)
                                                                         : ByteView();
}

// A program that is no browser may send no host.
bool is_known_host(const HttpOptions& options, ByteView host) {
  if (host.starts_with('[') ||
      split_host_port(host).host.find_first_not_of("0123456789.") == ByteView::npos) {
    return true;
  }
  const auto name = host_name(host);
  const auto has_name = [&](const Machine& node) { return host_name(node.host) == name; };
  return name == "localhost" || name.ends_with(".localhost") ||
         std::ranges::any_of(options.own_names,
                             [&](ByteView own) { return host_name(own) == name; }) ||
         std::ranges::any_of(options.machines, has_name) ||
         std::ranges::any_of(announced_machines(options), has_name) ||
         std::ranges::any_of(options.origins, [&](ByteView origin) {
           return host_name(authority_of(origin)) == name;
         });
}

}  // namespace

bool is_trusted_host(const HttpOptions& options, ByteView host) {
  return is_known_host(options, host) || std::ranges::count(options.origins, "*") > 0;
}

bool is_same_origin(const HttpOptions& options, const HttpRequest& request) {
  const auto& host = request.field(Field::kHost);
  return !host.empty() && same_word(web_authority_of(request.field(Field::kOrigin)), host) &&
         is_known_host(options, host);
}

bool is_node_origin(const HttpOptions& options, ByteView origin) {
  const auto authority = web_authority_of(origin);
  return std::ranges::any_of(announced_machines(options), [authority](const Machine& node) {
    const auto is_at = [&](ByteView host) {
      return same_word(authority, join_host_port(host, node.http_port));
    };
    return is_at(node.host) || (node.host == "127.0.0.1" && is_at("localhost"));
  });
}

}  // namespace kvorum::front
