find_library(BOOST_CONTEXT_LIBRARY libboost_context.a REQUIRED)
kvorum_library(base
  SOURCES address.cc check.cc checksum.cc codec.cc double_text.cc error.cc mutant.cc percent.cc
          sha1.cc shown_text.cc fiber.cc text_in.cc units.cc utf8.cc checksum_joined.cc
  LIBS fmt xxhash OpenSSL::Crypto ${BOOST_CONTEXT_LIBRARY}
  TESTS address_test.cc base_test.cc fiber_test.cc shown_text_test.cc text_in_test.cc
        units_test.cc)
set_source_files_properties(checksum_joined.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

# On x86-64, the library can choose the processor's widest vector instructions at run time.
include(CheckCXXSymbolExists)
set(CMAKE_REQUIRED_LIBRARIES xxhash)
set(CMAKE_REQUIRED_QUIET ON)
check_cxx_symbol_exists(XXH3_64bits_dispatch xxh_x86dispatch.h KVORUM_XXH_DISPATCH)
if(KVORUM_XXH_DISPATCH)
  target_compile_definitions(kvorum_base PRIVATE KVORUM_XXH_DISPATCH)
endif()
