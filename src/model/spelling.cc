#include "model/spelling.h"

#include <algorithm>
#include <utility>

#include "base/ascii.h"

namespace kvorum {

std::string standard_spelling(ByteView name) {
  constexpr std::pair<ByteView, ByteView> kEndings[] = {
      {"-consistency", ""},    {"-consistent", ""},        {"isability", "izable"},
      {"izability", "izable"}, {"isable", "izable"},       {"sequentially", "sequential"},
      {"causally", "causal"},  {"eventually", "eventual"}, {"consistent-prefix", "prefix"},
  };
  name.remove_prefix(std::min(name.find_first_not_of(' '), name.size()));
  auto out = lower(name.substr(0, name.find_last_not_of(' ') + 1));
  std::ranges::replace_if(out, [](char c) { return c == ' ' || c == '_'; }, '-');
  for (const auto& [ending, standard] : kEndings) {
    if (out.ends_with(ending)) {
      out.replace(out.size() - ending.size(), ending.size(), standard);
    }
  }
  return out;
}

}  // namespace kvorum
