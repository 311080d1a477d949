#include "importer/source/source_cluster.h"

#include <netdb.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <sstream>
#include <utility>

#include "base/parse.h"
#include "psync/replica_link.h"
#include "text/counts.h"

namespace kvorum::app::importer {
namespace {

// The columns of CLUSTER NODES.
enum NodeColumn : std::size_t {
  kIdColumn = 0,
  kAddressColumn,
  kFlagsColumn,
  kPrimaryColumn,
  kSlotsColumn = 8
};

// "5", "0-8191", and for a slot in migration "[5->-node]" or "[5-<-node]".
void add_slots(ByteView text, Shard& shard) {
  const bool is_moving = text.starts_with('[');
  text.remove_prefix(is_moving ? 1 : 0);
  const auto dash = text.find('-');
  const auto first = parse_number<std::size_t>(text.substr(0, dash));
  const auto last = is_moving || dash == ByteView::npos
                        ? first
                        : parse_number<std::size_t>(text.substr(dash + 1));
  auto& slots = !is_moving                           ? shard.slots
                : text.find("->-") != ByteView::npos ? shard.migrating
                                                     : shard.importing;
  for (auto slot = first.value_or(kSlotCount); slot <= last.value_or(0) && slot < kSlotCount;
       ++slot) {
    slots.set(slot);
  }
}

// "ip:port@bus[,hostname[,...]]".
client::Endpoint parse_node_address(ByteView text, const SourceServer& server,
                                    const UsesHostName& uses_name) {
  const auto address = text.substr(0, text.find_first_of("@,"));
  const auto colon = address.rfind(':');  // Redis writes IPv6 addresses without brackets here
  const auto comma = text.find(',');
  const auto rest = comma == ByteView::npos ? ByteView() : text.substr(comma + 1);
  const auto name = rest.substr(0, rest.find(','));
  const auto host = !name.empty() && uses_name(std::string(name)) ? name : address.substr(0, colon);
  return {host.empty() ? server.endpoint.host : std::string(host),
          parse_number<std::uint16_t>(address.substr(colon + 1)).value_or(0)};
}

Result<Layout> with_all_slots(Layout layout) {
  Slots served;
  for (const auto& shard : layout) {
    served |= shard.has_failed ? Slots() : shard.slots;
  }
  if (!served.all()) {
    return fail(ErrorCode::kConfig,
                "the source is a Redis Cluster that serves only {} of the {} hash slots, and the "
                "keys of the others would be missing. To import a single shard, save it with "
                "`redis-cli --rdb` and import that file.",
                with_commas(served.count()), with_commas(kSlotCount));
  }
  return layout;
}

bool is_resolvable(const std::string& name) {
  addrinfo* addresses = nullptr;
  if (::getaddrinfo(name.c_str(), nullptr, nullptr, &addresses) != 0) {
    return false;
  }
  ::freeaddrinfo(addresses);
  return true;
}

bool is_unused(const Shard& shard) { return shard.slots.none() && shard.importing.none(); }

}  // namespace

Layout parse_cluster_nodes(ByteView text, const SourceServer& server,
                           const UsesHostName& uses_name) {
  std::map<std::string, Shard> shards;  // by the ID of the primary
  std::istringstream lines{std::string(text)};
  for (std::string line; std::getline(lines, line);) {
    std::istringstream words(line);
    const std::vector<std::string> columns{std::istream_iterator<std::string>(words), {}};
    if (columns.size() < kSlotsColumn) {
      continue;
    }
    const auto has_flag = [&columns](ByteView flag) {
      return columns[kFlagsColumn].find(flag) != std::string::npos;
    };
    const bool is_primary = columns[kPrimaryColumn] == "-";
    auto& shard = shards[columns[is_primary ? kIdColumn : kPrimaryColumn]];
    shard.node_ids.insert(columns[kIdColumn]);
    const auto endpoint = has_flag("myself")
                              ? server.endpoint
                              : parse_node_address(columns[kAddressColumn], server, uses_name);
    if (!is_primary) {
      shard.replicas.push_back(endpoint);
      continue;
    }
    shard.primary = endpoint;
    shard.primary_id = columns[kIdColumn];
    const auto flags = columns[kFlagsColumn] + ',';
    shard.has_failed = flags.find("fail,") != std::string::npos || has_flag("fail?") ||
                       has_flag("noaddr") || has_flag("handshake");
    for (std::size_t i = kSlotsColumn; i < columns.size(); ++i) {
      add_slots(columns[i], shard);
    }
  }
  Layout layout;
  for (auto& [id, shard] : shards) {
    if (!shard.primary_id.empty()) {
      layout.push_back(std::move(shard));
    }
  }
  return layout;
}

bool has_same_slots(const Layout& first, const Layout& second) {
  return std::ranges::is_permutation(first, second, [](const Shard& a, const Shard& b) {
    return a.slots == b.slots && a.importing == b.importing && a.migrating == b.migrating;
  });
}

SourceServer SourceCluster::server_at(const client::Endpoint& endpoint) const {
  return {endpoint, seed_.login, seed_.tls};
}

// A certificate usually names the host, and not its address. Without TLS, the address serves if the
// name is known only inside the source's network.
bool SourceCluster::uses_host_name(const std::string& name) {
  if (!seed_.tls && !resolvable_.contains(name)) {
    resolvable_[name] = is_resolvable(name);
  }
  return seed_.tls || resolvable_[name];
}

Result<Layout> SourceCluster::ask(const client::Endpoint& node) {
  Layout standalone{{.primary = node, .slots = all_slots()}};
  if (is_standalone()) {
    return standalone;
  }
  auto link = ReplicaLink::open(server_at(node));
  const auto nodes =
      link.and_then([](ReplicaLink& open) { return open.ask({"CLUSTER", "NODES"}); });
  if (!nodes) {
    return std::unexpected(nodes.error());
  }
  if (nodes->text.find("myself") != Bytes::npos) {
    mode_ = Mode::kCluster;
    return parse_cluster_nodes(nodes->text, server_at(node),
                               std::bind_front(&SourceCluster::uses_host_name, this));
  }
  if (mode_ == Mode::kCluster) {
    return link->refusal("CLUSTER NODES", nodes->text);
  }
  // CLUSTER may be forbidden or renamed. Every user may send HELLO.
  return link->ask({"HELLO", "2"}).and_then([&](const wire::Reply& hello) -> Result<Layout> {
    if (field_of(hello, "mode").text == "cluster") {
      return fail(ErrorCode::kConfig,
                  "the source is a node of a Redis Cluster: allow its user CLUSTER NODES, so that "
                  "the import can find all shards");
    }
    mode_ = Mode::kStandalone;
    return standalone;
  });
}

// A node that is cut off from the others sees them as failed, so its view is not used.
Result<Layout> SourceCluster::ask_any() {
  std::optional<Error> first_error;
  for (const auto& node : std::vector(nodes_)) {
    auto layout = ask(node).and_then(with_all_slots);
    if (!layout) {
      first_error = first_error.value_or(layout.error());
      continue;
    }
    nodes_ = {node};
    for (const auto& shard : *layout) {
      nodes_.push_back(shard.primary);
      nodes_.insert(nodes_.end(), shard.replicas.begin(), shard.replicas.end());
    }
    nodes_.erase(std::remove(nodes_.begin() + 1, nodes_.end(), node), nodes_.end());
    return layout;
  }
  return std::unexpected(*first_error);
}

Result<Layout> SourceCluster::read_layout() {
  auto layout = ask_any();
  if (!layout) {
    return layout;
  }
  std::erase_if(*layout, [](const Shard& shard) { return shard.has_failed; });
  for (auto& shard : *layout) {
    const auto view = ask(shard.primary);
    if (!view && !is_unused(shard)) {
      return std::unexpected(view.error());
    }
    if (view) {
      const auto own = std::ranges::find(*view, shard.primary, &Shard::primary);
      shard = own != view->end() ? *own : Shard();  // or it has just become a replica
    }
  }
  std::erase_if(*layout, is_unused);
  return with_all_slots(std::move(*layout));
}

Result<std::optional<SourceServer>> SourceCluster::locate(const Shard& shard) {
  return ask_any().transform([&](const Layout& layout) -> std::optional<SourceServer> {
    auto found = std::ranges::find(layout, shard.slots, &Shard::slots);
    if (found == layout.end() || shard.slots.none()) {
      found = std::ranges::find_if(layout, [&shard](const Shard& other) {
        return !is_unused(other) && shard.node_ids.contains(other.primary_id);
      });
    }
    return found != layout.end() ? std::optional(server_at(found->primary)) : std::nullopt;
  });
}

}  // namespace kvorum::app::importer
