kvorum_library(text
  DEPS base model
  LIBS Threads::Threads)
kvorum_cold(kvorum_text)
