# The load generator's engine: `kvorum bench` is its verb.
kvorum_library(load
  DEPS base model wire client net
  LIBS fmt Threads::Threads)
