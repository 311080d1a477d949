# Static: a library of another patch level would lay out its objects in another way, and nodes could
# differ. The one that throws C++ exceptions.
find_library(LUA_LIBRARY liblua5.1-c++.a REQUIRED)
kvorum_library(script
  SOURCES api.cc engine.cc json_options.cc launcher.cc load_globals.cc state.cc table_guard.cc
          lib/base.cc lib/bits.cc lib/internals.cc lib/json.cc lib/msgpack.cc
          lib/pattern.cc lib/redis.cc lib/sandbox.cc lib/stack_guard.cc lib/struct.cc lib/text.cc
          lib/values.cc lib/wrappers.cc
          v5/reply.cc v5/run.cc v5/steps.cc
  DEPS base model
  LIBS ${LUA_LIBRARY}
  TESTS crash_test.cc engine_test.cc v5/safety_test.cc v5/script_test.cc)
foreach(symbol _Z12luaS_newlstrP9lua_StatePKcm _Z10luaO_str2dPKcPd _Z9luaC_stepP9lua_State lua_next
               _Z11luaH_setnumP9lua_StateP5Tablei lua_checkstack lua_rawgeti lua_resume
               _Z11luaS_resizeP9lua_Statei)
  target_link_options(kvorum_script INTERFACE LINKER:--wrap=${symbol})  # see lib/wrappers.cc
endforeach()

kvorum_fuzz(script_fuzz fuzz/script_fuzz.cc script)
if(TARGET script_fuzz)
  target_sources(script_fuzz PRIVATE fuzz/generator.cc)
endif()
if(KVORUM_FUZZ)
  target_compile_definitions(kvorum_script PRIVATE KVORUM_FUZZ)  # a failed stack check aborts
endif()
