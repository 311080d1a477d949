#include "importer/replay/determinism.h"

#include <algorithm>
#include <string>

#include "base/ascii.h"
#include "base/parse.h"

namespace kvorum::app::importer {
namespace {

// The TTLs that a script sets are not postponed, and those that it reads are. The databases that
// it names are not mapped.
constexpr ByteView kVaryingWords[] = {
    "ex",        "exat",           "expire",      "expireat",  "georadius",  "georadiusbymember",
    "geosearch", "geosearchstore", "hgetall",     "hkeys",     "hrandfield", "hscan",
    "hvals",     "keys",           "pexpire",     "pexpireat", "psetex",     "pttl",
    "px",        "pxat",           "randomkey",   "restore",   "scan",       "sdiff",
    "setex",     "sinter",         "smembers",    "sort",      "spop",       "srandmember",
    "sscan",     "sunion",         "time",        "ttl",       "xadd",       "xautoclaim",
    "xclaim",    "xreadgroup",     "zrandmember", "zscan",     "copy",       "flushall",
    "move",      "select",         "swapdb"};

bool is_varying_word(ByteView text) {
  return std::ranges::any_of(kVaryingWords, [text](ByteView one) { return same_word(text, one); });
}

// Looks at the text between any two adjacent string delimiters.
bool has_varying_literal(ByteView code) {
  constexpr ByteView kDelimiters = "'\"[]";
  for (auto begin = code.find_first_of(kDelimiters); begin != ByteView::npos;) {
    const auto end = code.find_first_of(kDelimiters, begin + 1);
    if (end != ByteView::npos && is_varying_word(code.substr(begin + 1, end - begin - 1))) {
      return true;
    }
    begin = end;
  }
  return false;
}

}  // namespace

bool may_have_other_result(Arguments command) {
  const auto name = lower(command[0]);
  if (name == "zunionstore" || name == "zinterstore") {
    return command.size() > 2 && parse_number<int>(command[2]).value_or(0) > 2;
  }
  if (name == "xadd" || name == "xtrim") {
    return std::ranges::any_of(command, [](ByteView word) { return same_word(word, "ACKED"); });
  }
  return name == "sort" || name == "geosearchstore" || name == "georadius" ||
         name == "georadiusbymember";
}

bool is_script(Arguments command) {
  return same_word(command[0], "EVAL") || same_word(command[0], "EVALSHA");
}

bool may_be_nondeterministic(Arguments script) {
  return script.size() < 2 || same_word(script[0], "EVALSHA") ||
         script[1].find("random") != ByteView::npos || has_varying_literal(script[1]) ||
         std::ranges::any_of(script.subspan(2), is_varying_word);
}

}  // namespace kvorum::app::importer
