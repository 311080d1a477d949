kvorum_library(commands
  DEPS base model access dynamo kv
  COLD "[a-z_]*_reply")
