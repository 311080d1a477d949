#include "node/dispatch/dispatcher.h"

#include <memory>
#include <utility>

#include "node/session/immediate.h"
#include "node/session/transaction.h"

namespace kvorum::node {

void Dispatcher::dispatch(Session& session, Args args, Instant arrived) {
  Pending pending{nullptr, arrived};
  if (session.settings > 0) {
    pending.request = std::make_unique<Deferred>(args);
    session.queue.push_back(std::move(pending));
    return;
  }
  const auto word = session.transaction.is_open() ? transaction_word(args) : ByteView();
  if (auto admitted = admit(session, args, !word.empty(), pending); !admitted) {
    word == "EXEC" ? void(session.transaction = {}) : session.transaction.refuse();
    pending.request = std::make_unique<Refusal>(deps_.sessions, std::move(admitted.error()));
    enqueue(session, pending, {});
  }
}

void Dispatcher::reject(Session& session, const Error& error, bool close, Instant arrived) {
  Pending pending{std::make_unique<Refusal>(deps_.sessions, error, close), arrived};
  enqueue(session, pending, {});
}

void Dispatcher::readmit(Session& session, Pending&& pending) {
  if (const auto* deferred = pending.as<Deferred>()) {
    return dispatch(session, deferred->args(), pending.arrived);
  }
  enqueue(session, pending, {});
}

Result<void> Dispatcher::admit(Session& session, Args args, bool controls, Pending& pending) {
  if (session.login.limited && !controls) {
    if (auto charged = deps_.quotas.charge(session); !charged) {
      return charged;
    }
  }
  if (session.door == Door::kSentinel && (pending.request = sentinel_port_(session, args))) {
    enqueue(session, pending, {});
    return {};
  }
  if (session.transaction.is_open() && !controls) {
    return deps_.transactions.add(session, args).map([&] {
      pending.request = std::make_unique<TransactionPart>(deps_.sessions, "QUEUED");
      enqueue(session, pending, {});
    });
  }
  const auto whole = args.size();
  Wrappers around;
  if (auto unwrapped = unwrap(args, around); !unwrapped) {
    return unwrapped;
  }
  auto parsed = deps_.builder.parse_checked(session, args);
  if (!parsed) {
    return tl::unexpected(std::move(parsed.error()));
  }
  pending.brief = Brief(*parsed->spec, args);
  if (PubSubHooks::intercepts(session, *parsed)) {
    auto request = deps_.pubsub.intercept(session, *parsed, args, args.size() < whole);
    if (!request || *request != nullptr) {
      return request.map([&](RequestPtr& made) {
        pending.request = std::move(made);
        enqueue(session, pending, parsed->command);
      });
    }
  }
  const auto handler = parsed->handler;
  const auto& transaction = session.transaction;
  if (handler == Handler::kKvOnce ||
      (handler == Handler::kExec && (transaction.count > 0 || !transaction.watched.empty()))) {
    auto command = handler == Handler::kExec ? deps_.transactions.finish(session, false)
                                             : deps_.once.build(session, args);
    if (!command) {
      return tl::unexpected(std::move(command.error()));
    }
    parsed->command = std::move(*command);
  } else if (handler == Handler::kWatch && transaction.is_open()) {
    pending.request = std::make_unique<Refusal>(
        deps_.sessions, Error{ErrorCode::kGeneric, "WATCH inside MULTI is not allowed"});
    enqueue(session, pending, {});
    return {};
  } else if (handler != Handler::kData && handler != Handler::kWatch) {
    if (args.size() < whole) {
      return fail(ErrorCode::kGeneric,
                  "KV.AT, KV.CONTEXT, KV.IF and KV.RECEIPT take a command on data");
    }
    admit_node_command(session, handler, args, pending.arrived);
    return {};
  }
  return admit_data_command(session, parsed->command, std::move(around), pending);
}

Result<void> Dispatcher::admit_data_command(Session& session, Command& command, Wrappers&& around,
                                            Pending& pending) {
  if (auto conditioned = condition(around, command); !conditioned) {
    return conditioned;
  }
  auto request = deps_.router.route(session, command, std::move(around));
  if (!request) {
    return tl::unexpected(std::move(request.error()));
  }
  if (deps_.pubsub.prepares(session, command)) {
    if (auto prepared = deps_.pubsub.prepare(session, command, **request); !prepared) {
      return prepared;
    }
  }
  deps_.builder.complete(session, command);
  deps_.router.attach_script(session, command, **request);
  pending.request = std::move(*request);
  pending.setting = command.op == Op::kWatch;
  session.settings += pending.setting ? 1 : 0;
  enqueue(session, pending, command);
  return {};
}

void Dispatcher::admit_node_command(Session& session, Handler handler, Args args, Instant arrived) {
  deps_.authorizer.audit(session, handler, args);
  auto request = begin_or_end(session.transaction, handler).and_then([&] {
    return deps_.handlers.make_request(handler, args);
  });
  if (!request) {
    return reject(session, request.error(), false, arrived);
  }
  Pending pending{std::move(*request), arrived};
  // What a watching connection learns before MULTI decides what its EXEC does.
  pending.setting = cmd::spec_of(handler).has(cmd::kChangesSession) ||
                    (handler == Handler::kMulti && !session.transaction.watched.empty());
  if (handler == Handler::kMulti && !pending.setting) {
    pending.request = std::make_unique<TransactionPart>(deps_.sessions, "OK");
  }
  session.settings += pending.setting ? 1 : 0;
  enqueue(session, pending, {});
}

void Dispatcher::enqueue(Session& session, Pending& pending, const Command& command) {
  if (Coordinator::may_hold(pending, command)) {
    return deps_.coordinator.hold(session, std::move(pending), command);
  }
  deps_.coordinator.flush();
  deps_.pipeline.enqueue(session, std::move(pending), command);
}

}  // namespace kvorum::node
