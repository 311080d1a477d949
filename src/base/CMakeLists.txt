find_library(BOOST_CONTEXT_LIBRARY libboost_context.a REQUIRED)
find_path(UTFCPP_INCLUDE_DIR utf8.h PATH_SUFFIXES utf8cpp REQUIRED)
kvorum_library(base
  LIBS fmt xxhash OpenSSL::Crypto ${BOOST_CONTEXT_LIBRARY})
target_include_directories(kvorum_base SYSTEM PRIVATE ${UTFCPP_INCLUDE_DIR})
set_source_files_properties(checksum_joined.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

# On x86-64, the library can choose the processor's widest vector instructions at run time.
include(CheckCXXSymbolExists)
set(CMAKE_REQUIRED_LIBRARIES xxhash)
set(CMAKE_REQUIRED_QUIET ON)
check_cxx_symbol_exists(XXH3_64bits_dispatch xxh_x86dispatch.h KVORUM_XXH_DISPATCH)
if(KVORUM_XXH_DISPATCH)
  target_compile_definitions(kvorum_base PRIVATE KVORUM_XXH_DISPATCH)
endif()
