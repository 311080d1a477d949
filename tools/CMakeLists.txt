find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME tools/tidy COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/tidy_test.py -v)
set_tests_properties(tools/tidy PROPERTIES LABELS check)
