#include "app/import/source_users.h"

#include <cerrno>
#include <cstring>
#include <fstream>
#include <set>

#include "app/sync/replica_link.h"
#include "base/shown_text.h"
#include "base/words.h"

namespace kvorum::app::importer {
namespace {

constexpr std::size_t kMaxAclFileBytes = std::size_t{8} << 20;

std::vector<ByteView> split_at_blanks(ByteView line) {
  constexpr ByteView kBlanks = " \t";
  std::vector<ByteView> words;
  for (auto begin = line.find_first_not_of(kBlanks); begin != ByteView::npos;) {
    const auto end = line.find_first_of(kBlanks, begin);
    words.push_back(line.substr(begin, end - begin));
    begin = line.find_first_not_of(kBlanks, end);
  }
  return words;
}

// A line ends with LF, CR or CRLF.
ByteView take_acl_line(ByteView& text) {
  const auto line = text.substr(0, text.find_first_of("\r\n"));
  text.remove_prefix(line.size());
  text.remove_prefix(text.starts_with('\r') ? 1 : 0);
  text.remove_prefix(text.starts_with('\n') ? 1 : 0);
  return line;
}

}  // namespace

Result<std::vector<SourceUser>> parse_acl_lines(ByteView text) {
  constexpr ByteView kByteOrderMark = "\xef\xbb\xbf";
  if (text.find('\0') != ByteView::npos) {
    return fail(ErrorCode::kFormat, "it is not UTF-8 text");
  }
  text.remove_prefix(text.starts_with(kByteOrderMark) ? kByteOrderMark.size() : 0);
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
  Bytes text(kMaxAclFileBytes + 1, '\0');
  file.read(text.data(), std::ssize(text));
  if (!file.is_open() || file.bad()) {
    return fail(ErrorCode::kConfig, "{}: {}", path, std::strerror(errno));
  }
  text.resize(static_cast<std::size_t>(file.gcount()));
  if (text.size() > kMaxAclFileBytes) {
    return fail(ErrorCode::kFormat, "{}: an ACL file may have {} bytes", path, kMaxAclFileBytes);
  }
  return parse_acl_lines(text).map_error([&path](const Error& error) {
    return Error{error.code, fmt::format("{}: {}", path, error.detail)};
  });
}

Result<std::vector<SourceUser>> fetch_users(const SourceServer& server) {
  auto link = ReplicaLink::open(server);
  const auto list = link.and_then([](ReplicaLink& open) { return open.ask({"ACL", "LIST"}); });
  if (!list) {
    return tl::unexpected(list.error());
  }
  if (list->is_error()) {
    return link->refusal("ACL LIST", list->text);
  }
  Bytes text;
  for (const auto& line : list->elements) {
    text.append(line.text).append("\n");
  }
  return parse_acl_lines(text).map_error([](const Error& error) {
    return Error{error.code, "the source's ACL LIST: " + error.detail};
  });
}

}  // namespace kvorum::app::importer
