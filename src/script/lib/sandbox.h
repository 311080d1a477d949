// Loading and calling a script, as far as both engines do it alike.
#pragma once

#include "script/lib/lua.h"

namespace kvorum::script {

// Makes the globals read-only.
void guard_globals(lua_State* lua);
[[noreturn]] void raise_missing_global(lua_State* lua, ByteView name);
[[noreturn]] void raise_read_only(lua_State* lua);
// The error handler. It turns an error into a table with its source and line.
int note_place(lua_State* lua);

struct Header {
  Bytes error;  // why the text cannot run
  bool read_only = false;
  bool allows_oom = false;
  bool no_cluster = false;
  Library library;
};
// Removes and parses `#!lua name=... flags=no-writes,...`, which a library must have.
void read_first_line(ByteView& text, bool is_library, bool is_v5, Header& header);
Bytes compile_error(bool is_library, ByteView reason);

// Runs a library's body. Pops note_place and the body, which are all that the stack holds. Returns
// the error, if any.
Bytes register_functions(lua_State* lua);
// Runs what the registry has under kLoaded, and converts its result. Returns the error, if any.
Bytes call_loaded(lua_State* lua, const Script& script, ReplyWriter& reply,
                  void (*convert)(lua_State*, ReplyWriter&));

// Pushes an array of these strings.
void push_list(lua_State* lua, std::span<const ByteView> items);
// Pops what a failed call has left, and returns the error for the client.
Bytes pop_error(lua_State* lua, const Script& script);

}  // namespace kvorum::script
