#include "app/common/shell/policy_hints.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/ascii.h"
#include "base/shown_text.h"

namespace kvorum::app {
namespace {

std::string literal_star_warning(ByteView keyspace, ByteView prefix) {
  const auto stem = prefix.substr(0, prefix.size() - 1);
  return fmt::format(
      "warning: the * in the prefix {} is literal, so the policy covers only keys that contain it. "
      "To cover {}",
      shown(prefix),
      stem.empty() ? fmt::format("all keys, use KV.KEYSPACE ALTER {} level=", word(keyspace))
                   : fmt::format("all keys that start with {0}, set it for {0}", quote(stem)));
}

// `list` is a reply of KV.POLICY LIST: [[keyspace, prefix, level], ...].
bool lists_prefix(const Result<wire::Reply>& list, ByteView prefix) {
  return list && std::ranges::any_of(list->elements, [prefix](const wire::Reply& policy) {
           return policy.elements.size() > 1 && policy.elements[1].text == prefix;
         });
}

}  // namespace

std::vector<std::string> policy_hints(std::span<const ByteView> args, const wire::Reply& reply,
                                      CliSender& sender) {
  std::vector<std::string> hints;
  if (args.size() < 2 || !same_word(args[0], "KV.POLICY") || reply.is_error()) {
    return hints;
  }
  if (same_word(args[1], "LIST")) {
    for (const auto& policy : reply.elements) {
      if (const auto& parts = policy.elements; parts.size() > 1 && parts[1].text.ends_with('*')) {
        hints.push_back(literal_star_warning(parts[0].text, parts[1].text));
      }
    }
    return hints;
  }
  const bool has_set = same_word(args[1], "SET") && reply.text == "OK";
  if (!has_set || args.size() < 4 || !args[3].ends_with('*')) {
    return hints;
  }
  const auto prefix = args[3];
  const auto stem = prefix.substr(0, prefix.size() - 1);
  const ByteView command[] = {"KV.POLICY", "LIST", args[2]};
  const auto list = sender.send(command);
  if (lists_prefix(list, prefix)) {
    hints.push_back(literal_star_warning(args[2], prefix));
  } else if (lists_prefix(list, stem)) {
    hints.push_back(fmt::format("note: the policy is stored as {}, without the *", quote(stem)));
  } else {
    hints.push_back(
        fmt::format("warning: the * in the prefix {} is literal if the level is weaker than that "
                    "of any key it would cover; KV.POLICY LIST did not show which applies",
                    shown(prefix)));
  }
  return hints;
}

}  // namespace kvorum::app
