kvorum_library(text
  DEPS base
  LIBS Threads::Threads)
kvorum_cold(kvorum_text)
