#include "node/dispatch/dispatcher.h"

#include <memory>
#include <utility>

#include "access/cluster_rules.h"
#include "base/ascii.h"
#include "base/check.h"
#include "commands/subcommands.h"
#include "node/base/session/connection_state.h"
#include "node/base/session/immediate.h"
#include "node/base/session/transaction.h"
#include "node/features/cluster_port/slot_query.h"

namespace kvorum::node {
namespace {

std::unexpected<Error> data_in_monitor() {
  return fail(ErrorCode::kGeneric, "a connection in MONITOR mode cannot use data; send RESET");
}

// Whether it has one of the codes with which a cluster version that is too low refuses a command.
bool may_concern_version(const Session& session, const Error& error) {
  return error.code == ErrorCode::kRefused || error.code == ErrorCode::kLevel ||
         (error.code == ErrorCode::kGeneric && session.transaction.is_open());
}

bool changes_redirects(const Session& session, Handler handler) {
  return session.door == Door::kCluster &&
         (handler == Handler::kAllowReplicaReads || handler == Handler::kEndReplicaReads);
}

}  // namespace

void Dispatcher::dispatch(Session& session, Args args, Instant arrived, Pending* deferred) {
  Pending pending{.request = nullptr,
                  .arrived = arrived,
                  .charge = {*session.account, MemoryKind::kRequests, request_bytes(args)}};
  if (deferred != nullptr) {
    pending.accounted = deferred->accounted;
    pending.upcoming = std::move(deferred->upcoming);
  }
  const Invocation call(args);
  if (session.settings > 0) {
    pending.request = std::make_unique<Deferred>(args);
    pending.is_once = call.is_once_write();
    deps_.pubsub.on_parsed(session, args, pending);
    return session.queue.push_back(std::move(pending));
  }
  if (tracer_ != nullptr) [[unlikely]] {
    pending.trace = tracer_->on_request(session, args);
  }
  const auto word = session.transaction.is_open() ? transaction_word(call) : ByteView();
  const bool controls = !word.empty();
  const bool is_exec = controls && word == "EXEC";
  if (auto admitted = admit(session, call, controls, pending); !admitted) {
    refuse_request(session, call, std::move(admitted.error()), is_exec, pending);
  }
  if (is_exec) {
    deps_.transactions.release();
    deps_.once.release();
  }
}

void Dispatcher::refuse_request(Session& session, const Invocation& call, Error error, bool is_exec,
                                Pending& pending) {
  const auto args = call.args();
  if (!is_exec && may_concern_version(session, error)) {
    if (auto gate = deps_.metadata_wait.for_version(session, args, pending.arrived)) {
      return hold(session, call, std::move(gate), pending);
    }
  }
  if (pending.row == nullptr) {
    note_command(session, find_command(args[0]), args, pending);
  }
  pending.rejected = true;
  pending.upcoming.reset();
  const auto* executed = is_exec ? &deps_.transactions.discard(session) : nullptr;
  if (session.transaction.is_open()) {
    session.transaction.note_refused(args);
    session.transaction.refuse();
  } else if (auto replacement = deps_.once_refusals.replace(session, call, error, executed)) {
    pending.request = std::move(replacement->request);
    pending.is_once = true;
    return enqueue(session, pending, replacement->command);
  }
  pending.request = std::make_unique<Refusal>(deps_.sessions, std::move(error));
  enqueue(session, pending, {});
}

void Dispatcher::reject(Session& session, const Error& error, bool close, Instant arrived) {
  readmit(session, {std::make_unique<Refusal>(deps_.sessions, error, close), arrived});
}

void Dispatcher::readmit(Session& session, Pending&& pending) {
  if (const auto* deferred = pending.as<Deferred>()) {
    if (session.settings > 0) {  // behind the next one; its arguments need no copying
      deps_.pubsub.on_deferred_again(session, pending);
      return session.queue.push_back(std::move(pending));
    }
    deps_.batch.end();  // the metadata may have changed in this iteration
    return dispatch(session, deferred->args(), pending.arrived, &pending);
  }
  if (session.settings == 0) {  // else it comes here again, and MULTI may not have been parsed yet
    session.transaction.refuse();
  }
  enqueue(session, pending, {});
}

void Dispatcher::hold(Session& session, const Invocation& call, RequestPtr gate, Pending& pending) {
  pending.request = std::move(gate);
  pending.row = nullptr;  // it counts as a command when it is dispatched again
  pending.brief = {};
  pending.setting = true;
  pending.is_once = call.is_once_write();
  deps_.pubsub.on_parsed(session, call.args(), pending);
  ++session.settings;
  enqueue(session, pending, {});
}

void Dispatcher::note_command(Session& session, const CommandSpec* spec, Args args,
                              Pending& pending) {
  pending.row = session.client.last_command = spec == nullptr ? nullptr : &row_of(*spec, args);
  session.client.last_active = pending.arrived;
}

inline void Dispatcher::note_parsed(Session& session, const Parsed& parsed, Args args,
                                    Pending& pending) {
  pending.brief = Brief(*parsed.spec, args);
  if (parsed.handler == Handler::kData) {  // other commands may carry passwords
    pending.brief.keep_all(args, argument_blocks_);
    pending.charge.add(pending.brief.all.size);
  }
  note_command(session, parsed.spec, args, pending);
}

inline void Dispatcher::show_in_monitor(const Session& session, Args args, Pending& pending) {
  if (!std::exchange(pending.accounted.in_monitor, true)) {
    deps_.monitor.publish(session, args);
  }
}

Result<void> Dispatcher::admit(Session& session, const Invocation& call, bool controls,
                               Pending& pending) {
  const auto args = call.args();
  if (session.move != Session::Move::kNone) [[unlikely]] {
    if (auto admitted = admit_while_moving(session, call); !admitted) {
      return admitted;
    }
  }
  if (deps_.admission.may_limit<AdmissionStage::kArrival>()) {
    auto verdict = deps_.admission.decide({.stage = AdmissionStage::kArrival,
                                           .session = session,
                                           .call = &call,
                                           .arrived = pending.arrived});
    if (verdict.waits()) {
      hold(session, call, std::move(verdict.gate), pending);
      return {};
    }
    if (!verdict.proceeds()) {
      return std::unexpected(std::move(verdict.error));
    }
  }
  if (session.keyspace != KeyspaceId()) {  // keyspace 0 is never `fast`
    if (auto gate = deps_.first_write.hold(session, call)) {
      hold(session, call, std::move(gate), pending);
      return {};
    }
  }
  if (session.login.limited && !controls && !std::exchange(pending.accounted.in_quota, true)) {
    // If MULTI were refused, the commands pipelined behind it would run one by one.
    if (auto charged = deps_.quotas.charge(session);
        !charged && transaction_word(call) != "MULTI") {
      return charged;
    }
  }
  if (session.door == Door::kSentinel || session.door == Door::kCluster) {
    auto own = session.door == Door::kSentinel ? sentinel_port_(session, args)
                                               : deps_.cluster_port.make_request(session, args);
    if (!own || *own != nullptr) {
      return own.and_then([&](RequestPtr& request) {
        return admit_port_command(session, args, std::move(request), pending);
      });
    }
  }
  if (session.transaction.is_open() && !controls) {
    return waits_for_script(session, call, pending) ? Result<void>()
                                                    : admit_queued(session, call, pending);
  }
  if (!session.client.monitors && !PubSubHooks::intercepts_all(session)) {
    Command command;
    if (const auto* spec = deps_.builder.parse_plain(session, args, command)) {
      return admit_plain(session, *spec, args, command, pending);
    }
    if (deps_.batch.accepts(session, args)) {
      return admit_to_batch(session, args, pending);
    }
  }
  deps_.batch.end();
  return waits_for_script(session, call, pending) ? Result<void>()
                                                  : admit_command(session, call, pending);
}

bool Dispatcher::waits_for_script(Session& session, const Invocation& call, Pending& pending) {
  auto gate = session.door == Door::kCluster
                  ? deps_.metadata_wait.for_script(session, call, pending.arrived)
                  : nullptr;
  if (gate == nullptr) {
    return false;
  }
  hold(session, call, std::move(gate), pending);
  return true;
}

Result<void> Dispatcher::admit_port_command(Session& session, Args args, RequestPtr request,
                                            Pending& pending) {
  const auto* known = session.door == Door::kCluster ? access::find_cluster_command(args) : nullptr;
  if (known != nullptr) {
    if (auto allowed = deps_.authorizer.authorize(session, *known); !allowed) {
      return allowed;
    }
  }
  const bool queries_slot = known != nullptr && known->use == access::ClusterCommand::Use::kKeys;
  if (session.door == Door::kCluster && session.transaction.is_open()) {
    return deps_.transactions
        .add_cluster_command(session, args, queries_slot ? nullptr : std::move(request))
        .transform([&] {
          pending.request = std::make_unique<TransactionPart>(deps_.sessions, "QUEUED");
          enqueue(session, pending, {});
        });
  }
  if (!queries_slot) {
    pending.request = std::move(request);
    enqueue(session, pending, {});
    return {};
  }
  if (session.client.monitors) {
    return data_in_monitor();
  }
  return parse_slot_query(args).and_then([&](Command&& query) {
    deps_.builder.limit(query);
    return deps_.router.route(session, query, Wrappers()).transform([&](RequestPtr&& routed) {
      pending.request = std::move(routed);
      enqueue(session, pending, query);
    });
  });
}

Result<void> Dispatcher::admit_queued(Session& session, const Invocation& call, Pending& pending) {
  return deps_.transactions.add(session, call).transform([&] {
    const auto& [args, spec] = call.command();
    note_command(session, spec, args, pending);
    show_in_monitor(session, args, pending);
    pending.request = std::make_unique<TransactionPart>(deps_.sessions, "QUEUED");
    enqueue(session, pending, {});
  });
}

Result<void> Dispatcher::admit_plain(Session& session, const CommandSpec& spec, Args args,
                                     Command& command, Pending& pending) {
  pending.brief = Brief(spec, args);
  note_command(session, &spec, args, pending);
  show_in_monitor(session, args, pending);
  auto request = deps_.pubsub.prepares(session, command)
                     ? nullptr
                     : deps_.router.route_plain(session, command);
  if (request == nullptr) {
    return admit_data_command(session, command, Wrappers(), pending);
  }
  submit(session, command, std::move(request), pending);
  return {};
}

Result<void> Dispatcher::admit_to_batch(Session& session, Args args, Pending& pending) {
  auto parsed = deps_.batch.parse(args);
  if (!session.login.may_do_all) {  // the permissions may depend on the keys
    if (auto allowed = deps_.authorizer.authorize(session, parsed, args); !allowed) {
      return allowed;
    }
  }
  note_parsed(session, parsed, args, pending);
  show_in_monitor(session, args, pending);
  return admit_call(session, parsed.command, deps_.batch.terms(), pending);
}

Result<void> Dispatcher::admit_call(Session& session, Command& command, const Terms& terms,
                                    Pending& pending) {
  auto request = deps_.pubsub.prepares(session, command)
                     ? nullptr
                     : deps_.router.route_with(terms, session, command);
  if (request == nullptr) {
    return admit_data_command(session, command, Wrappers(), pending);
  }
  deps_.builder.complete(session, command);
  submit(session, command, std::move(request), pending);
  return {};
}

Result<void> Dispatcher::admit_command(Session& session, const Invocation& call, Pending& pending) {
  const auto args = call.command().args;
  const bool is_wrapped = call.is_wrapped();
  if (const auto* subject = session.login.user != nullptr ? help_subject(call.args()) : nullptr) {
    note_command(session, subject, args, pending);
    pending.request = std::make_unique<LocalReply>(
        deps_.sessions, [subject](ReplyWriter& reply) { reply_help(*subject, reply); });
    enqueue(session, pending, {});
    return {};
  }
  const auto& around = call.wrappers();
  if (!around) {
    return std::unexpected(around.error());
  }
  auto parsed = deps_.builder.parse_checked(session, call.command());
  if (!parsed) {
    return std::unexpected(std::move(parsed.error()));
  }
  note_parsed(session, *parsed, args, pending);
  if (session.client.monitors && !CommandMonitor::is_allowed_in_monitor(*parsed->spec)) {
    return data_in_monitor();
  }
  show_in_monitor(session, args, pending);
  if (PubSubHooks::intercepts(session, *parsed)) {
    auto request = deps_.pubsub.intercept(session, *parsed, args, is_wrapped);
    if (!request || *request != nullptr) {
      return request.transform([&](RequestPtr& made) {
        admit_intercepted(session, parsed->command, std::move(made), pending);
      });
    }
  }
  const auto handler = parsed->handler;
  const auto& transaction = session.transaction;
  if (handler == Handler::kKvOnce ||
      (handler == Handler::kExec && (transaction.count > 0 || transaction.is_watching()))) {
    const bool executes = transaction.is_open();
    auto command = handler == Handler::kExec ? deps_.transactions.finish(session, false)
                                             : deps_.once.build(session, args);
    if (!command) {
      return std::unexpected(std::move(command.error()));
    }
    parsed->command = std::move(*command);
    pending.charge.set(request_bytes(parsed->command));
    if (executes) {
      deps_.transactions.attach_node_commands(session, pending);
    }
  } else if (handler == Handler::kWatch && transaction.is_open()) {
    pending.request = std::make_unique<Refusal>(
        deps_.sessions, Error{ErrorCode::kGeneric, "WATCH inside MULTI is not allowed"});
    enqueue(session, pending, {});
    return {};
  } else if (handler == Handler::kKvFeed && FeedCommands::needs_replica(args)) {
    return deps_.feeds.build(session, args).and_then([&](Command&& command) {
      return admit_data_command(session, command, *around, pending);
    });
  } else if (handler != Handler::kData && handler != Handler::kWatch) {
    if (is_wrapped) {
      return fail(ErrorCode::kGeneric,
                  "KV.AT, KV.CONTEXT, KV.IF and KV.RECEIPT apply only to data commands");
    }
    admit_node_command(session, handler, call, pending);
    return {};
  } else if (Terms terms;
             !is_wrapped && deps_.router.choose_for_any_keys(session, parsed->command, terms)) {
    deps_.batch.begin(session, *parsed, terms);
    return admit_call(session, parsed->command, terms, pending);
  }
  return admit_data_command(session, parsed->command, *around, pending);
}

Result<void> Dispatcher::admit_data_command(Session& session, Command& command,
                                            const Wrappers& around, Pending& pending) {
  if (auto conditioned = condition(around, command); !conditioned) {
    return conditioned;
  }
  auto request = deps_.router.route(session, command, around);
  if (!request) {
    return std::unexpected(std::move(request.error()));
  }
  if (deps_.pubsub.prepares(session, command)) {
    if (auto prepared = deps_.pubsub.prepare(session, command, **request); !prepared) {
      return prepared;
    }
    if (auto barrier = deps_.pubsub.barrier_for(session, **request)) {
      Pending gate{std::move(barrier), pending.arrived};
      enqueue(session, gate, {});
    }
  }
  deps_.builder.complete(session, command, request->get());
  if (is_script(command)) {  // it may have got its text
    pending.charge.set(std::max(pending.charge.bytes(), request_bytes(command)));
  }
  pending.is_once = is_once(command.op);
  if (command.op == Op::kWatch) {
    session.transaction.watching = Transaction::Watching::kYes;
  }
  // A library that is replaced can change the flags of the functions that are called behind it.
  pending.setting = session.door == Door::kCluster && command.op == Op::kLoadLibrary &&
                    (*request)->kind == Request::Kind::kMetadataChange;
  session.settings += pending.setting ? 1 : 0;
  submit(session, command, std::move(*request), pending);
  return {};
}

inline void Dispatcher::submit(Session& session, Command& command, RequestPtr&& routed,
                               Pending& pending) {
  pending.request = std::move(routed);
  auto& request = *pending.request;
  deps_.replica.prepare(
      session, command, request,
      deps_.replica.tracks_access() && AccessTracker::touches(session, *pending.brief.spec));
  if (pending.is_once) {
    deps_.once_refusals.name_known_refusal(command, request.partition);
  }
  deps_.advisor.on_admitted(session, command, request);
  deps_.replica.on_write(session, command, request);
  if (request.kind == Request::Kind::kOrderedWrite || request.kind == Request::Kind::kForwarded) {
    if (is_transaction(command.op)) {
      deps_.transactions.move_if_long(command, request);
    } else if (pending.is_once) {
      deps_.once.move_if_long(command, request);
    }
  }
  if (request.takes_local_lane ||
      (session.door == Door::kCluster && deps_.cluster_port.slots().is_sharded())) {
    ForwardedRequest::divert(deps_.lanes, session, pending);
  }
  if (observer_ != nullptr) [[unlikely]] {
    observer_->on_admitted(session, command, *pending.request);
  }
  if (deps_.admission.may_limit<AdmissionStage::kQueue>(&command, &pending)) [[unlikely]] {
    return enqueue_large(session, pending, command);
  }
  enqueue(session, pending, command);
}

void Dispatcher::admit_intercepted(Session& session, Command& command, RequestPtr request,
                                   Pending& pending) {
  constexpr std::size_t kMaxJoinedBytes = std::size_t{16} << 10;  // every node has to store it
  // The lanes of the Cluster port keep no order between partitions.
  const bool may_join =
      request->kind == Request::Kind::kPublish && request_bytes(command) <= kMaxJoinedBytes &&
      (session.door != Door::kCluster || !deps_.cluster_port.slots().is_sharded());
  if (const auto log =
          may_join ? deps_.pubsub.choose_log(session, static_cast<PublishRequest&>(*request))
                   : std::nullopt) {
    Terms terms;
    terms.met = Level{.kind = LevelKind::kLinearizable};
    terms.partition = *log;
    // A limit on writes must not refuse it.
    if (auto write = deps_.router.route_here(session, command, terms)) {
      request = std::move(*write);
      request->level_class.reset();  // it is still no data command
    }
  }
  pending.request = std::move(request);
  enqueue(session, pending, command);
}

void Dispatcher::enqueue_large(Session& session, Pending& pending, const Command& command) {
  deps_.coordinator.flush();
  auto verdict = deps_.admission.decide({.stage = AdmissionStage::kQueue,
                                         .session = session,
                                         .command = &command,
                                         .pending = &pending});
  CHECK(verdict.proceeds() || verdict.waits(), "only its gate can refuse a write that is routed");
  if (verdict.waits()) {
    deps_.pipeline.enqueue(session, {std::move(verdict.gate), pending.arrived}, {});
  }
  deps_.pipeline.enqueue(session, std::move(pending), command);
}

void Dispatcher::admit_node_command(Session& session, Handler handler, const Invocation& call,
                                    Pending& pending) {
  const auto args = call.args();
  pending.brief.redact(*pending.row);
  auto request = begin_or_end(session.transaction, handler).and_then([&] {
    return make_node_request(session, handler, *pending.row, args);
  });
  // A backup or a change of the metadata checks the cluster version only when it starts.
  const bool starts_backup = handler == Handler::kKvBackup && same_word(args[1], "START");
  if (request ? starts_backup || (*request)->kind == Request::Kind::kMetadataChange
              : may_concern_version(session, request.error())) {
    if (auto gate = deps_.metadata_wait.for_version(session, args, pending.arrived)) {
      return hold(session, call, std::move(gate), pending);
    }
  }
  if (handler == Handler::kKvSession) {
    if (auto gate = deps_.metadata_wait.for_token(session, args, pending.arrived)) {
      return hold(session, call, std::move(gate), pending);
    }
  }
  deps_.authorizer.audit(session, handler, args);
  if (!request) {
    pending.request = std::make_unique<Refusal>(deps_.sessions, std::move(request.error()));
    return enqueue(session, pending, {});
  }
  pending.request = std::move(*request);
  deps_.pubsub.on_parsed(session, args, pending);
  // The commands that are pipelined behind such a change get their levels after it.
  const bool changes_policy = pending.request->kind == Request::Kind::kMetadataChange &&
                              (handler == Handler::kKvPolicy ||
                               (handler == Handler::kKvKeyspace && same_word(args[1], "ALTER")));
  const bool changes_session = pending.row->has(cmd::kChangesSession) && !pending.is_passive();
  const bool changes_exemption = handler == Handler::kClient && same_word(args[1], "IMPORT-SOURCE");
  // The replies to WATCH and UNWATCH decide the conditions that EXEC carries.
  const bool awaits_conditions =
      handler == Handler::kMulti && session.transaction.watching != Transaction::Watching::kNo;
  pending.setting = changes_session || changes_policy || changes_redirects(session, handler) ||
                    changes_exemption || awaits_conditions;
  if (handler == Handler::kMulti && !pending.setting) {
    pending.request = std::make_unique<TransactionPart>(deps_.sessions, "OK");
  }
  session.settings += pending.setting ? 1 : 0;
  enqueue(session, pending, {});
}

Result<RequestPtr> Dispatcher::make_node_request(Session& session, Handler handler,
                                                 const CommandSpec& row, Args args) {
  if (row.has(cmd::kPassive) && !changes_redirects(session, handler)) {
    if (!row.has(cmd::kChangesSession)) {
      return deps_.handlers.make_passive(session, handler, args);
    }
    deps_.coordinator.flush();
    // The requests in progress have their levels, but still need their keyspace.
    if (PassiveRequest::would_overlap(session) &&
        (handler != Handler::kSelect || deps_.keyspaces.is_selected(session, args[1]))) {
      return deps_.handlers.run_early(session, handler, args);
    }
  }
  return deps_.handlers.make_request(handler, args);
}

void Dispatcher::enqueue(Session& session, Pending& pending, const Command& command) {
  if (Coordinator::may_hold(pending, command)) {
    return deps_.coordinator.hold(session, std::move(pending), command);
  }
  deps_.coordinator.flush();
  deps_.pipeline.enqueue(session, std::move(pending), command);
}

}  // namespace kvorum::node
