// kvorum export
#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <memory>
#include <string>
#include <vector>

#include "app/address_flags.h"
#include "app/backup/output_file.h"
#include "app/sync/key_counts.h"
#include "app/sync/omitted_feed.h"
#include "app/sync/replica_link.h"
#include "app/verbs.h"
#include "base/parse.h"
#include "base/shown_text.h"
#include "rdb/valkey_writer.h"
#include "rdb/writer.h"

namespace kvorum::app {
namespace {

constexpr Duration kExportConnectTimeout = 10s;

struct ExportFlags {
  std::string out;
  std::string server = "redis";
  std::vector<std::string> mappings;
  ClusterAddress address;
};

Result<void> check_export_mappings(const std::vector<std::string>& mappings) {
  for (const ByteView mapping : mappings) {
    const auto equals = mapping.rfind('=');
    if (equals == 0 || equals == ByteView::npos ||
        parse_number<std::int32_t>(mapping.substr(equals + 1)).value_or(-1) < 0) {
      return fail(ErrorCode::kConfig,
                  "--map-db: {} must have the form KEYSPACE=NUMBER, such as orders=5",
                  shown(mapping));
    }
  }
  return {};
}

Result<importer::Snapshot> fetch_export(const ExportFlags& flags, importer::Console& console) {
  return client::Connection::open(flags.address.endpoint, kExportConnectTimeout)
      .and_then([&](client::Connection connection) {
        return importer::ReplicaLink(std::move(connection))
            .fetch_export(flags.mappings, [&console](std::uint64_t done, std::uint64_t total) {
              console.progress("Downloading", done, total);
              return console.check_interrupted();
            });
      });
}

// Returns the number of keys. A file without field TTLs suits both servers as it is.
Result<std::uint64_t> write_export(ByteView export_bytes, bool for_valkey, OutputFile& file,
                                   importer::Console& console) {
  std::uint64_t keys = 0;
  bool has_field_ttls = false;
  importer::KeyCounts counts;
  const auto note = [&](const rdb::Key& key) {
    ++keys;
    counts.on_key(key.database);
    has_field_ttls = has_field_ttls || key.info.has_field_ttls;
    return Result<void>();
  };
  const auto warn = [&](ByteView name, ByteView text) {
    counts.on_property(name);
    if (name == rdb::kWarningProperty) {
      console.print("warning: " + Bytes(text));
    } else if (const auto warning = importer::omitted_feed_warning(name)) {
      console.print(*warning);
    } else if (name.starts_with(rdb::kOmittedProperty)) {
      console.print(
          fmt::format("warning: keyspace '{0}' is omitted; to include it, add --map-db {0}=NUMBER",
                      printable(name.substr(rdb::kOmittedProperty.size()))));
    }
  };
  const auto write = [&file](ByteView bytes) { return file.write(bytes); };
  const auto options = importer::read_options({export_bytes}, console, "Writing");
  auto written =
      rdb::check_file(export_bytes, importer::read_options({export_bytes}, console, "Checking"),
                      {.on_key = note, .on_property = warn})
          .and_then([&counts] { return counts.check(); });
  if (written && for_valkey && has_field_ttls) {
    written = rdb::write_for_valkey(export_bytes, options, write);
  } else {
    for (rdb::Input input(export_bytes, options); written && !input.rest().empty();) {
      const auto piece = input.take(std::min(input.rest().size(), rdb::Input::kProgressBytes));
      written = input.ok() ? write(piece) : tl::unexpected(input.error());
    }
  }
  return written.and_then([&file] { return file.commit(); }).map([&keys] { return keys; });
}

int run_export(ExportFlags& flags) {
  OutputFile file;
  const auto opened = check_export_mappings(flags.mappings)
                          .and_then([&] { return resolve_address(flags.address); })
                          .and_then([&] { return file.open(flags.out); });
  importer::Console console;
  const auto keys =
      opened.and_then([&] { return fetch_export(flags, console); })
          .and_then([&](const importer::Snapshot& snapshot) {
            return write_export(snapshot.bytes(), flags.server == "valkey", file, console);
          });
  console.clear();
  if (!keys) {
    return complain(keys.error().code == ErrorCode::kConfig ? kBadInput : kFailed,
                    "nothing was exported: " + keys.error().detail);
  }
  console.print("Exported " + importer::counted(*keys, "key"));
  return kOk;
}

}  // namespace

void add_export_verb(CLI::App& app, int& exit_code) {
  const auto flags = std::make_shared<ExportFlags>();
  auto* verb = app.add_subcommand("export", "Write an RDB file for Redis or Valkey");
  auto* file = verb->add_option("FILE", flags->out, "The file to write; - is standard output");
  verb->add_option("--out", flags->out, "The same as FILE")->excludes(file);
  verb->add_option("--for", flags->server, "The server that will load the file")
      ->check(CLI::IsMember({"redis", "valkey"}))
      ->capture_default_str();
  verb->add_option("--map-db", flags->mappings,
                   "KEYSPACE=NUMBER exports a keyspace as that database; can be repeated")
      ->type_name("MAPPING")
      ->allow_extra_args(false);
  add_address_flags(verb, flags->address);
  verb->callback([flags, &exit_code] {
    if (flags->out.empty()) {
      throw CLI::RequiredError("FILE");
    }
    exit_code = run_export(*flags);
  });
}

}  // namespace kvorum::app
