// What one run of `kvorum import` is asked to do.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "psync/source_url.h"

namespace kvorum::app::importer {

struct SelectionFlags {
  std::string database;                                       // a number or a keyspace's name
  std::vector<std::pair<std::string, std::string>> mappings;  // --map-db
};

struct JobOptions {
  std::vector<std::string> paths;  // of files or directories, if there is no server
  std::optional<SourceServer> server;
  client::Endpoint target;
  std::map<std::uint64_t, std::string> destinations;  // --map-db, without --only-db
  std::optional<SelectionFlags> only;
  std::optional<std::string> match;
  std::string acl_file;
  bool users = false;  // those of the server
  bool follow = false;
  bool replace = false;
  bool missing_only = false;
  bool overwrite = false;
  bool finish = false;  // there is no source, and `only` names a database of the target
  bool verify = false;
  bool verify_only = false;

  // Whether the destination may have keys, and clients that write.
  bool is_live() const { return missing_only || overwrite; }
  bool is_selective() const { return match || is_live(); }
};

}  // namespace kvorum::app::importer
