kvorum_library(psync
  DEPS base model text wire rdb client health)
kvorum_cold(kvorum_psync)
