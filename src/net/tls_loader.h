// Loads a node's certificate and peer secret, reloads them, and warns before the certificate
// expires.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "net/loop.h"
#include "net/tls.h"

namespace kvorum::net {

class TlsLoader {
 public:
  TlsLoader(Loop& loop, const TlsOptions& options) : options_(options), timer_(loop.io()) {}

  // A certificate that others would reject is only logged: the node may be of use without it.
  Result<void> load(bool has_peers);
  // Logs the outcome. Returns false, and keeps what it has, if the files are unusable.
  bool reload(bool has_peers);

  const std::shared_ptr<const Tls>& current() const { return current_; }  // null: TLS is off
  std::optional<WallMs> expiry() const { return expiry_; }

 private:
  std::optional<CertificateCheck> check(const Tls& tls, bool has_peers) const;
  void adopt(std::unique_ptr<Tls> tls, const std::optional<CertificateCheck>& checked);
  void warn_daily();

  const TlsOptions& options_;
  std::shared_ptr<const Tls> current_;
  std::optional<WallMs> expiry_;
  std::string subject_;
  Timer timer_;
};

}  // namespace kvorum::net
