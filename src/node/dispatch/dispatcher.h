// The origin's steps: from a client's arguments to a request in its connection's queue.
#pragma once

#include <functional>
#include <utility>

#include "commands/arguments.h"
#include "commands/commands.h"
#include "commands/prefixes.h"
#include "model/command.h"
#include "node/base/auth/authorizer.h"
#include "node/base/auth/quotas.h"
#include "node/base/cluster/keyspaces.h"
#include "node/base/observer.h"
#include "node/base/session/admission_observer.h"
#include "node/base/session/handlers.h"
#include "node/base/session/pipeline.h"
#include "node/base/session/request.h"
#include "node/base/session/session.h"
#include "node/base/session/sessions.h"
#include "node/dispatch/admission_batch.h"
#include "node/dispatch/command_builder.h"
#include "node/dispatch/command_monitor.h"
#include "node/dispatch/feed_commands.h"
#include "node/dispatch/metadata_wait.h"
#include "node/dispatch/once_builder.h"
#include "node/dispatch/once_refusals.h"
#include "node/dispatch/replica_admission.h"
#include "node/dispatch/router.h"
#include "node/dispatch/transaction_builder.h"
#include "node/features/admission/admission.h"
#include "node/features/advisor/sampler.h"
#include "node/features/pubsub/dispatch_hooks.h"
#include "node/replication/leaderless/coordinator.h"
#include "node/replication/leaderless/first_write.h"

namespace kvorum::node {

class Dispatcher {
 public:
  struct Deps {
    Sessions& sessions;
    Pipeline& pipeline;
    Handlers& handlers;
    const Keyspaces& keyspaces;
    PubSubHooks& pubsub;
    Quotas& quotas;
    Authorizer& authorizer;
    Coordinator& coordinator;
    const Router& router;
    const ReplicaAdmission& replica;
    ClusterPort& cluster_port;
    const ForwardedRequest::Deps& lanes;
    CommandBuilder& builder;
    TransactionBuilder& transactions;
    OnceBuilder& once;
    OnceRefusals& once_refusals;
    const FeedCommands& feeds;
    Admission& admission;
    CommandMonitor& monitor;
    // An AdmissionObserver that is always there. Naming its class saves a virtual call per request.
    Sampler& advisor;
    AdmissionBatch& batch;
    MetadataWait& metadata_wait;
    FirstWrite& first_write;
  };

  // Null leaves the request to the command table.
  using PortHandler = std::function<RequestPtr(Session&, Args)>;

  explicit Dispatcher(const Deps& deps) : deps_(deps) {}
  void on_sentinel_port(PortHandler handler) { sentinel_port_ = std::move(handler); }
  void set_observer(AdmissionObserver* observer) { observer_ = observer; }  // null: none
  void set_tracer(Observer* tracer) { tracer_ = tracer; }

  // `deferred`: where the arguments have waited behind a setting, or null.
  void dispatch(Session& session, Args args, Instant arrived, Pending* deferred = nullptr);
  // Queues the error for a request that the protocol parser refused.
  void reject(Session& session, const Error& error, bool close, Instant arrived);
  // For a request that waited behind a setting.
  void readmit(Session& session, Pending&& pending);

 private:
  // Queues `gate` in the command's place. The connection's later commands wait behind it.
  void hold(Session& session, const Invocation& call, RequestPtr gate, Pending& pending);
  // Holds a call on the Cluster port if this node may be about to get its script.
  bool waits_for_script(Session& session, const Invocation& call, Pending& pending);
  void refuse_request(Session& session, const Invocation& call, Error error, bool is_exec,
                      Pending& pending);
  void note_command(Session& session, const CommandSpec* spec, Args args, Pending& pending);
  void note_parsed(Session& session, const Parsed& parsed, Args args, Pending& pending);
  void show_in_monitor(const Session& session, Args args, Pending& pending);
  // Enqueues the request unless it returns an error, which also aborts an open transaction.
  // `controls`: the command controls the open transaction and is not a part of it.
  Result<void> admit(Session& session, const Invocation& call, bool controls, Pending& pending);
  // For the own commands of the Sentinel and Cluster ports. `request` is the port's answer.
  Result<void> admit_port_command(Session& session, Args args, RequestPtr request,
                                  Pending& pending);
  Result<void> admit_queued(Session& session, const Invocation& call, Pending& pending);
  // The short path, for a command from CommandBuilder::parse_plain().
  Result<void> admit_plain(Session& session, const CommandSpec& spec, Args args, Command& command,
                           Pending& pending);
  Result<void> admit_to_batch(Session& session, Args args, Pending& pending);
  // For a command whose level and partition do not depend on its keys.
  Result<void> admit_call(Session& session, Command& command, const Terms& terms, Pending& pending);
  Result<void> admit_command(Session& session, const Invocation& call, Pending& pending);
  Result<void> admit_data_command(Session& session, Command& command, const Wrappers& around,
                                  Pending& pending);
  // For a request from PubSubHooks::intercept().
  void admit_intercepted(Session& session, Command& command, RequestPtr request, Pending& pending);
  // Where all paths end.
  void submit(Session& session, Command& command, RequestPtr&& routed, Pending& pending);
  void admit_node_command(Session& session, Handler handler, const Invocation& call,
                          Pending& pending);
  Result<RequestPtr> make_node_request(Session& session, Handler handler, const CommandSpec& row,
                                       Args args);
  // Moves from `pending`.
  void enqueue(Session& session, Pending& pending, const Command& command);
  void enqueue_large(Session& session, Pending& pending, const Command& command);

  Deps deps_;
  PortHandler sentinel_port_;
  AdmissionObserver* observer_ = nullptr;
  Observer* tracer_ = nullptr;
  ArgumentBlocks argument_blocks_;
};

}  // namespace kvorum::node
