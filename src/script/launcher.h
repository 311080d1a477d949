// Calls compiled scripts. It keeps what every call needs, so that a short script allocates little
// more than the strings of its arguments.
#pragma once

#include "script/lib/lua.h"

namespace kvorum::script {

class Launcher {
 public:
  // Call it once, after guard_globals().
  void open(lua_State* lua);
  // Sets KEYS and ARGV, calls the function with this registry reference, and writes its result.
  // Returns the error, or an empty string.
  Bytes call(lua_State* lua, int function, const Script& script, ReplyWriter& reply) const;
  // Runs the body of the library with this reference, and returns its error.
  Bytes run_body(lua_State* lua, int library) const;
  // As call(), for the function that the body has just registered.
  Bytes call_function(lua_State* lua, const Script& script, ReplyWriter& reply) const;

 private:
  // References in the registry.
  int error_handler_ = LUA_NOREF;
  int globals_ = LUA_NOREF;
  int keys_name_ = LUA_NOREF;
  int args_name_ = LUA_NOREF;
};

}  // namespace kvorum::script
