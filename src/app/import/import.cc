// kvorum import
#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdlib>
#include <memory>

#include "app/address_flags.h"
#include "app/import/job.h"
#include "app/verbs.h"
#include "base/parse.h"
#include "base/shown_text.h"

namespace kvorum::app {
namespace {

struct ImportFlags {
  importer::JobOptions job;
  std::vector<std::string> sources;
  std::vector<std::string> mappings;
  ClusterAddress address;
  client::Trust source_tls{"", "", "--source-cacert", "--source-cert"};
};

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
      return tl::unexpected(server.error());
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

int run_import(ImportFlags& flags) {
  auto options = resolve_address(flags.address).and_then([&] { return import_options(flags); });
  return options ? importer::Job(std::move(*options)).run()
                 : complain(kBadInput, options.error().detail);
}

}  // namespace

void add_import_verb(CLI::App& app, int& exit_code) {
  const auto flags = std::make_shared<ImportFlags>();
  auto& job = flags->job;
  auto* verb =
      app.add_subcommand("import", "Copy data from Redis, Valkey or a backup into a cluster");
  verb->add_option("SOURCE", flags->sources,
                   "RDB files or their directory, an AOF file or appendonlydir, a kvorum backup, - "
                   "for standard input, or redis[s]://[user:password@]host[:port]")
      ->required();
  flags->address.config_selects_node = false;
  add_address_flags(verb, flags->address);
  auto* follow =
      verb->add_flag("--follow", job.follow, "Keep applying the source's writes until Ctrl-C");
  auto* replace =
      verb->add_flag("--replace", job.replace,
                     "First empty the databases and functions that the import writes to");
  auto* users = verb->add_flag("--users", job.users, "Also copy the server's users");
  auto* acl_file =
      verb->add_option("--acl-file", job.acl_file, "Also copy the users of this ACL file")
          ->type_name("FILE")
          ->excludes(users);
  verb->add_flag("--verify", job.verify, "Compare source and target afterwards");
  verb->add_flag("--verify-only", job.verify_only, "Compare them, and write nothing")
      ->excludes(follow, replace, users, acl_file);
  verb->add_option_function<std::string>(
          "--only-db",
          [&job](const std::string& database) {
            job.only = {database, {}};
          },
          "Copy only this database, or this keyspace of a backup, and no functions")
      ->type_name("DATABASE")
      ->excludes(users, acl_file);
  verb->add_option("--map-db", flags->mappings,
                   "FROM=TO copies a database to another number or to a keyspace; can be repeated")
      ->type_name("MAPPING")
      ->allow_extra_args(false);
  verb->add_option("--source-cacert", flags->source_tls.authority,
                   "The CA of a rediss:// source, if the system does not trust it")
      ->check(CLI::ExistingFile);
  verb->add_option("--source-cert", flags->source_tls.certificate,
                   "A PEM file with a client certificate and its key, for the source")
      ->check(CLI::ExistingFile);
  verb->callback([flags, &exit_code] { exit_code = run_import(*flags); });
}

}  // namespace kvorum::app
