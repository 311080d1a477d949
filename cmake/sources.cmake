# Finds source files by their names, so that a new file needs no entry in a list.

# kvorum_glob(VARIABLE patterns...)
#
# The files in and below the current directory, sorted. An editor's hidden files do not count.
function(kvorum_glob variable)
  file(GLOB_RECURSE files CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} ${ARGN})
  list(FILTER files EXCLUDE REGEX "(^|/)[.]")
  set(${variable} ${files} PARENT_SCOPE)
endfunction()

# kvorum_find_sources([excluded files...])
#
# Sorts the current directory's C++ files into `fuzzers` (*_fuzz.cc), `tests` (*_test.cc, and their
# helpers test_*.cc) and `sources` (all others).
function(kvorum_find_sources)
  kvorum_glob(files *.cc)
  list(REMOVE_ITEM files ${ARGN} "")
  foreach(file ${files})
    if(file MATCHES "_fuzz[.]cc$")
      list(APPEND found_fuzzers ${file})
    elseif(file MATCHES "_test[.]cc$|(^|/)test_[^/]*$")
      list(APPEND found_tests ${file})
    else()
      list(APPEND found_sources ${file})
    endif()
  endforeach()
  foreach(kind fuzzers tests sources)
    set(${kind} "${found_${kind}}" PARENT_SCOPE)
  endforeach()
endfunction()
