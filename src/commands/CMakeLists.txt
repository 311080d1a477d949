kvorum_library(commands
  DEPS base model access dynamo kv)
kvorum_cold_batch(kvorum_commands "[a-z_]*_reply")
