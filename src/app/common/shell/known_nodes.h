// The nodes that the shell can fail over to: those that it was given, and the members that they
// list.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "client/connection.h"

namespace kvorum::app {

// The shell uses the first of these that its user may run.
inline constexpr ByteView kMemberRequests[][2] = {
    {"KV.MEMBERS", "LIST"}, {"INFO", "health"}, {"KV.MEMBERS", "ADDRESSES"}};

class KnownNodes {
 public:
  static constexpr std::size_t kMaxAddresses = 256;

  // `ids` are those of the endpoints, or empty.
  KnownNodes(const std::vector<client::Endpoint>& given, const std::vector<std::uint32_t>& ids);

  // Replaces the learned members by those in the reply of `source` to kMemberRequests[request].
  // Any other reply changes nothing.
  void learn(const client::Endpoint& source, const wire::Reply& reply, std::size_t request = 0);

  // Whether the shell may continue on a new connection. A learned address can lead to another
  // cluster, as when the given one is a tunnel. `login` is an encoded request, or empty.
  Result<void> verify(const client::Endpoint& endpoint, client::Transport& connection,
                      ByteView login) const;

  // In the order in which to try them.
  std::vector<client::Endpoint> endpoints() const;
  // "node 2", or the address if its id is unknown.
  std::string name(const client::Endpoint& endpoint) const;

 private:
  struct Entry {
    client::Endpoint endpoint;
    std::int64_t id = 0;
    bool is_given = false;
  };

  const Entry* find(const client::Endpoint& endpoint) const;

  std::vector<Entry> entries_;
  Bytes identity_;           // of the cluster
  std::size_t request_ = 0;  // the one that returned it
};

}  // namespace kvorum::app
