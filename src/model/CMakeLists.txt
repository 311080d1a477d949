kvorum_library(model
  DEPS base text)
