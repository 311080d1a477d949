#include "net/peers/peer_credentials.h"

#include <algorithm>
#include <utility>

#include "net/peers/peer_secret.h"

namespace kvorum::net {

PeerCredentials::PeerCredentials(std::shared_ptr<const Tls> configured, bool required,
                                 ClusterId cluster, std::vector<Bytes> passwords,
                                 const std::vector<Bytes>& outdated)
    : configured_(std::move(configured)), cluster_(cluster) {
  if (configured_ != nullptr && required) {
    return;
  }
  accepted_ = passwords_ = std::move(passwords);
  passwords_.insert(passwords_.end(), outdated.begin(), outdated.end());
  accepts_plain_text_ = std::ranges::any_of(accepted_, &Bytes::empty);
  if (!accepts_plain_text_ || passwords_.size() > 1) {
    password_tls_ = Tls::for_shared_keys();
  }
}

bool PeerCredentials::is_outdated(std::size_t method) const {
  return method >= accepted_.size() + (configured_ != nullptr ? 1 : 0);
}

std::size_t PeerCredentials::methods() const {
  return std::max<std::size_t>(passwords_.size() + (configured_ != nullptr ? 1 : 0), 1);
}

std::unique_ptr<TlsStream> PeerCredentials::connect(std::size_t method, int socket) const {
  if (configured_ != nullptr && method == 0) {
    return configured_->to_peer(socket);
  }
  const auto index = method - (configured_ != nullptr ? 1 : 0);
  if (index < passwords_.size() && passwords_[index].empty()) {
    return nullptr;
  }
  auto stream = password_tls_->to_peer(socket);
  if (index < passwords_.size()) {  // without any password, the handshake fails
    offer_password(stream->handle(), cluster_, passwords_[index]);
  }
  return stream;
}

std::unique_ptr<TlsStream> PeerCredentials::accept(int socket) const {
  auto stream = (configured_ != nullptr ? *configured_ : *password_tls_).for_peer(socket);
  accept_passwords(stream->handle(), accepted_);
  return stream;
}

std::string PeerCredentials::explain(const std::string& failure) const {
  return configured_ != nullptr
             ? failure
             : failure +
                   "; an empty node needs the cluster's current password in requirepass, and all "
                   "nodes need the same tls or peer_secret";
}

}  // namespace kvorum::net
