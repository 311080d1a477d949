// kvorum import
#include <fmt/ranges.h>

#include <algorithm>
#include <cstdlib>
#include <optional>

#include "app/common/address_flags.h"
#include "app/common/memory_guard.h"
#include "app/common/verbs.h"
#include "app/import/import_flags.h"
#include "app/import/job.h"
#include "base/parse.h"
#include "base/shown_text.h"

namespace kvorum::app {
namespace {

Result<importer::JobOptions> import_options(const ImportFlags& flags) {
  auto options = flags.job;
  options.target = flags.address.endpoint;
  for (const ByteView mapping : flags.mappings) {
    const auto equals = mapping.find('=');
    const auto from = parse_number<std::uint64_t>(mapping.substr(0, equals));
    if ((!from && !options.only) || equals >= mapping.size() - 1) {
      return fail(ErrorCode::kConfig, "--map-db: {} must have the form FROM=TO, such as 20=5",
                  shown(mapping));
    }
    if (options.only) {
      options.only->mappings.emplace_back(mapping.substr(0, equals), mapping.substr(equals + 1));
    } else if (!options.destinations.emplace(*from, mapping.substr(equals + 1)).second) {
      return fail(ErrorCode::kConfig, "--map-db: database {} is mapped twice", *from);
    }
  }
  if (std::ranges::any_of(flags.sources, importer::is_url)) {
    if (flags.sources.size() > 1) {
      return fail(ErrorCode::kConfig,
                  "a URL must be the only SOURCE; of a Redis Cluster, name any one node");
    }
    const char* const password = std::getenv("KVORUM_SOURCE_PASSWORD");
    auto server = importer::parse_source_url(flags.sources[0], password != nullptr ? password : "");
    if (!server) {
      return std::unexpected(server.error());
    }
    options.server = std::move(*server);
  } else if (options.follow) {
    return fail(ErrorCode::kConfig, "--follow needs a redis:// or rediss:// URL as SOURCE");
  } else if (options.users) {
    return fail(ErrorCode::kConfig, "--users needs a URL as SOURCE; with files, use --acl-file");
  } else {
    options.paths = flags.sources;
  }
  if (options.server && options.server->tls) {
    options.server->tls = flags.source_tls;
  } else if (!flags.source_tls.authority.empty() || !flags.source_tls.certificate.empty()) {
    return fail(ErrorCode::kConfig, "--source-cacert and --source-cert need a rediss:// URL");
  }
  return options;
}

}  // namespace

int run_import(ImportFlags& flags) {
  if (flags.sources.empty() && !flags.job.finish) {
    return complain(kBadInput, "SOURCE is required");
  }
  auto options = resolve_address(flags.address).and_then([&] { return import_options(flags); });
  if (options && options->finish) {
    return importer::finish_import(*options);
  }
  std::optional<MemoryGuard> guard;
  if (options && !options->paths.empty()) {
    guard.emplace(fmt::to_string(fmt::join(options->paths, " ")), MemoryGuardOptions{kFailed});
  }
  return options ? importer::Job(std::move(*options)).run()
                 : complain(kBadInput, options.error().detail);
}

}  // namespace kvorum::app
