#include "app/cli/known_nodes.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "app/endpoint.h"
#include "base/address.h"
#include "client/error_reply.h"
#include "model/login_delay.h"
#include "wire/resp.h"

namespace kvorum::app {
namespace {

// A frozen node accepts connections, and is skipped after this time.
constexpr Duration kVerificationTimeout = 5s;

// The announced address first, because the shell may be outside the nodes' network.
std::vector<client::Endpoint> listed_addresses(const wire::Reply& member) {
  std::vector<client::Endpoint> addresses;
  if (auto announced = parse_endpoint(field_of(member, "announced").text, 0, "announced")) {
    addresses.push_back(std::move(*announced));
  }
  addresses.push_back({field_of(member, "host").text,
                       static_cast<std::uint16_t>(field_of(member, "port").integer)});
  return addresses;
}

Result<wire::Reply> exchange_on(client::Connection& connection, ByteView request,
                                Duration timeout) {
  return connection.send(request, timeout).and_then([&] { return connection.receive(timeout); });
}

}  // namespace

KnownNodes::KnownNodes(const std::vector<client::Endpoint>& given,
                       const std::vector<std::uint32_t>& ids) {
  for (std::size_t i = 0; i < given.size(); ++i) {
    entries_.push_back({given[i], i < ids.size() ? ids[i] : 0, true});
  }
}

void KnownNodes::learn(const client::Endpoint& source, const wire::Reply& members) {
  const auto& listed = field_of(members, "members").elements;
  if (listed.empty()) {
    return;
  }
  bootstrap_id_ = field_of(members, "bootstrap-id").text;
  std::erase_if(entries_,
                [&](const Entry& entry) { return !entry.is_given && entry.endpoint != source; });
  if (const auto own = std::ranges::find(entries_, source, &Entry::endpoint);
      own != entries_.end()) {
    own->id = field_of(members, "node").integer;
  }
  for (const auto& member : listed) {
    for (auto& address : listed_addresses(member)) {
      // The loopback address of another machine would send the password to the wrong one.
      const bool is_foreign = is_loopback_host(address.host) && !is_loopback_host(source.host);
      if (!is_foreign && find(address) == nullptr && entries_.size() < kMaxAddresses) {
        entries_.push_back({std::move(address), field_of(member, "id").integer});
      }
    }
  }
  // The other addresses of the current node precede it, so they are tried last.
  std::ranges::stable_sort(entries_, {}, [&](const Entry& entry) {
    return std::pair(entry.id, entry.endpoint == source);
  });
}

Result<void> KnownNodes::verify(client::Connection& connection, ByteView login) const {
  const auto* entry = find(connection.endpoint());
  if (bootstrap_id_.empty() || entries_.size() == 1 || entry == nullptr) {
    return {};
  }
  auto reply = login.empty()
                   ? wire::Reply()
                   : exchange_on(connection, login, kMaxLoginDelay + kVerificationTimeout);
  if (reply && !reply->is_error()) {
    Bytes request;
    wire::append_request(kListMembers, request);
    reply = exchange_on(connection, request, kVerificationTimeout);
  }
  if (!reply) {
    return tl::unexpected(std::move(reply.error()));
  }
  // After AUTH as a user who may not list the members, the accepted login must suffice.
  if (entry->is_given || field_of(*reply, "bootstrap-id").text == bootstrap_id_ ||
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
