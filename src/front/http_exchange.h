// One HTTP request on its way through the node: commands out, replies in, a response at the end.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "front/http_parser.h"
#include "front/http_response.h"
#include "front/http_target.h"
#include "front/reply_tree.h"
#include "model/cluster/members.h"
#include "model/levels/receipt.h"

namespace kvorum::front {

struct Machine {
  NodeId id;
  std::string host;
  std::uint16_t http_port = 0;
};

struct HttpOptions {
  ClusterId cluster;
  NodeId self;
  std::string version;
  std::vector<Machine> machines;                        // of the cluster, for `GET /`
  std::shared_ptr<const AnnouncedAddresses> announced;  // kept current by the node; may be null
  std::vector<std::string> origins;  // of web pages that may use /v1/kv and the older forms
  HttpLimits limits;
  std::size_t value_bytes = std::size_t{16} << 20;
  std::size_t list_bytes = std::size_t{32} << 20;  // that a list may hold until it is told
  Duration head_patience = 10s;                    // for a request's header, from its first byte
  Duration body_patience = 60s;                    // for all of it
  Duration idle_patience = 120s;
  std::vector<std::string> own_names;  // that clients may use as Host, besides those above
  bool probes_only = false;            // /healthz and /readyz, and credentials are ignored
  bool faults = false;                 // the node runs with --faults
  std::function<ByteView()> date;      // Framing::date; empty: no such field
  std::string cluster_directory;       // of `kvorum cluster`, if the node belongs to one
};

// The HTTP ports of the nodes as clients reach them.
std::vector<Machine> announced_machines(const HttpOptions& options);

using Words = std::vector<Bytes>;  // a command for the node

// What comes next: commands whose replies are all awaited, or the end.
using Step = std::variant<std::vector<Words>, HttpResponse>;

// Null if there is none.
inline const Error* first_error(std::span<const ReplyTree::Taken> replies) {
  for (const auto& one : replies) {
    if (one.error) {
      return &*one.error;
    }
  }
  return nullptr;
}

// Of limit=, in listings and watches.
inline constexpr std::size_t kDefaultPageItems = 100;
inline constexpr std::size_t kMaxPageItems = 1000;

// What a request asks of the keyspace and the level, from its query or its fields.
struct Ask {
  Bytes keyspace = "main";
  Bytes level;  // empty: none named
  Bytes session;
  Bytes context;
};

// A write that supersedes what its client has seen, if it says so.
inline Words with_context(const Ask& ask, Words write) {
  if (!ask.context.empty()) {
    write.insert(write.begin(), {"KV.CONTEXT", ask.context});
  }
  return write;
}

class Exchange {
 public:
  // For a request that uses no keyspace. It selects none, because its user may lack `main`.
  Exchange() = default;
  explicit Exchange(Ask ask) : ask_(std::move(ask)), uses_keyspace_(true) {}
  virtual ~Exchange() = default;
  // Its keyspace and session are in force on the connection before it begins.
  const Ask& ask() const { return ask_; }
  bool uses_keyspace() const { return uses_keyspace_; }
  // Once, first.
  virtual Step begin() = 0;
  // With the replies to what the last step sent, in order.
  virtual Step answered(std::vector<ReplyTree::Taken> replies) = 0;
  // What stands behind a reply, before that is answered().
  virtual void take(const Receipt&, const Marks&) {}
  // After take(): the response without its body, if a string that comes next is that body.
  virtual std::optional<HttpResponse> response_head() const { return std::nullopt; }
  // The reply of INFO, KV.STATUS or KV.READY, for which answered() then gets a nil.
  virtual void take_report(StatusReply&&) {}
  // Bytes that it keeps from step to step.
  virtual std::size_t held() const { return 0; }
  // Everything it asks the node, it asks with its first step.
  virtual bool one_step() const { return true; }
  // Its steps consist of reads, which the node should get at once so that they share a round trip.
  virtual bool batches_reads() const { return false; }
  // If its current step is a read that waits for a change: the prefix of the keys in question.
  virtual std::optional<ByteView> watched_prefix() const { return std::nullopt; }

 protected:
  // The command at the level asked for.
  Words at_level(Words command) const {
    if (!ask_.level.empty()) {
      command.insert(command.begin(), {"KV.AT", ask_.level});
    }
    return command;
  }

 private:
  Ask ask_;
  bool uses_keyspace_ = false;
};

// An exchange, or the response where there is nothing to ask the node.
using Routed = std::variant<std::unique_ptr<Exchange>, HttpResponse>;

struct Route {
  Routed to;
  Bytes origin;  // whose web pages are told that they may see the response; "*": all; empty: none
};

// Takes the request's parts. The options outlive the exchange.
Route route(HttpRequest& request, const HttpOptions& options);

// Whether the request may result from DNS rebinding, and must therefore not run as a `default` that
// needs no password. Probes are exempt, because load balancers send them with any Host.
bool has_foreign_host(const HttpRequest& request, const HttpOptions& options);

// kGeneric for a name in the query that is neither one of these nor in `others`.
Result<Ask> parse_ask(const HttpRequest& request, const HttpTarget& target,
                      std::span<const ByteView> others);
// For Kvorum-Receipt: "asked=quorum; met=w=2,r=2; ...", without the context and the token, which
// have headers of their own.
Bytes receipt_text(const Receipt& receipt, const Marks& marks);

// For feed=, in watches and listings (http_watch.cc).
// Makes the level linearizable if the request names none. A level that can return stale data is an
// error: a listing could then be older than its position.
Result<void> require_current_level(Ask& ask);
// The commands whose replies feed_position() takes.
std::vector<Words> feed_queries(const Ask& ask, const Bytes& feed);
// The ID of the feed's newest entry, or an error unless the feed reports every change of the keys
// with that prefix. Without a prefix, the feed's own prefixes are enough.
Result<Bytes> feed_position(std::span<const ReplyTree::Taken> replies, ByteView feed,
                            std::optional<ByteView> prefix);

// /v1/kv/{key}, /v1/kv and /v1/watch (http_kv.cc, http_list.cc, http_watch.cc).
Routed kv_exchange(HttpRequest& request, const HttpTarget& target, const HttpOptions& options);
Routed list_exchange(const HttpRequest& request, const HttpTarget& target);
Routed watch_exchange(const HttpRequest& request, const HttpTarget& target);
// The older system's forms (http_older.cc).
Routed older_exchange(HttpRequest& request, const HttpTarget& target, const HttpOptions& options);
// /v1/status, /metrics, /healthz, /readyz (http_admin.cc).
Routed admin_exchange(const HttpTarget& target, const HttpOptions& options);

}  // namespace kvorum::front
