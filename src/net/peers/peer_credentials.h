// The methods by which this node and its peers may authenticate a new connection: the configured
// certificate or secret, keys derived from passwords, and none.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "net/tls/tls.h"

namespace kvorum::net {

class PeerCredentials {
 public:
  // `configured` may be null. If it is `required`, the passwords are not used. They are
  // those of node::Node.
  PeerCredentials(std::shared_ptr<const Tls> configured, bool required, ClusterId cluster,
                  std::vector<Bytes> passwords, const std::vector<Bytes>& outdated);

  // At least one. A node tries them in order.
  std::size_t methods() const;
  bool is_outdated(std::size_t method) const;
  // Null: plain text.
  std::unique_ptr<TlsStream> connect(std::size_t method, int socket) const;

  bool accepts_plain_text() const { return accepts_plain_text_; }
  bool accepts_tls() const { return configured_ != nullptr || password_tls_ != nullptr; }
  std::unique_ptr<TlsStream> accept(int socket) const;

  // Adds the likely cause to the reason of a failed authentication.
  std::string explain(const std::string& failure) const;

 private:
  std::shared_ptr<const Tls> configured_;
  ClusterId cluster_;
  std::vector<Bytes> accepted_;
  std::vector<Bytes> passwords_;  // to offer: those, and then the outdated ones
  bool accepts_plain_text_ = false;
  std::unique_ptr<Tls> password_tls_;  // null if no password is in use
};

}  // namespace kvorum::net
