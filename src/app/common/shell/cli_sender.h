// The shell's requests on their way: to which node, under which request id, and once more when that
// node dies.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "app/common/shell/known_nodes.h"
#include "client/client.h"

namespace kvorum::app {

class CliSender {
 public:
  // `node_ids` are the endpoints', in their order; empty: not known. `say` gets a line for people
  // when the connection has moved.
  CliSender(const client::Options& options, const std::vector<std::uint32_t>& node_ids,
            std::function<void(const std::string&)> say)
      : client_(options), nodes_(options.endpoints, node_ids), say_(std::move(say)) {
    client_.set_verifier([this](const client::Endpoint& at, client::Transport& opened) {
      return nodes_.verify(at, opened, login_);
    });
  }
  ~CliSender();  // gives the request id back
  CliSender(const CliSender&) = delete;
  CliSender& operator=(const CliSender&) = delete;

  // Errors as client::Client::call() has them. In a keyspace with one order, writes go under a
  // request id, so that the repeat on another node is never a second effect.
  Result<wire::Reply> send(std::span<const ByteView> args);

  // Makes every connection begin with this SELECT or KV.LEVEL.
  void preset(std::span<const ByteView> args) { remember_settings(args, true); }

  // Makes every connection begin with CLIENT SETNAME, unless the name is empty.
  void set_name(const std::string& name) {
    name_ = name;
    set_prelude();
  }

  // Whether the connection's keyspace is leaderless. Asks a node if need be; an error reply is in
  // `refused`.
  Result<bool> is_leaderless(std::optional<wire::Reply>& refused);

  // KV.KEYSPACE DESCRIBE of the connection's keyspace. Nil if no node can be asked now.
  wire::Reply describe_keyspace();
  // Whether commands are being queued behind MULTI.
  bool in_transaction() const { return !transaction_.empty(); }

  // The argument of the last SELECT, or empty.
  const Bytes& keyspace() const { return keyspace_; }

  // Connects, and learns the members to fail over to. Does nothing if they are up to date, or if
  // the connection is in no state to ask. Fails only if no node answers.
  Result<void> discover_members();
  bool has_asked_for_members() const { return members_connection_ != 0; }
  bool connected() { return client_.connected(); }
  const client::Endpoint& endpoint() const { return client_.endpoint(); }

 private:
  enum class Core : unsigned char { kUnknown, kOrdered, kLeaderless };

  Result<wire::Reply> call(std::span<const ByteView> args, client::Repeat repeat, bool is_users);
  Result<wire::Reply> ask_description();
  Result<wire::Reply> open_id();
  bool open_in_available_partitions(ByteView id);
  bool lacks_leader(std::span<const ByteView> write);
  Result<wire::Reply> send_numbered(std::span<const ByteView> args);
  Result<wire::Reply> resend_without_id(std::span<const ByteView> args);
  Result<wire::Reply> queue(std::span<const ByteView> args);
  void set_prelude();
  void remember_settings(std::span<const ByteView> args, bool done);
  void tell_move(std::size_t connections_before, const client::Endpoint& before, bool repeated);

  client::Client client_;
  KnownNodes nodes_;
  std::chrono::steady_clock::time_point members_due_;
  // Values of client_.connections().
  std::size_t members_connection_ = 0;
  std::size_t member_request_ = 0;                   // in kMemberRequests
  std::optional<std::size_t> streaming_connection_;  // after SUBSCRIBE or MONITOR
  std::function<void(const std::string&)> say_;
  Bytes name_;
  Bytes login_;     // the last successful AUTH
  Bytes keyspace_;  // of the last successful SELECT, to begin a new connection with
  std::vector<Bytes> levels_;
  std::vector<std::vector<Bytes>> transaction_;  // MULTI and what followed, until something ends it
  // Of the keyspace that is selected.
  Core core_ = Core::kUnknown;
  Bytes id_;                    // kOrdered: from KV.ONCE OPEN
  bool is_id_partial_ = false;  // some partitions of a placed keyspace may not know the id
  std::uint64_t seq_ = 0;
  std::chrono::steady_clock::time_point id_used_;
};

}  // namespace kvorum::app
