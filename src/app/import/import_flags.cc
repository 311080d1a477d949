#include "app/import/import_flags.h"

#include <CLI/CLI.hpp>
#include <memory>

#include "app/common/verbs.h"

namespace kvorum::app {

void add_import_verb(CLI::App& app, int& exit_code) {
  const auto flags = std::make_shared<ImportFlags>();
  auto& job = flags->job;
  auto* verb =
      app.add_subcommand("import", "Copy data from Redis, Valkey or a backup into a cluster");
  auto* sources = verb->add_option(
      "SOURCE", flags->sources,
      "RDB files or their directory, an AOF file or appendonlydir, a kvorum backup, - "
      "for standard input, or redis[s]://[user:password@]host[:port]");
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
  auto* verify = verb->add_flag("--verify", job.verify, "Compare source and target afterwards");
  auto* verify_only =
      verb->add_flag("--verify-only", job.verify_only, "Compare them, and write nothing")
          ->excludes(follow, replace, users, acl_file);
  verb->add_option_function<std::string>(
          "--only-db", [&job](const std::string& database) { job.only = {database, {}}; },
          "Copy only this database, or this keyspace of a backup, and no functions")
      ->type_name("DATABASE")
      ->excludes(users, acl_file);
  auto* mappings =
      verb->add_option(
              "--map-db", flags->mappings,
              "FROM=TO copies a database to another number or to a keyspace; can be repeated")
          ->type_name("MAPPING")
          ->allow_extra_args(false);
  auto* match = verb->add_option_function<std::string>(
                        "--match", [&job](const std::string& pattern) { job.match = pattern; },
                        "Copy only the keys that match this pattern, as in SCAN")
                    ->type_name("GLOB");
  auto* missing_only = verb->add_flag("--missing-only", job.missing_only,
                                      "Import into a live database, and keep its existing keys")
                           ->excludes(verify_only);
  auto* overwrite = verb->add_flag("--overwrite", job.overwrite,
                                   "Import into a live database, and replace keys that exist")
                        ->excludes(verify_only, missing_only);
  auto* finish =
      verb->add_flag("--finish", job.finish,
                     "After a killed import: activate its TTLs, and open its databases")
          ->excludes(sources, follow, replace, users, acl_file, verify, verify_only, mappings);
  for (auto* selective : {match, missing_only, overwrite}) {
    selective->excludes(follow, replace, users, acl_file, finish);
  }
  verb->add_option("--source-cacert", flags->source_tls.authority,
                   "The CA of a rediss:// source, if the system does not trust it")
      ->check(CLI::ExistingFile);
  verb->add_option("--source-cert", flags->source_tls.certificate,
                   "A PEM file with a client certificate and its key, for the source")
      ->check(CLI::ExistingFile);
  verb->callback([flags, &exit_code] { exit_code = run_import(*flags); });
}

}  // namespace kvorum::app
