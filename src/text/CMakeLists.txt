kvorum_library(text
  DEPS base
  LIBS Threads::Threads)
kvorum_warm(kvorum_text)  # JsonWriter writes the bodies of the HTTP API
