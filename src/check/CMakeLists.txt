find_package(ZLIB REQUIRED)
find_package(simdjson REQUIRED)

kvorum_library(check
  DEPS base text model
  LIBS simdjson::simdjson ZLIB::ZLIB
  LONG_TESTS BoundedRandom.* IsolationRandom.* LinearizableProperty.* LinearizableRandom.*
             PositionsRandom.* Transactions.TheJudgeAgrees* Witness.*
  TEST_LIBS rapidcheck)
kvorum_page(check report/report.html kReportPage)
