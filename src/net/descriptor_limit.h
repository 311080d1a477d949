// Divides the process's limit on open files, so that connections cannot take the store's share.
//
// The system gives each new file the lowest free descriptor. An accepted socket is therefore moved
// above a range of low numbers, or refused if nothing is free there. This counts every socket for
// as long as it is open, whichever thread closes it, and whatever else the process has opened.
#pragma once

#include <cstddef>
#include <cstdint>

#include "net/socket.h"

namespace kvorum::net {

class DescriptorLimit {
 public:
  // Each kind can also use the descriptors of those before it.
  enum class Use : std::uint8_t { kClient, kProbe, kPeer };

  // Beyond the client limit, so that a full node is not restarted for a failed liveness probe.
  static constexpr std::size_t kSpareProbes = 8;

  // Raises the process's limit as far as so many clients need it, and the system allows.
  static DescriptorLimit raise_for(std::size_t clients);
  DescriptorLimit(std::size_t files, std::size_t clients);

  std::size_t files() const { return files_; }
  std::size_t max_clients() const { return max_clients_; }

  // Gives the socket a descriptor in the range of its use. If none is free, it returns false and
  // the socket keeps its descriptor, so that the caller can send a refusal.
  bool admit(Socket& socket, Use use) const;

 private:
  std::size_t first_descriptor(Use use) const;

  std::size_t files_;
  std::size_t reserved_;  // not for clients
  std::size_t max_clients_;
};

}  // namespace kvorum::net
