#include "net/tls_loader.h"

#include <spdlog/spdlog.h>

#include <chrono>
#include <utility>

#include "node/stats/certificate_expiry.h"

namespace kvorum::net {

Result<void> TlsLoader::load(bool has_peers) {
  if (!options_.is_on()) {
    return {};
  }
  auto tls = Tls::load(options_);
  if (!tls) {
    return tl::unexpected(std::move(tls.error()));
  }
  const auto checked = check(**tls, has_peers);
  if (checked && !checked->defect.empty()) {
    spdlog::error("{}: clients or other nodes may reject the certificate: {}", options_.file,
                  checked->defect);
  }
  adopt(std::move(*tls), checked);
  return {};
}

bool TlsLoader::reload(bool has_peers) {
  if (!options_.is_on()) {
    spdlog::info("SIGHUP is ignored: this node has no certificate or peer secret to reload");
    return false;
  }
  auto tls = Tls::load(options_);
  const auto checked = tls ? check(**tls, has_peers) : std::nullopt;
  if (!tls || (checked && !checked->defect.empty())) {
    spdlog::error("{}; the previous certificate and secret stay in use",
                  tls ? fmt::format("{}: {}", options_.file, checked->defect) : tls.error().detail);
    return false;
  }
  spdlog::info("the certificate and secret are reloaded, and apply to new connections");
  if (checked && checked->subject != subject_ && has_peers && options_.peer_secret.empty()) {
    spdlog::warn(
        "{}: the certificate's subject has changed from {} to {}. New links between nodes "
        "fail until all nodes have the same subject",
        options_.file, subject_, checked->subject);
  }
  adopt(std::move(*tls), checked);
  return true;
}

std::optional<CertificateCheck> TlsLoader::check(const Tls& tls, bool has_peers) const {
  return tls.check(has_peers && options_.peer_secret.empty());
}

void TlsLoader::adopt(std::unique_ptr<Tls> tls, const std::optional<CertificateCheck>& checked) {
  current_ = std::move(tls);
  if (checked) {
    expiry_ = checked->expiry;
    subject_ = checked->subject;
    warn_daily();
  }
}

void TlsLoader::warn_daily() {
  if (const auto warning = node::certificate_warning(expiry_, Loop::now().wall); !warning.empty()) {
    spdlog::warn("{}: {}", options_.file, warning);
  }
  timer_.expires_after(std::chrono::hours(24));
  timer_.async_wait([this](const ErrorOf& cancelled) {
    if (!cancelled) {
      warn_daily();
    }
  });
}

}  // namespace kvorum::net
