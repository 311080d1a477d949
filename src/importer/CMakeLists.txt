kvorum_library(importer
  DEPS base model text wire rdb store kv access commands node client psync health)
kvorum_warm(kvorum_importer)
