// kvorum export
#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "app/common/address_flags.h"
#include "app/common/output_file.h"
#include "app/common/verbs.h"
#include "base/parse.h"
#include "base/shown_text.h"
#include "psync/key_counts.h"
#include "psync/replica_link.h"
#include "rdb/omissions.h"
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

struct ExportSummary {
  std::uint64_t keys = 0;
  std::set<std::string> omissions;
};

// A file without field TTLs suits both servers as it is.
Result<ExportSummary> write_export(ByteView export_bytes, bool for_valkey, OutputFile& file,
                                   importer::Console& console) {
  ExportSummary summary;
  bool has_field_ttls = false;
  importer::KeyCounts counts;
  const auto note = [&](const rdb::Key& key) {
    ++summary.keys;
    counts.on_key(key.database);
    has_field_ttls = has_field_ttls || key.info.has_field_ttls;
    return Result<void>();
  };
  const auto warn = [&](ByteView name, ByteView text) {
    counts.on_property(name);
    if (name.starts_with(rdb::kNoteProperty)) {
      console.print("warning: " + printable(name.substr(rdb::kNoteProperty.size())));
    }
    if (auto omission = rdb::omission_of(name, text); !omission.empty()) {
      summary.omissions.insert(std::move(omission));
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
      written = input.ok() ? write(piece) : std::unexpected(input.error());
    }
  }
  return written.transform([&summary] { return std::move(summary); });
}

int report_no_export(const Error& error) {
  return complain(error.code == ErrorCode::kConfig ? kBadInput : kFailed,
                  "nothing was exported: " + error.detail);
}

int keep_export(const ExportSummary& summary, OutputFile& file, importer::Console& console) {
  const auto keys = importer::counted(summary.keys, "key");
  if (summary.omissions.empty()) {
    if (const auto kept = file.commit(); !kept) {
      return report_no_export(kept.error());
    }
    console.print("Exported " + keys);
    return kOk;
  }
  const auto name = file.commit_incomplete();
  if (!name) {
    return report_no_export(name.error());
  }
  for (const auto& omission : summary.omissions) {
    console.print("not exported: " + omission);
  }
  return complain(kFailed,
                  fmt::format("the export is incomplete. If you need nothing that is listed above, "
                              "use {}, which has {}. `kvorum backup` keeps all kinds of data",
                              *name, keys));
}

int run_export(ExportFlags& flags) {
  OutputFile file;
  const auto opened = check_export_mappings(flags.mappings)
                          .and_then([&] { return resolve_address(flags.address); })
                          .and_then([&] { return file.open(flags.out); });
  importer::Console console;
  const auto summary =
      opened.and_then([&] { return fetch_export(flags, console); })
          .and_then([&](const importer::Snapshot& snapshot) {
            return write_export(snapshot.bytes(), flags.server == "valkey", file, console);
          });
  console.clear();
  return summary ? keep_export(*summary, file, console) : report_no_export(summary.error());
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
