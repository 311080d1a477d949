find_package(nlohmann_json REQUIRED)
find_package(prometheus-cpp REQUIRED)
find_package(simdjson REQUIRED)
kvorum_library(front
  DEPS base text model wire access health
  LIBS nlohmann_json::nlohmann_json prometheus-cpp::core simdjson::simdjson OpenSSL::Crypto fmt)

# The console's files become the rows of a table in a header.
kvorum_glob(files console/*.html console/*.css console/*.js)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${files})
set(rows "")
foreach(file ${files})
  file(READ ${file} text)
  string(REPLACE /page.html "" path /${file})
  string(APPEND rows "    {\"${path}\", R\"html(${text})html\"},\n")
endforeach()
configure_file(console_files.h.in generated/front/console_files.h @ONLY)
target_include_directories(kvorum_front PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/generated)
