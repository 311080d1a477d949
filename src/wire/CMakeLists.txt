# protoc writes the frame heads of peer.proto; no warnings are asked of its output.
find_package(Protobuf REQUIRED)
set(generated ${CMAKE_CURRENT_BINARY_DIR}/generated)
file(MAKE_DIRECTORY ${generated})
add_custom_command(
  OUTPUT ${generated}/peer.pb.cc ${generated}/peer.pb.h
  COMMAND protobuf::protoc --cpp_out=${generated} -I ${CMAKE_CURRENT_SOURCE_DIR}
          ${CMAKE_CURRENT_SOURCE_DIR}/peer.proto
  DEPENDS peer.proto
  VERBATIM)
# The linter reads this header before anything is compiled.
add_custom_target(peer_header DEPENDS ${generated}/peer.pb.h)
set_source_files_properties(${generated}/peer.pb.cc PROPERTIES COMPILE_OPTIONS "-w")

kvorum_library(wire
  EXTRA_SOURCES ${generated}/peer.pb.cc
  DEPS base model raft dynamo
  LIBS protobuf-lite
  TEST_LIBS rapidcheck)
target_include_directories(kvorum_wire SYSTEM PRIVATE ${generated})
add_dependencies(kvorum_wire peer_header)
