#include "app/common/shell/known_nodes.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/address.h"
#include "client/endpoint.h"
#include "client/error_reply.h"
#include "health/health_text.h"
#include "model/login_delay.h"
#include "wire/resp.h"

namespace kvorum::app {
namespace {

// A frozen node accepts connections, and is skipped after this time.
constexpr Duration kVerificationTimeout = 5s;

struct ListedNodes {
  Bytes identity;
  std::int64_t source = 0;
  // A node's announced address comes first, because the shell may be outside the nodes' network.
  std::vector<std::pair<std::int64_t, client::Endpoint>> addresses = {};

  void add(std::int64_t id, const std::string& address) {
    if (auto endpoint = parse_endpoint(address, 0, "address")) {
      addresses.emplace_back(id, std::move(*endpoint));
    }
  }
};

ListedNodes listed_nodes(const wire::Reply& reply) {
  if (const auto health = status::decode_health(reply.text)) {
    ListedNodes listed{health->cluster, health->node.value()};
    for (const auto& node : health->nodes) {
      listed.add(node.id.value(), node.announced.value_or(""));
      listed.add(node.id.value(), node.address);
    }
    return listed;
  }
  ListedNodes listed{field_of(reply, "bootstrap-id").text, field_of(reply, "node").integer};
  for (const auto& member : field_of(reply, "members").elements) {
    const auto id = field_of(member, "id").integer;
    const auto port = static_cast<std::uint16_t>(field_of(member, "port").integer);
    listed.add(id, field_of(member, "announced").text);
    listed.addresses.emplace_back(id, client::Endpoint{field_of(member, "host").text, port});
  }
  return listed;
}

Result<wire::Reply> exchange_on(client::Transport& connection, ByteView request, Duration timeout) {
  return connection.send(request, timeout).and_then([&] { return connection.receive(timeout); });
}

}  // namespace

KnownNodes::KnownNodes(const std::vector<client::Endpoint>& given,
                       const std::vector<std::uint32_t>& ids) {
  for (std::size_t i = 0; i < given.size(); ++i) {
    entries_.push_back({given[i], i < ids.size() ? ids[i] : 0, true});
  }
}

void KnownNodes::learn(const client::Endpoint& source, const wire::Reply& reply,
                       std::size_t request) {
  auto listed = listed_nodes(reply);
  if (listed.addresses.empty()) {
    return;
  }
  identity_ = listed.identity;
  request_ = request;
  std::erase_if(entries_,
                [&](const Entry& entry) { return !entry.is_given && entry.endpoint != source; });
  if (const auto own = std::ranges::find(entries_, source, &Entry::endpoint);
      own != entries_.end()) {
    own->id = listed.source;
  }
  for (auto& [id, address] : listed.addresses) {
    // The loopback address of another machine would send the password to the wrong one.
    const bool is_foreign = is_loopback_host(address.host) && !is_loopback_host(source.host);
    if (!is_foreign && find(address) == nullptr && entries_.size() < kMaxAddresses) {
      entries_.push_back({std::move(address), id});
    }
  }
  // The other addresses of the current node precede it, so they are tried last.
  std::ranges::stable_sort(entries_, {}, [&](const Entry& entry) {
    return std::pair(entry.id, entry.endpoint == source);
  });
}

Result<void> KnownNodes::verify(const client::Endpoint& endpoint, client::Transport& connection,
                                ByteView login) const {
  const auto* entry = find(endpoint);
  if (identity_.empty() || entries_.size() == 1 || entry == nullptr) {
    return {};
  }
  auto reply = login.empty()
                   ? wire::Reply()
                   : exchange_on(connection, login, kMaxLoginDelay + kVerificationTimeout);
  if (reply && !reply->is_error()) {
    Bytes request;
    wire::append_request(kMemberRequests[request_], request);
    reply = exchange_on(connection, request, kVerificationTimeout);
  }
  if (!reply) {
    return std::unexpected(std::move(reply.error()));
  }
  // After AUTH as a user who may not list the members, the accepted login must suffice.
  if (entry->is_given || listed_nodes(*reply).identity == identity_ ||
      (!login.empty() && client::has_error_code(*reply, ErrorCode::kNoPerm))) {
    return {};
  }
  return fail(ErrorCode::kIo, "{}: {}", to_string(entry->endpoint),
              reply->is_error() ? reply->text : "the node belongs to another cluster");
}

std::vector<client::Endpoint> KnownNodes::endpoints() const {
  std::vector<client::Endpoint> all(entries_.size());
  std::ranges::transform(entries_, all.begin(), &Entry::endpoint);
  return all;
}

std::string KnownNodes::name(const client::Endpoint& endpoint) const {
  const auto* entry = find(endpoint);
  return entry != nullptr && entry->id != 0 ? fmt::format("node {}", entry->id)
                                            : to_string(endpoint);
}

const KnownNodes::Entry* KnownNodes::find(const client::Endpoint& endpoint) const {
  const auto found = std::ranges::find(entries_, endpoint, &Entry::endpoint);
  return found == entries_.end() ? nullptr : &*found;
}

}  // namespace kvorum::app
