#include "net/descriptor_limit.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>

namespace kvorum::net {
namespace {

// For the store, the listeners, the threads and the connections between nodes.
constexpr std::size_t kMinReservedFiles = 512;
constexpr std::size_t kMaxReservedFiles = 2048;
constexpr std::size_t kIncomingPeersDivisor = 8;  // of the reserve
// For connections that are closing, and no longer count as clients.
constexpr std::size_t kClosingFiles = 1024;

}  // namespace

DescriptorLimit DescriptorLimit::raise_for(std::size_t clients) {
  return {raise_file_limit(clients + kMaxReservedFiles + kClosingFiles), clients};
}

DescriptorLimit::DescriptorLimit(std::size_t files, std::size_t clients)
    : files_(files),
      reserved_(std::clamp(files - std::min(files, clients), std::min(kMinReservedFiles, files / 2),
                           kMaxReservedFiles)),
      max_clients_(std::min(clients, files - reserved_)) {}

std::size_t DescriptorLimit::first_descriptor(Use use) const {
  const auto probes = use == Use::kClient ? 0 : std::min(kSpareProbes, reserved_ / 2);
  const auto peers = use == Use::kPeer ? reserved_ / kIncomingPeersDivisor : 0;
  return reserved_ - probes - peers;
}

bool DescriptorLimit::admit(Socket& socket, Use use) const {
  const auto first = static_cast<int>(first_descriptor(use));
  if (socket.native_handle() >= first) {
    return true;
  }
  const int moved = ::fcntl(socket.native_handle(), F_DUPFD_CLOEXEC, first);
  if (moved < 0) {
    return false;
  }
  // Closing alone would leave it in the loop's epoll set, because the copy keeps it open.
  ErrorOf failed;
  ::close(socket.release(failed));
  // Sessions use only the descriptor, so the protocol of its wrapper does not matter.
  if (socket.assign(Tcp::v4(), moved, failed)) {
    ::close(moved);
  }
  return !failed;
}

}  // namespace kvorum::net
