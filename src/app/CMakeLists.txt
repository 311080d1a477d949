# The program, and its parts as libraries so that tests reach them. The partial program of
# `./dev up` lacks the subcommands of these directories, apart from their *_flags.cc.
kvorum_glob(instruments audit/*.cc bench/*.cc check/*.cc demo/*demo.cc demo/narrator.cc
            import/*.cc run/*.cc sim/*.cc common/stage/*.cc)
list(FILTER instruments EXCLUDE REGEX "_(flags|test)[.]cc$")
kvorum_glob(partial partial/*.cc)

find_package(spdlog REQUIRED)
configure_file(common/version.h.in ${CMAKE_CURRENT_BINARY_DIR}/generated/app/common/version.h)

# The scenarios of `kvorum demo` become the rows of a table in a header.
set(rows "")
foreach(name sequential-not-linearizable three-levels)
  set(file ${CMAKE_SOURCE_DIR}/scenarios/${name}.json)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${file})
  file(READ ${file} text)
  string(APPEND rows "    {\"${name}\", R\"json(${text})json\"},\n")
endforeach()
configure_file(demo/demo_scenarios.h.in generated/app/demo/demo_scenarios.h @ONLY)

kvorum_library(app
  EXCLUDE main.cc ${instruments} ${partial}
  DEPS base model text access wire front rdb dynamo kv commands node store net client trace psync
       health history
  LIBS OpenSSL::SSL fmt spdlog::spdlog edit stdc++exp
  TEST_LIBS kvorum_instruments)
target_include_directories(kvorum_app PUBLIC ${CMAKE_CURRENT_BINARY_DIR}/generated)
kvorum_cold(kvorum_app)

add_library(kvorum_instruments OBJECT ${instruments})
target_link_libraries(kvorum_instruments PUBLIC kvorum_app kvorum_sim kvorum_check kvorum_lab
                      kvorum_load_generator kvorum_importer)
kvorum_batches(kvorum_instruments "" ${instruments})
kvorum_precompile(kvorum_instruments source_headers)
kvorum_warm(kvorum_instruments)

# A program appears at its path atomically, so a link that is interrupted leaves the old one.
string(REPLACE "-o <TARGET>" "-o <TARGET>.new" link "${CMAKE_CXX_LINK_EXECUTABLE}")
set(CMAKE_CXX_LINK_EXECUTABLE "${link}" "mv -f <TARGET>.new <TARGET>")

add_executable(kvorum main.cc)
target_link_libraries(kvorum PRIVATE kvorum_instruments)
add_executable(kvorum_partial EXCLUDE_FROM_ALL main.cc ${partial})
foreach(program kvorum kvorum_partial)
  target_link_libraries(${program} PRIVATE kvorum_app)
  target_link_options(${program} PRIVATE LINKER:--build-id)  # names its file of symbols
  kvorum_cold(${program})
  list(TRANSFORM request_path PREPEND kvorum_ OUTPUT_VARIABLE libraries)
  kvorum_link_first(${program} ${libraries})
  if(NOT KVORUM_SANITIZE)
    target_link_libraries(${program} PRIVATE ${JEMALLOC})  # rows are very many small blocks
  endif()
endforeach()
kvorum_link_first(kvorum kvorum_sim kvorum_check kvorum_load_generator)
