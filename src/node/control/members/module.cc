#include "node/control/members/module.h"

#include <functional>

#include "base/ascii.h"

namespace kvorum::node {

MembersModule::MembersModule(const Deps& deps)
    : silence(deps.runtime, deps.cluster),
      observer({deps.runtime, deps.cluster, deps.partitions, deps.ordered.groups,
                deps.leaderless.replica, silence.clocks()}),
      controller({deps.runtime, deps.cluster, deps.partitions, observer}),
      command(deps.cluster, observer),
      stop(deps.cluster, deps.partitions, observer),
      completion({deps.runtime, deps.cluster, deps.partitions, deps.ordered.lifecycle,
                  deps.ordered.script_directory, observer}),
      rollback({deps.runtime, deps.cluster, deps.leaderless.replica}),
      copy({deps.runtime, deps.cluster, deps.partitions, completion, rollback}),
      recovery({deps.runtime, deps.cluster, deps.partitions, deps.ordered, completion, copy}) {
  deps.cluster.query_router.add(PeerOp::kMembers, *this);
  auto& handlers = deps.handlers;
  handlers.on_request(Handler::kKvMembers, [this](Args args) {
    return args.size() > 1 && same_word(args[1], "CANSTOP") ? stop.make_request(args.subspan(2))
                                                            : command.make_request(args);
  });
  handlers.on_reply(Handler::kKvMembers, [this, &peers = deps.peer_access](Session&, Args args,
                                                                           ReplyWriter& reply) {
    args.size() == 2 && same_word(args[1], "PASSWORDS") ? peers.reply(reply)
                                                        : command.reply(args, reply);
  });
  handlers.on_request(Handler::kKvRecover, std::bind_front(&Recovery::make_request, &recovery));
}

void MembersModule::tick() {
  silence.tick();
  copy.tick();
  completion.is_pending() ? completion.tick() : controller.tick();
}

bool MembersModule::on_query(const Query& query) {
  const auto message = MembersMessage::of(query);
  if (message && message->type == MembersMessage::Type::kReport) {
    observer.on_report(query.from, message->body);
  } else if (message && message->type == MembersMessage::Type::kDiskMark) {
    rollback.on_mark(message->body);
  } else if (message && message->type == MembersMessage::Type::kCondition) {
    stop.on_query(query);
  } else if (message) {
    recovery.on_query(query);
  }
  return message.has_value();
}

}  // namespace kvorum::node
