# Unity builds: most of a compilation is parsing headers and instantiating their templates, so
# several sources are compiled as one. Names in the unnamed namespaces of one library must differ.
#
# Batches follow directories, so a new file changes only the batches of its own directory.
set(CMAKE_UNITY_BUILD ON)
set(KVORUM_BATCH_FILES 0 CACHE STRING
    "one directory per unity batch, with at most this many files; 0: few large batches")

function(kvorum_set_batch target batch)
  string(MAKE_C_IDENTIFIER ${batch} batch)
  set_source_files_properties(${ARGN} PROPERTIES UNITY_GROUP ${batch})
  set_target_properties(${target} PROPERTIES UNITY_BUILD_MODE GROUP)
endfunction()

# Sets `directories`, and `files_in_DIRECTORY` for each. The library's own directory is `top`.
macro(kvorum_split_by_directory)
  set(directories "")
  foreach(file ${ARGN})
    if(file MATCHES "[.]cc$")
      set(directory top)
      if(file MATCHES "^([a-z0-9_]+)/")
        set(directory ${CMAKE_MATCH_1})
      endif()
      list(APPEND directories ${directory})
      list(APPEND files_in_${directory} ${file})
    endif()
  endforeach()
  list(REMOVE_DUPLICATES directories)
endmacro()

# For a quick rebuild: each directory is divided evenly into batches of at most `limit` files.
function(kvorum_small_batches target limit)
  kvorum_split_by_directory(${ARGN})
  foreach(directory ${directories})
    set(files ${files_in_${directory}})
    list(SORT files)
    list(LENGTH files count)
    math(EXPR batches "(${count} + ${limit} - 1) / ${limit}")
    set(position 0)
    foreach(file ${files})
      math(EXPR batch "${position} * ${batches} / ${count}")
      kvorum_set_batch(${target} ${directory}_${batch} ${file})
      math(EXPR position "${position} + 1")
    endforeach()
  endforeach()
endfunction()

# For a quick first build: each element of `batches`, such as `auth+stats` or `tests/[a-l]`, has
# patterns for the beginning of the paths of one batch. The first match counts, and all other files
# form one more batch.
function(kvorum_large_batches target batches)
  foreach(file ${ARGN})
    set(batch rest)
    foreach(candidate ${batches})
      string(REPLACE + | pattern ${candidate})
      if(batch STREQUAL rest AND file MATCHES "^(${pattern})")
        string(REGEX MATCH "^[^+]+" batch ${candidate})
      endif()
    endforeach()
    kvorum_set_batch(${target} ${batch} ${file})
  endforeach()
endfunction()

function(kvorum_batches target batches)
  if(KVORUM_BATCH_FILES GREATER 0)
    kvorum_small_batches(${target} ${KVORUM_BATCH_FILES} ${ARGN})
  else()
    kvorum_large_batches(${target} "${batches}" ${ARGN})
  endif()
endfunction()
