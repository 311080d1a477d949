kvorum_library(model
  DEPS base text)
kvorum_cold_batch(kvorum_model status/)
