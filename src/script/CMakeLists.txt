# Static: a library of another patch level would lay out its objects in another way, and nodes could
# differ. The one that throws C++ exceptions.
find_library(LUA_LIBRARY liblua5.1-c++.a REQUIRED)
kvorum_library(script
  EXCLUDE fuzz/generator.cc
  DEPS base model
  LIBS ${LUA_LIBRARY})
foreach(symbol _Z12luaS_newlstrP9lua_StatePKcm _Z10luaO_str2dPKcPd _Z9luaC_stepP9lua_State lua_next
               _Z11luaH_setnumP9lua_StateP5Tablei lua_checkstack lua_rawgeti lua_resume
               _Z11luaS_resizeP9lua_Statei)
  target_link_options(kvorum_script INTERFACE LINKER:--wrap=${symbol})  # see lib/wrappers.cc
endforeach()

if(TARGET script_fuzz)
  target_sources(script_fuzz PRIVATE fuzz/generator.cc)
endif()
if(KVORUM_FUZZ)
  target_compile_definitions(kvorum_script PRIVATE KVORUM_FUZZ)  # a failed stack check aborts
endif()
