#include "node/dispatch/basic_commands.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>

#include "commands/arguments.h"
#include "commands/commands.h"
#include "commands/subcommands.h"
#include "kv/base/reply_meter.h"
#include "model/reply.h"
#include "node/base/session/session.h"

namespace kvorum::node {
namespace {

// COMMAND INFO and DOCS describe a command as often as it is named.
void reply_command_within(std::size_t limit, const Session& session, Args args,
                          ReplyWriter& reply) {
  const bool on_cluster_port = session.door == Door::kCluster;
  kv::ReplyMeter meter;
  if (args.size() > 2) {
    reply_command(args, meter, on_cluster_port);
  }
  meter.bytes() > limit ? reply.error(kv::over_memory_limit(limit))
                        : reply_command(args, reply, on_cluster_port);
}

// The clock has milliseconds. Each reply within one of them is a microsecond later than the one
// before it, because queues such as rsmq order their messages by this time.
void reply_time(WallMs time, std::int64_t& last_us, ReplyWriter& reply) {
  constexpr std::int64_t kSecondUs = 1'000'000;
  const auto us = time.value() * 1000;
  last_us = last_us / 1000 == time.value() ? std::min(last_us + 1, us + 999) : us;
  reply.array(2);
  reply.bulk(std::to_string(last_us / kSecondUs));
  reply.bulk(std::to_string(last_us % kSecondUs));
}

}  // namespace

void bind_basic_commands(Handlers& handlers, const ClusterClock& clock, const Options& options) {
  handlers.on_reply(Handler::kPing, [](Session& session, Args args, ReplyWriter& reply) {
    if (session.protocol == 2 && session.pubsub.is_subscribed()) {
      reply.array(2);
      reply.bulk("pong");
      return reply.bulk(args.size() > 1 ? args[1] : "");
    }
    args.size() > 1 ? reply.bulk(args[1]) : reply.status("PONG");
  });
  handlers.on_reply(Handler::kEcho,
                    [](Session&, Args args, ReplyWriter& reply) { reply.bulk(args[1]); });
  handlers.on_reply(Handler::kCommand, [&options](Session& session, Args args, ReplyWriter& reply) {
    reply_command_within(options.kv.command_memory_bytes, session, args, reply);
  });
  const auto last_time_us = std::make_shared<std::int64_t>(0);
  handlers.on_reply(Handler::kTime, [&clock, last_time_us](Session&, Args, ReplyWriter& reply) {
    reply_time(clock.system_time(), *last_time_us, reply);
  });
  handlers.on_reply(Handler::kModule, [](Session&, Args args, ReplyWriter& reply) {
    constexpr SubcommandForm kForms[] = {{"LIST", 2, 2}};
    const auto subcommand = check_subcommand(args, kForms);
    subcommand ? reply.array(0) : reply.error(subcommand.error());
  });
  handlers.on_reply(Handler::kUnwatch, [](Session& session, Args, ReplyWriter& reply) {
    session.transaction.forget_watched();
    reply.status("OK");
  });
  // The first two took effect when they were dispatched, and the others have an effect only on
  // the Cluster port. Only the EXEC of an empty transaction gets here.
  const auto reply_ok = [](Session&, Args, ReplyWriter& reply) { reply.status("OK"); };
  for (const auto handler : {Handler::kDiscard, Handler::kMulti, Handler::kAllowReplicaReads,
                             Handler::kEndReplicaReads}) {
    handlers.on_reply(handler, reply_ok);
  }
  handlers.on_reply(Handler::kExec, [](Session&, Args, ReplyWriter& reply) { reply.array(0); });
}

}  // namespace kvorum::node
