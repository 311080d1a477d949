# Shared build rules: tool detection, warnings, and one function per kind of target.
option(KVORUM_FUZZ "build the libFuzzer targets (needs clang)" OFF)
option(KVORUM_UNIT_ONLY "leave out tests/ and bench/, which need the release program" OFF)
option(KVORUM_MUTANTS "plant the bugs of base/mutants.def, asleep until one is picked" OFF)
set(KVORUM_SANITIZE "" CACHE STRING "sanitizers, for example address,undefined or thread")

find_program(CCACHE ccache)
if(CCACHE)
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CCACHE})
endif()
# With the C library's allocator, GCC spends 6 % of its time in malloc and free.
find_library(JEMALLOC jemalloc REQUIRED)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  list(PREPEND CMAKE_CXX_COMPILER_LAUNCHER env LD_PRELOAD=${JEMALLOC} MALLOC_CONF=thp:always)
endif()
find_program(MOLD mold)
if(MOLD)
  add_link_options(-fuse-ld=mold)
  # Debian 13's mold cannot read the linker script with which GCC adds this library.
  add_link_options($<$<CXX_COMPILER_ID:GNU>:-fno-link-libatomic>)
endif()

# Debian's C++ library is too old, so programs load the compiler's. A static copy would share its
# symbols with the one that RocksDB loads. The link is at ../lib/kvorum from the program, as in the
# package, and keeps the compiler's other libraries off the run path.
execute_process(COMMAND ${CMAKE_CXX_COMPILER} -print-file-name=libstdc++.so.6
                OUTPUT_VARIABLE cxx_library OUTPUT_STRIP_TRAILING_WHITESPACE)
file(REAL_PATH ${cxx_library} cxx_library)
set(CMAKE_BUILD_RPATH ${CMAKE_BINARY_DIR}/src/lib/kvorum)
file(MAKE_DIRECTORY ${CMAKE_BUILD_RPATH})
file(CREATE_LINK ${cxx_library} ${CMAKE_BUILD_RPATH}/libstdc++.so.6 SYMBOLIC)

find_package(GTest)  # the program alone needs none
find_package(Threads REQUIRED)
find_package(OpenSSL REQUIRED)
include(GoogleTest)

add_library(kvorum_flags INTERFACE)
target_compile_options(kvorum_flags INTERFACE -Wall -Wextra -Wconversion
                       -Wno-sign-conversion -Wnon-virtual-dtor)
# Warnings are errors with the tested compilers. New warnings of a later one must not stop a build.
if("${CMAKE_CXX_COMPILER_ID} ${CMAKE_CXX_COMPILER_VERSION}" MATCHES "^(GNU 16|Clang 22)[.]")
  target_compile_options(kvorum_flags INTERFACE -Werror)
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # GCC takes the names of a scoped enumeration for shadows of global ones.
  target_compile_options(kvorum_flags INTERFACE -Wshadow=local)
  # GCC warns of what its own inlining made up, and under a sanitizer of fences, too.
  target_compile_options(kvorum_flags INTERFACE -Wno-maybe-uninitialized -Wno-stringop-overread
                         -Wno-tsan)
  # GCC collects its own garbage from 128 MB on, which takes a tenth of a large batch's time.
  # With these, it first does at 2 GB, and the largest batch stays below 3 GB.
  target_compile_options(kvorum_flags INTERFACE --param=ggc-min-heapsize=1300000
                         --param=ggc-min-expand=50)
  target_compile_options(kvorum_flags INTERFACE -fno-plt)  # saves a jump in each call of memcpy
  if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
    # GCC would clear and copy small objects with `rep` instructions, which are slow to start.
    target_compile_options(kvorum_flags INTERFACE -mstringop-strategy=libcall)
  endif()
else()
  target_compile_options(kvorum_flags INTERFACE -Wshadow)
  # Clang also reports what the templates of Debian's libraries use.
  target_compile_options(kvorum_flags INTERFACE -Wno-deprecated-declarations)
endif()
target_include_directories(kvorum_flags INTERFACE ${CMAKE_SOURCE_DIR}/src)

if(KVORUM_SANITIZE)
  add_compile_options(-fsanitize=${KVORUM_SANITIZE} -fno-omit-frame-pointer
                      -fno-sanitize-recover=all)
  add_link_options(-fsanitize=${KVORUM_SANITIZE})
endif()
if(KVORUM_FUZZ)
  # Everything reports its coverage; only the fuzz targets link the fuzzer, which has a main().
  add_compile_options(-fsanitize=fuzzer-no-link)
endif()
if(KVORUM_MUTANTS)
  add_compile_definitions(KVORUM_MUTANTS)
endif()
# The standard library checks its preconditions in every build whose speed is not measured.
if(KVORUM_MUTANTS OR NOT CMAKE_BUILD_TYPE STREQUAL "Release")
  add_compile_definitions(_GLIBCXX_ASSERTIONS)
endif()

include(cmake/sources.cmake)
include(cmake/batches.cmake)
include(cmake/optimization.cmake)
include(cmake/precompiled.cmake)

if(GTest_FOUND)
  add_custom_target(unit_tests)  # every FOLDER_test
endif()
add_custom_target(fuzzers)     # every kvorum_fuzz

# Makes each test of FOLDER_test known to CTest. Those that match `long_tests` are known a second
# time, at their full size (base/test_size.h).
function(kvorum_register_tests folder long_tests)
  set(common ${folder}_test DISCOVERY_TIMEOUT 60 WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
  set(long_run ENVIRONMENT KVORUM_LONG_TESTS=1)
  if(KVORUM_SANITIZE)
    # The longest simulated runs take some minutes then.
    gtest_discover_tests(${common} TEST_PREFIX ${folder}/ PROPERTIES TIMEOUT 1800 ${long_run})
    return()
  endif()
  gtest_discover_tests(${common} TEST_PREFIX ${folder}/ PROPERTIES TIMEOUT 300)
  if(long_tests)
    list(JOIN long_tests : filter)
    gtest_discover_tests(${common} TEST_PREFIX ${folder}/long/ TEST_FILTER ${filter}
                         PROPERTIES TIMEOUT 1800 LABELS more ${long_run})
  endif()
endfunction()

# The linker keeps the first copy of each inline function and template instance. If the libraries
# came after a test program's own objects, they would call its unoptimised copies. Only mold takes
# members from an archive that precedes their use.
function(kvorum_link_first program)
  if(MOLD)
    foreach(library ${ARGN})
      set(is_archive $<STREQUAL:$<TARGET_PROPERTY:${library},TYPE>,STATIC_LIBRARY>)
      target_link_options(${program} PRIVATE $<${is_archive}:$<TARGET_FILE:${library}>>)
    endforeach()
  endif()
endfunction()

# kvorum_library(FOLDER [DEPS folders...] [LIBS external...] [BATCHES a+b...] [EXCLUDE files...]
#                [COLD patterns...] [EXTRA_SOURCES files...] [EXTRA_TESTS files...]
#                [LONG_TESTS filters...] [TEST_DEPS folders...] [TEST_LIBS external...]
#                [TEST_BATCHES a+b...])
#
# The library kvorum_FOLDER, the test program FOLDER_test and the fuzz targets, from the files of
# the current directory (cmake/sources.cmake). DEPS are the folders that it may include, TEST_DEPS
# those that only its tests may; tools/tidy.py reads them here and compares them with #include
# lines. BATCHES divides a large library by its subdirectories (cmake/batches.cmake). COLD has
# patterns for the beginning of the paths of files that run rarely (cmake/optimization.cmake).
function(kvorum_library folder)
  set(keywords DEPS LIBS BATCHES COLD EXCLUDE EXTRA_SOURCES EXTRA_TESTS LONG_TESTS TEST_DEPS
      TEST_LIBS TEST_BATCHES)
  cmake_parse_arguments(ARG "" "" "${keywords}" ${ARGN})
  set(target kvorum_${folder})
  list(TRANSFORM ARG_DEPS PREPEND kvorum_)
  list(TRANSFORM ARG_TEST_DEPS PREPEND kvorum_)
  kvorum_find_sources(${ARG_EXCLUDE})
  list(APPEND sources ${ARG_EXTRA_SOURCES})
  list(APPEND tests ${ARG_EXTRA_TESTS})
  add_library(${target} STATIC)
  if(ARG_COLD AND KVORUM_BATCH_FILES EQUAL 0)
    list(JOIN ARG_COLD | pattern)
    if(cold_optimization STREQUAL -Og)
      set(cold ${sources})
      list(FILTER cold INCLUDE REGEX "^(${pattern})")
      list(REMOVE_ITEM sources ${cold})
      kvorum_cold_library(${target} ${cold})
    else()
      list(PREPEND ARG_BATCHES "cold+${pattern}")  # as optimized as the rest
    endif()
  endif()
  target_sources(${target} PRIVATE ${sources})
  target_link_libraries(${target} PUBLIC kvorum_flags ${ARG_DEPS} ${ARG_LIBS})
  kvorum_batches(${target} "${ARG_BATCHES}" ${sources})
  kvorum_precompile(${target} source_headers)
  if(tests AND GTest_FOUND)
    add_executable(${folder}_test ${tests})
    target_link_libraries(${folder}_test PRIVATE ${target} ${ARG_TEST_DEPS} ${ARG_TEST_LIBS}
                          GTest::gmock GTest::gtest GTest::gtest_main)
    kvorum_batches(${folder}_test "${ARG_TEST_BATCHES}" ${tests})
    kvorum_precompile(${folder}_test test_headers)
    target_compile_options(${folder}_test PRIVATE ${test_optimization})
    kvorum_link_first(${folder}_test ${target} ${ARG_DEPS})
    kvorum_register_tests(${folder} "${ARG_LONG_TESTS}")
    add_dependencies(unit_tests ${folder}_test)
  endif()
  foreach(source ${fuzzers})
    kvorum_fuzz(${source} ${target})
  endforeach()
endfunction()

# kvorum_page(FOLDER NAME.html CONSTANT)
#
# The page becomes the string CONSTANT in FOLDER/NAME_html.h, which the library kvorum_FOLDER may
# include. A line `@include FOLDER/FILE@` in it stands for that file.
function(kvorum_page folder source constant)
  file(READ ${source} page)
  set(read ${source})
  string(REGEX MATCHALL "@include [a-z_./]+@" marks "${page}")
  foreach(mark IN LISTS marks)
    string(REGEX REPLACE "@include (.*)@" "${CMAKE_SOURCE_DIR}/src/\\1" file "${mark}")
    file(READ ${file} text)
    string(REPLACE "${mark}\n" "${text}" page "${page}")
    list(APPEND read ${file})
  endforeach()
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${read})
  get_filename_component(name ${source} NAME_WE)
  set(generated ${CMAKE_CURRENT_BINARY_DIR}/generated)
  configure_file(${CMAKE_SOURCE_DIR}/cmake/page.h.in ${generated}/${folder}/${name}_html.h @ONLY)
  target_include_directories(kvorum_${folder} PRIVATE ${generated})
endfunction()

# kvorum_fuzz(NAME.cc LIBRARY)
#
# The fuzz target NAME, linked with the library of its folder. Its seeds live in
# tests/corpus/NAME/. With KVORUM_FUZZ it is a libFuzzer program. A build that includes tests/ makes
# it the test fuzz/NAME instead, which runs each seed once.
function(kvorum_fuzz source library)
  if(NOT KVORUM_FUZZ AND (KVORUM_UNIT_ONLY OR NOT GTest_FOUND))
    return()
  endif()
  get_filename_component(name ${source} NAME_WE)
  add_executable(${name} ${source})
  target_link_libraries(${name} PRIVATE ${library})
  if(KVORUM_FUZZ)
    target_link_options(${name} PRIVATE -fsanitize=fuzzer)
  else()
    target_link_libraries(${name} PRIVATE fuzz_replay)
    target_link_libraries(${name} PRIVATE GTest::gmock)  # for the precompiled header's definitions
    target_compile_options(${name} PRIVATE ${test_optimization})
    kvorum_precompile(${name} test_headers)
    add_test(NAME fuzz/${name} COMMAND ${name} ${CMAKE_SOURCE_DIR}/tests/corpus/${name})
    set_tests_properties(fuzz/${name} PROPERTIES TIMEOUT 300 LABELS check)
  endif()
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/fuzzers)
  add_dependencies(fuzzers ${name})
endfunction()
