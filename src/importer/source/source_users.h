// Reads the users of a Redis or Valkey server, or of its ACL file.
#pragma once

#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/error.h"
#include "psync/source_url.h"

namespace kvorum::app::importer {

struct SourceUser {
  Bytes name;
  std::vector<Bytes> rules;
};

// Each line is "user NAME RULE...", a comment or empty. An error names the line, and shows none of
// its text, which may have a password.
Result<std::vector<SourceUser>> parse_acl_lines(ByteView text);

Result<std::vector<SourceUser>> read_acl_file(const std::string& path);
Result<std::vector<SourceUser>> fetch_users(const SourceServer& server);

}  // namespace kvorum::app::importer
