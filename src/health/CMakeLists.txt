kvorum_library(health
  DEPS base model text)
kvorum_cold(kvorum_health)
