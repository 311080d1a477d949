#include "net/tls/tls_loader.h"

#include <spdlog/spdlog.h>

#include <chrono>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <utility>

#include "node/reporting/stats/certificate_expiry.h"

namespace kvorum::net {

TlsLoader::TlsLoader(Loop& loop, const TlsOptions& options, std::function<bool()> has_peers,
                     std::function<void()> on_change)
    : loop_(loop),
      options_(options),
      has_peers_(std::move(has_peers)),
      on_change_(std::move(on_change)),
      expiry_timer_(loop.io()),
      watch_timer_(loop.io()) {}

TlsLoader::~TlsLoader() { reader_.reset(); }  // joins the thread, which uses the other members

Result<void> TlsLoader::load() {
  if (!options_.is_on()) {
    return {};
  }
  in_use_ = last_seen_ = hash_files();
  return read(authenticates_peers()).transform([this](const Loaded& loaded) {
    if (loaded.checked && !loaded.checked->defect.empty()) {
      spdlog::error("{}: clients or other nodes may reject the certificate: {}", options_.file,
                    loaded.checked->defect);
    }
    adopt(loaded);
    reader_.emplace(1);
    watch();
  });
}

void TlsLoader::reload() {
  if (!reader_) {
    spdlog::info("SIGHUP is ignored: this node has no certificate or peer secret to reload");
    return;
  }
  asio::post(*reader_, [this, for_peers = authenticates_peers()] {
    last_seen_ = hash_files();
    reload_now(for_peers, true);
  });
}

Result<TlsLoader::Loaded> TlsLoader::read(bool for_peers) const {
  auto tls = Tls::load(options_);
  if (!tls) {
    return std::unexpected(std::move(tls.error()));
  }
  auto checked = (*tls)->check(for_peers);
  return Loaded{std::move(*tls), std::move(checked)};
}

// Contents, unlike timestamps or inotify events, also show that a symbolic link was replaced.
TlsLoader::Hashes TlsLoader::hash_files() const {
  Hashes hashes;
  for (const auto* path :
       {&options_.file, &options_.key_file, &options_.ca_file, &options_.peer_secret}) {
    std::ostringstream content;
    if (std::error_code irregular;
        std::filesystem::file_size(*path, irregular) <= kMaxTlsFileBytes) {
      std::ifstream file(*path, std::ios::binary);
      content << file.rdbuf();
    }
    hashes.push_back(std::hash<std::string>()(content.str()));
  }
  return hashes;
}

void TlsLoader::watch() {
  watch_timer_.expires_after(std::chrono::seconds(1));
  watch_timer_.async_wait([this](const ErrorOf& cancelled) {
    if (cancelled) {
      return;
    }
    asio::post(*reader_, [this, for_peers = authenticates_peers()] {
      reload_if_changed(for_peers);
      asio::post(loop_.io(), [this] { watch(); });
    });
  });
}

// Files are loaded once they are the same twice in a row, since they are often written one by one.
// Rejected files are tried again each time: a certificate may just not be valid yet.
void TlsLoader::reload_if_changed(bool for_peers) {
  if (auto hashes = hash_files(); hashes != last_seen_) {
    last_seen_ = std::move(hashes);
    last_failure_.clear();
  } else if (last_seen_ != in_use_) {
    reload_now(for_peers, false);
  }
}

void TlsLoader::reload_now(bool for_peers, bool requested) {
  auto loaded = read(for_peers);
  if (!loaded || (loaded->checked && !loaded->checked->defect.empty())) {
    const auto failure = loaded ? fmt::format("{}: {}", options_.file, loaded->checked->defect)
                                : loaded.error().detail;
    if (std::exchange(last_failure_, failure) != failure || requested) {
      spdlog::error("{}; the previous certificate and secret stay in use", failure);
    }
    return;
  }
  in_use_ = last_seen_;
  asio::post(loop_.io(), [this, result = std::move(*loaded)] { finish_reload(result); });
}

void TlsLoader::finish_reload(const Loaded& loaded) {
  const auto old_subject = subject_;
  adopt(loaded);
  spdlog::info("the certificate and secret are reloaded, and apply to new connections");
  if (subject_ != old_subject && authenticates_peers()) {
    spdlog::warn(
        "{}: the certificate's subject has changed from {} to {}. New links between nodes "
        "fail until all nodes have the same subject",
        options_.file, old_subject, subject_);
  }
}

void TlsLoader::adopt(const Loaded& loaded) {
  current_ = loaded.tls;
  on_change_();
  if (loaded.checked) {
    expiry_ = loaded.checked->expiry;
    subject_ = loaded.checked->subject;
    warn_daily();
  }
}

void TlsLoader::warn_daily() {
  if (const auto warning = node::certificate_warning(expiry_, Loop::now().wall); !warning.empty()) {
    spdlog::warn("{}: {}", options_.file, warning);
  }
  expiry_timer_.expires_after(std::chrono::hours(24));
  expiry_timer_.async_wait([this](const ErrorOf& cancelled) {
    if (!cancelled) {
      warn_daily();
    }
  });
}

}  // namespace kvorum::net
