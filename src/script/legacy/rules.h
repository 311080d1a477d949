// Where the shared libraries behave differently for the frozen engine of cluster version 5, which
// runs the scripts in old log entries. Each predicate returns true if the script follows the old
// rule. None of these rules may change or go.
#pragma once

#include "script/lib/lua.h"

namespace kvorum::script::legacy {

// string.dump does not exist.
inline bool lacks_string_dump(lua_State* lua) { return run_of(lua).is_v5; }

// bit.tohex throws a C++ exception for the lowest digit count.
inline bool throws_in_tohex(lua_State* lua) { return run_of(lua).is_v5; }

// cjson.decode refuses invalid numbers that start with a letter, such as nan.
inline bool lacks_json_number_words(lua_State* lua) { return run_of(lua).is_v5; }

// Numbers in commands and double replies are printed with 17 digits.
inline bool prints_17_digits(lua_State* lua) { return run_of(lua).is_v5; }

// Line breaks in an error text are neither trimmed nor replaced.
inline bool keeps_line_breaks_in_errors(lua_State* lua) { return run_of(lua).is_v5; }

// true and false become 1 and nil even after redis.setresp(3).
inline bool lacks_boolean_replies(lua_State* lua) { return run_of(lua).is_v5; }

// getmetatable(_G) is false instead of a read-only table.
inline bool hides_metatable_of_globals(lua_State* lua) { return run_of(lua).is_v5; }

// The errors for a bad function name, for a command in a library's body and for a registration
// outside it differ from those of Redis.
inline bool has_own_library_errors(lua_State* lua) { return run_of(lua).is_v5; }

// redis.sha1hex raises an error for a value that is neither a string nor a number.
inline bool hashes_only_strings(lua_State* lua) { return run_of(lua).is_v5; }

// A function's flags are case-sensitive, and end at the first empty one.
inline bool reads_function_flags_literally(lua_State* lua) { return run_of(lua).is_v5; }

// redis.register_function does not check the types of its arguments as Redis does.
inline bool skips_registration_checks(lua_State* lua) { return run_of(lua).is_v5; }

// A size in a struct format is limited by v5::kMostBytes instead of INT_MAX.
inline bool limits_struct_sizes(lua_State* lua) { return run_of(lua).is_v5; }

// A plain search costs steps for the whole rest of the text, wherever it ends.
inline bool charges_search_in_advance(lua_State* lua) { return run_of(lua).is_v5; }

// A replacement that grows far beyond the memory limit uses up all steps.
inline bool limits_gsub_by_steps(lua_State* lua) { return run_of(lua).is_v5; }

// lua_next counts no work for the empty slots that it skips.
inline bool ignores_skipped_slots(lua_State* lua) { return run_of(lua).is_v5; }

// A coroutine that a C++ exception ends leaves its top value as the error, instead of nil.
inline bool keeps_value_after_exception(lua_State* lua) { return run_of(lua).is_v5; }

// Library functions must not grow the Lua stack where version 5 did not, because that allocates.
inline bool forbids_stack_growth(lua_State* lua) { return run_of(lua).is_v5; }

// Counts work that version 5 ignores.
inline void add_new_work(lua_State* lua, std::size_t work) {
  if (auto& run = run_of(lua); !run.is_v5) {
    run.add_work(lua, work);
  }
}

// How a script's first line (`#!lua ...`) is parsed, which happens without a Lua state.
struct FirstLineRules {
  ByteView blanks;
  bool matches_case;  // of a library's engine, and of `name`
  bool quotes_names;  // an error quotes the name of the engine or option, not the whole word
};
constexpr FirstLineRules first_line_rules(bool is_v5) {
  return {.blanks = is_v5 ? " " : " \t\r", .matches_case = is_v5, .quotes_names = is_v5};
}

}  // namespace kvorum::script::legacy
