#include "importer/replay/write_filter.h"

#include <algorithm>
#include <array>

#include "base/ascii.h"
#include "base/parse.h"
#include "importer/replay/determinism.h"
#include "importer/replay/replayer.h"

namespace kvorum::app::importer {
namespace {

// Looks for the names of such commands in the script's string literals and arguments.
bool may_leave_its_database(Arguments script) {
  constexpr std::array<ByteView, 5> kNames = {"select", "move", "copy", "swapdb", "flushall"};
  if (!same_word(script[0], "EVAL") || script.size() < 2) {
    return true;
  }
  auto code = lower(script[1]);
  std::ranges::replace(code, '"', '\'');
  return std::ranges::any_of(kNames, [&](ByteView name) {
    return code.find(fmt::format("'{}'", name)) != std::string::npos ||
           std::ranges::any_of(script, [name](ByteView word) { return same_word(word, name); });
  });
}

}  // namespace

WriteEffect effect_of(Arguments command, std::uint64_t database, const DatabaseMap& mapping) {
  const auto only = mapping.only();
  if (!only || same_word(command[0], "FLUSHALL")) {
    return WriteEffect::kAsWritten;
  }
  if (same_word(command[0], "FUNCTION")) {
    return WriteEffect::kNone;
  }
  if (same_word(command[0], "SWAPDB")) {
    const auto is_imported = [only](ByteView word) {
      return parse_number<std::uint64_t>(word) == only;
    };
    return std::ranges::count_if(command, is_imported) == 1 ? WriteEffect::kNeedsOtherDatabase
                                                            : WriteEffect::kNone;
  }
  if (is_script(command) && may_leave_its_database(command)) {
    return WriteEffect::kNeedsOtherDatabase;
  }
  if (other_database(command).value_or(database) == only) {
    return database == only ? WriteEffect::kAsWritten : WriteEffect::kNeedsOtherDatabase;
  }
  return database == only && same_word(command[0], "MOVE") ? WriteEffect::kDeletesKey
                                                           : WriteEffect::kNone;
}

}  // namespace kvorum::app::importer
