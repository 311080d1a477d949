#include "health/phrases.h"

#include <fmt/format.h>

#include "base/ascii.h"

namespace kvorum::status {
namespace {

std::string enumeration(ByteView noun, const std::vector<std::string>& items) {
  auto text = fmt::format("{}{} ", noun, items.size() == 1 ? "" : "s");
  for (std::size_t i = 0; i < items.size(); ++i) {
    text.append(i == 0 ? "" : i + 1 == items.size() ? " and " : ", ").append(items[i]);
  }
  return text;
}

}  // namespace

std::string name_nodes(const std::vector<NodeId>& nodes) {
  std::vector<std::string> items;
  items.reserve(nodes.size());
  for (const auto node : nodes) {
    items.push_back(std::to_string(node.value()));
  }
  return enumeration("node", items);
}

std::string nodes_with_verb(const std::vector<NodeId>& nodes, ByteView singular, ByteView plural) {
  return fmt::format("{} {}", name_nodes(nodes), nodes.size() == 1 ? singular : plural);
}

std::string name_all(ByteView noun, const std::vector<std::string>& names) {
  constexpr std::size_t kMaxNames = 3;
  std::vector<std::string> items;
  for (const auto& name : names) {
    if (items.size() == kMaxNames) {
      items.push_back(fmt::format("{} more", names.size() - kMaxNames));
      break;
    }
    items.push_back(fmt::format("'{}'", name));
  }
  return enumeration(noun, items);
}

std::string sentence(std::string text) {
  if (!text.empty()) {
    text.replace(0, 1, upper(text.substr(0, 1))).append(text.ends_with('.') ? "" : ".");
  }
  return text;
}

void append_sentence(std::string& paragraph, ByteView text) {
  paragraph.append(paragraph.empty() || text.empty() ? "" : " ").append(text);
}

std::string join_clauses(std::vector<std::string> clauses) {
  constexpr std::size_t kMaxClauses = 4;
  if (const auto count = clauses.size(); count > kMaxClauses) {
    clauses.resize(kMaxClauses);
    clauses.push_back(fmt::format("and {} more", count - kMaxClauses));
  }
  return fmt::to_string(fmt::join(clauses, "; "));
}

}  // namespace kvorum::status
