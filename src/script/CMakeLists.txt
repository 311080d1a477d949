# Static: a library of another patch level would lay out its objects in another way, and nodes could
# differ. The one that throws C++ exceptions.
find_library(LUA_LIBRARY liblua5.1-c++.a REQUIRED)
kvorum_library(script
  SOURCES base.cc bits.cc json.cc msgpack.cc pattern.cc redis.cc run.cc struct.cc text.cc values.cc
          work.cc
  DEPS base model
  LIBS ${LUA_LIBRARY}
  TESTS safety_test.cc script_test.cc)
foreach(symbol _Z12luaS_newlstrP9lua_StatePKcm _Z10luaO_str2dPKcPd lua_next lua_checkstack)
  target_link_options(kvorum_script INTERFACE LINKER:--wrap=${symbol})  # see work.cc
endforeach()
