kvorum_library(dynamo
  DEPS base model quorum
  LONG_TESTS */Chaos.* MergeFaults.* MergeModel.* LifetimesModel.*
  TEST_LIBS rapidcheck)
if(TARGET dynamo_test AND KVORUM_SANITIZE)
  # The chaos tests spend their time in their own bookkeeping.
  target_compile_options(dynamo_test PRIVATE -O1)
endif()
