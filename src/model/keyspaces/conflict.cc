#include "model/keyspaces/conflict.h"

namespace kvorum {

std::optional<Conflict> parse_conflict(ByteView word) {
  for (const auto conflict :
       {Conflict::kLww, Conflict::kSiblings, Conflict::kLexical, Conflict::kMerge}) {
    if (word == to_string(conflict)) {
      return conflict;
    }
  }
  return std::nullopt;
}

const char* to_string(Conflict conflict) {
  switch (conflict) {
    case Conflict::kLww:
      return "lww";
    case Conflict::kSiblings:
      return "siblings";
    case Conflict::kLexical:
      return "lexical";
    case Conflict::kMerge:
      return "merge";
  }
  return "?";
}

}  // namespace kvorum
