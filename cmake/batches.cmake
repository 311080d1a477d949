# Unity builds: most of a compilation is parsing headers and instantiating their templates, so
# several sources are compiled as one. Names in the unnamed namespaces of one library must differ.
set(CMAKE_UNITY_BUILD ON)
set(KVORUM_BATCH_FILES 0 CACHE STRING
    "one directory per unity batch, with at most this many files; 0: few large batches")

set(KVORUM_BUILD_JOBS 1 CACHE STRING "the compilers that run at once; ./dev sets it")

# Each further batch parses the headers again, so batches get smaller only where cores would idle.
# The package keeps large ones, so that its speed does not depend on the machine that builds it.
if(KVORUM_BUILD_JOBS LESS 8 OR KVORUM_PROFILE)
  set(max_batch_bytes 1000000)  # for which GCC takes about 3 GB
else()
  set(max_batch_bytes 370000)
endif()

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

# Divides the files evenly into batches of about max_batch_bytes at most. A directory stays whole.
function(kvorum_sized_batches target name)
  if(target MATCHES "_(test|sim|check)$")  # not part of `./dev up`
    set(max_batch_bytes 1000000)
  endif()
  set(total 1)
  foreach(file ${ARGN})
    cmake_path(GET file PARENT_PATH directory)
    list(APPEND directories /${directory})
    list(APPEND files_in_/${directory} ${file})
    set(bytes 0)
    if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${file})  # unless it is generated
      file(SIZE ${CMAKE_CURRENT_SOURCE_DIR}/${file} bytes)
    endif()
    math(EXPR bytes_in_/${directory} "${bytes_in_/${directory}} + ${bytes}")
    math(EXPR total "${total} + ${bytes}")
  endforeach()
  list(REMOVE_DUPLICATES directories)
  math(EXPR batches "(${total} + ${max_batch_bytes} - 1) / ${max_batch_bytes}")
  set(position 0)
  foreach(directory ${directories})
    math(EXPR batch "(${position} + ${bytes_in_${directory}} / 2) * ${batches} / ${total}")
    kvorum_set_batch(${target} ${name}_${batch} ${files_in_${directory}})
    math(EXPR position "${position} + ${bytes_in_${directory}}")
  endforeach()
endfunction()

# For a quick first build: each element of `groups`, such as `auth+stats` or `tests/[a-l]`, has
# patterns for the beginning of the paths of one group. The first match counts, and all other files
# form one more group. A group is one batch, unless it is too large.
function(kvorum_large_batches target groups)
  set(rest ${ARGN})
  foreach(group ${groups})
    string(REPLACE + | pattern ${group})
    string(REGEX MATCH "^[^+]+" name ${group})
    set(files ${rest})
    list(FILTER files INCLUDE REGEX "^(${pattern})")
    list(FILTER rest EXCLUDE REGEX "^(${pattern})")
    kvorum_sized_batches(${target} ${name} ${files})
  endforeach()
  kvorum_sized_batches(${target} rest ${rest})
endfunction()

function(kvorum_batches target batches)
  if(KVORUM_BATCH_FILES GREATER 0)
    kvorum_small_batches(${target} ${KVORUM_BATCH_FILES} ${ARGN})
  else()
    kvorum_large_batches(${target} "${batches}" ${ARGN})
  endif()
endfunction()
