# The load generator's engine: `kvorum bench` is its verb.
kvorum_library(load_generator
  DEPS base model wire client net health
  LIBS fmt Threads::Threads)
