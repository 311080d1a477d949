kvorum_library(raft
  DEPS base model quorum
  LONG_TESTS Fuzz.* LargeMoveModel.*)
# Tests are not optimized by default, but this one spends its time in its own search.
set_source_files_properties(move_model_test.cc PROPERTIES COMPILE_OPTIONS -O2
                            SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON)
