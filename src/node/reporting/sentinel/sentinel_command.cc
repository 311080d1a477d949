#include "node/reporting/sentinel/sentinel_command.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/ascii.h"
#include "base/shown_text.h"
#include "model/redis_version.h"
#include "node/base/session/handlers.h"
#include "node/reporting/sentinel/events.h"

namespace kvorum::node {
namespace {

struct SentinelSubcommand {
  ByteView name;
  bool takes_name;
  bool needs_primary;
  ByteView help;
};
constexpr SentinelSubcommand kSentinelSubcommands[] = {
    {"ckquorum", true, true, "Check that this node reaches a majority and the primary."},
    {"failover", true, true, "Make another node the primary."},
    {"get-master-addr-by-name", true, true, "Return the host and port of the primary."},
    {"help", false, false, "Print this help."},
    {"master", true, true, "Describe the primary."},
    {"masters", false, true, "Describe the primary of each master name."},
    {"myid", false, false, "Return the ID of this node."},
    {"replicas", true, true, "Describe the other nodes that have the data."},
    {"sentinels", true, false, "Describe the Sentinel ports of the other nodes."},
    {"slaves", true, true, "The same as REPLICAS, but each node has the flag disconnected."},
};

constexpr std::pair<ByteView, ByteView> kValkeyNames[] = {
    {"get-primary-addr-by-name", "get-master-addr-by-name"},
    {"primaries", "masters"},
    {"primary", "master"},
};

Result<SentinelSubcommand> find_sentinel_subcommand(Args args) {
  auto name = args[1];
  for (const auto& [alias, original] : kValkeyNames) {
    name = same_word(name, alias) ? original : name;
  }
  for (const auto& subcommand : kSentinelSubcommands) {
    if (!same_word(name, subcommand.name)) {
      continue;
    }
    if (args.size() != (subcommand.takes_name ? 3 : 2)) {
      return fail(ErrorCode::kGeneric, "wrong number of arguments for 'sentinel|{}' command",
                  lower(args[1]));
    }
    return subcommand;
  }
  return fail(ErrorCode::kGeneric, "unknown subcommand '{}'. Try SENTINEL HELP.",
              printable(args[1].substr(0, kShownWord)));
}

void reply_sentinel_help(ReplyWriter& reply) {
  reply.array(1 + 2 * (std::size(kSentinelSubcommands) + std::size(kValkeyNames)));
  reply.status("SENTINEL <subcommand> [<master-name>]. Subcommands are:");
  for (const auto& subcommand : kSentinelSubcommands) {
    reply.status(upper(subcommand.name) + (subcommand.takes_name ? " <master-name>" : ""));
    reply.status(fmt::format("    {}", subcommand.help));
  }
  for (const auto& [alias, original] : kValkeyNames) {
    reply.status(upper(alias));
    reply.status(fmt::format("    The same as {}.", upper(original)));
  }
}

}  // namespace

bool SentinelCommand::needs_primary(Args args) const {
  const auto subcommand = find_sentinel_subcommand(args);
  return subcommand && subcommand->needs_primary &&
         (!subcommand->takes_name || primary_.has_name(args[2]));
}

void SentinelCommand::on_lookup(Args args) {
  primary_.on_lookup(args.size() > 2 ? std::optional(args[2]) : std::nullopt);
}

// In the reply to MASTERS, which must not take a round trip to the farthest zone.
bool SentinelCommand::is_listed(ByteView name, std::uint64_t round) const {
  return primary_.describe(name).is_zone()
             ? primary_.is_usable(primary_.node(name)) && monitor_.majority_confirms(round)
             : primary_.is_confirmed(name, round);
}

// MASTERS waits through the failover of any name, because redis-py looks its name up there.
bool SentinelCommand::can_reply(Args args, std::uint64_t round) const {
  if (args.size() > 2) {
    return primary_.is_confirmed(args[2], round);
  }
  return std::ranges::all_of(primary_.names(), [&](ByteView name) {
    const auto node = primary_.node(name);
    return is_listed(name, round) || (name != runtime_.options().sentinel_name &&
                                      !primary_.is_usable(node) && !primary_.alternative_to(node));
  });
}

// Without a primary, each subcommand replies in the way that makes its clients try the next node.
// The flag s_down would not: node-redis keeps asking the first Sentinel that returns no error.
void SentinelCommand::run(const ClientView& view, Args args, std::optional<std::uint64_t> round,
                          ReplyWriter& reply) {
  const auto& options = runtime_.options();
  const auto subcommand = find_sentinel_subcommand(args);
  if (!subcommand) {
    return reply.error(subcommand.error());
  }
  if (subcommand->name == "help") {
    return reply_sentinel_help(reply);
  }
  if (subcommand->name == "myid") {
    return reply.bulk(sentinel_id(options.cluster, options.self));
  }
  if (subcommand->name == "masters") {
    auto names = primary_.names();
    std::erase_if(names, [&](ByteView name) { return !round || !is_listed(name, *round); });
    reply.array(names.size());
    for (const auto name : names) {
      write(master(view, name), reply);
    }
    return;
  }
  const bool confirmed = round && primary_.is_confirmed(args[2], *round);
  if (subcommand->name == "get-master-addr-by-name" && !confirmed) {
    return reply.nil_array();
  }
  if (!primary_.has_name(args[2])) {
    return refuse(reply, "No such master with that name");
  }
  run_named(view, subcommand->name, args[2], confirmed, reply);
}

void SentinelCommand::run_named(const ClientView& view, ByteView subcommand, ByteView name,
                                bool confirmed, ReplyWriter& reply) {
  if (subcommand == "sentinels") {
    write_all(other_sentinels(view), reply);
  } else if (!confirmed) {
    reply.error(no_primary());
  } else if (subcommand == "get-master-addr-by-name") {
    const auto endpoint = view.address(primary_.node(name));
    reply.array(2);
    reply.bulk(endpoint.host);
    reply.bulk(std::to_string(endpoint.client_port));
  } else if (subcommand == "master") {
    write(master(view, name), reply);
  } else if (subcommand == "failover") {
    const auto started = primary_.fail_over(name);
    started ? reply.status("OK") : reply.error(started.error());
  } else if (subcommand == "ckquorum") {
    const auto& nodes = cluster_.membership.nodes();
    const auto usable = std::count_if(nodes.begin(), nodes.end(), [this](NodeId node) {
      return monitor_.health(node) != NodeHealth::kDown;
    });
    reply.status(fmt::format("OK {} usable Sentinels. The quorum is {}", usable, quorum()));
  } else if (subcommand == "slaves") {
    // Predis reads from these nodes unless they are disconnected, and gives up because their ROLE
    // is master. redis-py does not check the role, and ignores this flag.
    write_all(replicas(view, name, "slave,disconnected"), reply);
  } else {
    write_all(replicas(view, name, "slave"), reply);
  }
}

std::string SentinelCommand::info(const ClientView& view, Args sections) const {
  const auto wanted = [sections](ByteView section) {
    return sections.empty() || std::any_of(sections.begin(), sections.end(), [&](ByteView name) {
             return same_word(name, section) || same_word(name, "all") ||
                    same_word(name, "default") || same_word(name, "everything");
           });
  };
  const auto& options = runtime_.options();
  std::string text;
  if (wanted("server")) {
    text = fmt::format(
        "# Server\r\nredis_version:{}\r\nkvorum_version:{}\r\nredis_mode:sentinel\r\n"
        "run_id:{}\r\ntcp_port:{}\r\nuptime_in_seconds:{}\r\n",
        kRedisVersion, options.version, sentinel_id(options.cluster, options.self),
        options.sentinel_port, (runtime_.now().mono - runtime_.started()) / 1s);
  }
  if (wanted("sentinel")) {
    auto names = primary_.names();
    std::erase_if(names,
                  [this](ByteView name) { return !primary_.node(name) || monitor_.is_isolated(); });
    text += fmt::format("{}# Sentinel\r\nsentinel_masters:{}\r\nsentinel_tilt:0\r\n",
                        text.empty() ? "" : "\r\n", names.size());
    for (std::size_t i = 0; i < names.size(); ++i) {
      const auto node = primary_.node(names[i]);
      text += fmt::format("master{}:name={},status={},address={},slaves={},sentinels={}\r\n", i,
                          names[i], primary_.is_usable(node) ? "ok" : "sdown",
                          view.address(node).client_text(), primary_.replicas(names[i]).size(),
                          other_sentinels(view).size() + 1);
    }
  }
  return text;
}

Error SentinelCommand::no_primary() const {
  return {ErrorCode::kNoQuorum,
          monitor_.is_active()
              ? "this node cannot reach a majority and the primary; ask another node"
              : "there is no primary until all nodes have joined the cluster"};
}

SentinelCommand::Fields SentinelCommand::instance(NodeId node, std::string name, std::string host,
                                                  std::uint16_t port, std::string flags) const {
  const auto& options = runtime_.options();
  return {{"name", std::move(name)},
          {"ip", std::move(host)},
          {"port", std::to_string(port)},
          {"runid", sentinel_id(options.cluster, node)},
          {"flags", std::move(flags)},
          {"down-after-milliseconds", std::to_string(monitor_.down_after() / 1ms)}};
}

SentinelCommand::Fields SentinelCommand::master(const ClientView& view, ByteView name) const {
  const auto node = primary_.node(name);
  const auto address = view.address(node);
  auto fields = instance(node, Bytes(name), address.host, address.client_port, "master");
  fields.emplace_back("role-reported", "master");
  fields.emplace_back("config-epoch", std::to_string(primary_.epoch()));
  fields.emplace_back("num-slaves", std::to_string(primary_.replicas(name).size()));
  fields.emplace_back("num-other-sentinels", std::to_string(other_sentinels(view).size()));
  fields.emplace_back("quorum", std::to_string(quorum()));
  return fields;
}

std::vector<SentinelCommand::Fields> SentinelCommand::replicas(const ClientView& view,
                                                               ByteView name,
                                                               const char* healthy_flags) const {
  std::vector<Fields> all;
  const auto primary = primary_.node(name);
  for (const auto node : primary_.replicas(name)) {
    const bool down = monitor_.health(node) >= NodeHealth::kUnavailable;
    const auto address = view.address(node);
    auto& fields =
        all.emplace_back(instance(node, address.client_text(), address.host, address.client_port,
                                  down ? "s_down,slave,disconnected" : healthy_flags));
    fields.emplace_back("master-link-status", down ? "err" : "ok");
    fields.emplace_back("master-host", view.address(primary).host);
    fields.emplace_back("master-port", std::to_string(view.address(primary).client_port));
  }
  return all;
}

std::vector<SentinelCommand::Fields> SentinelCommand::other_sentinels(
    const ClientView& view) const {
  std::vector<Fields> all;
  for (const auto node : cluster_.membership.nodes()) {
    if (const auto address = view.address(node);
        address.sentinel_port != 0 && node != runtime_.self()) {
      const bool down = monitor_.health(node) == NodeHealth::kDown;
      all.push_back(instance(node, sentinel_id(runtime_.options().cluster, node), address.host,
                             address.sentinel_port,
                             down ? "s_down,sentinel,disconnected" : "sentinel"));
    }
  }
  return all;
}

void SentinelCommand::write(const Fields& fields, ReplyWriter& reply) {
  reply.map(fields.size());
  for (const auto& [name, value] : fields) {
    reply.bulk(name);
    reply.bulk(value);
  }
}

void SentinelCommand::write_all(const std::vector<Fields>& instances, ReplyWriter& reply) {
  reply.array(instances.size());
  for (const auto& fields : instances) {
    write(fields, reply);
  }
}

}  // namespace kvorum::node
