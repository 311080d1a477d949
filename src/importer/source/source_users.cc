#include "importer/source/source_users.h"

#include <cerrno>
#include <cstring>
#include <fstream>
#include <set>

#include "base/shown_text.h"
#include "base/text_in.h"
#include "base/words.h"
#include "psync/replica_link.h"

namespace kvorum::app::importer {
namespace {

constexpr std::size_t kMaxAclFileBytes = std::size_t{8} << 20;

std::vector<ByteView> split_at_blanks(ByteView line) {
  constexpr ByteView kBlanks = " \t\r";
  std::vector<ByteView> words;
  for (auto begin = line.find_first_not_of(kBlanks); begin != ByteView::npos;) {
    const auto end = line.find_first_of(kBlanks, begin);
    words.push_back(line.substr(begin, end - begin));
    begin = line.find_first_not_of(kBlanks, end);
  }
  return words;
}

ByteView take_acl_line(ByteView& text) {
  const auto line = text.substr(0, text.find('\n'));
  text.remove_prefix(std::min(line.size() + 1, text.size()));
  return line;
}

}  // namespace

Result<std::vector<SourceUser>> parse_acl_lines(ByteView text) {
  std::vector<SourceUser> users;
  std::set<ByteView> names;
  for (std::size_t number = 1; !text.empty(); ++number) {
    const auto words = split_at_blanks(take_acl_line(text));
    if (words.empty() || words[0].starts_with('#')) {
      continue;
    }
    if (words.size() < 2 || words[0] != "user") {
      return fail(ErrorCode::kFormat, "line {} does not begin with 'user' and a name", number);
    }
    if (!names.insert(words[1]).second) {
      return fail(ErrorCode::kFormat, "line {} repeats the user {}", number, shown(words[1]));
    }
    users.push_back({Bytes(words[1]), std::vector<Bytes>(words.begin() + 2, words.end())});
  }
  if (users.empty()) {
    return fail(ErrorCode::kFormat, "it has no users");
  }
  return users;
}

Result<std::vector<SourceUser>> read_acl_file(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  file.peek();  // fails for a directory
  if (!file.is_open() || file.bad()) {
    return fail(ErrorCode::kConfig, "{}: {}", path, std::strerror(errno));
  }
  const auto text = read_text(file, kMaxAclFileBytes);
  return text.and_then(parse_acl_lines).transform_error([&path](const Error& error) {
    return Error{ErrorCode::kFormat, fmt::format("{}: {}", path, error.detail)};
  });
}

Result<std::vector<SourceUser>> fetch_users(const SourceServer& server) {
  auto link = ReplicaLink::open(server);
  const auto list = link.and_then([](ReplicaLink& open) { return open.ask({"ACL", "LIST"}); });
  if (!list) {
    return std::unexpected(list.error());
  }
  if (list->is_error()) {
    return link->refusal("ACL LIST", list->text);
  }
  Bytes text;
  for (const auto& line : list->elements) {
    text.append(line.text).append("\n");
  }
  return parse_acl_lines(text).transform_error([](const Error& error) {
    return Error{error.code, "the source's ACL LIST: " + error.detail};
  });
}

}  // namespace kvorum::app::importer
