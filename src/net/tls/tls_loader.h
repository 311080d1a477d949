// Loads a node's certificate and peer secret, reloads them when their files change, and warns
// before the certificate expires.
#pragma once

#include <boost/asio/thread_pool.hpp>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "net/loop.h"
#include "net/tls/tls.h"

namespace kvorum::net {

// It belongs to the event loop's thread. After load(), a thread of its own reads the files.
class TlsLoader {
 public:
  // `on_change` is called whenever current() has changed.
  TlsLoader(Loop& loop, const TlsOptions& options, std::function<bool()> has_peers,
            std::function<void()> on_change);
  ~TlsLoader();
  TlsLoader(const TlsLoader&) = delete;
  TlsLoader& operator=(const TlsLoader&) = delete;

  // A certificate that others would reject is only logged: the node may be of use without it.
  Result<void> load();
  // Reloads the files even if they are unchanged, and logs the outcome. Unusable files change
  // nothing.
  void reload();

  const std::shared_ptr<const Tls>& current() const { return current_; }  // null: TLS is off
  std::optional<WallMs> expiry() const { return expiry_; }

 private:
  struct Loaded {
    std::shared_ptr<const Tls> tls;
    std::optional<CertificateCheck> checked;
  };
  using Hashes = std::vector<std::size_t>;  // of the files' contents

  bool authenticates_peers() const { return has_peers_() && options_.peer_secret.empty(); }
  Result<Loaded> read(bool for_peers) const;
  Hashes hash_files() const;
  void watch();
  // These two run on the reader's thread.
  void reload_if_changed(bool for_peers);
  void reload_now(bool for_peers, bool requested);
  void finish_reload(const Loaded& loaded);
  void adopt(const Loaded& loaded);
  void warn_daily();

  Loop& loop_;
  const TlsOptions& options_;
  std::function<bool()> has_peers_;
  std::function<void()> on_change_;
  std::shared_ptr<const Tls> current_;
  std::optional<WallMs> expiry_;
  std::string subject_;
  Timer expiry_timer_;
  Timer watch_timer_;

  // After load(), only the reader's thread uses these three.
  Hashes in_use_;
  Hashes last_seen_;
  std::string last_failure_;
  std::optional<asio::thread_pool> reader_;
};

}  // namespace kvorum::net
