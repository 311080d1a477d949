find_package(spdlog REQUIRED)
kvorum_library(net
  DEPS base model store wire node front
  LIBS spdlog::spdlog fmt OpenSSL::SSL Threads::Threads)
