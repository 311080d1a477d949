kvorum_library(kv
  SOURCES bits.cc call.cc chunks.cc chunks_disk.cc clients.cc collection.cc deadlines.cc durable.cc
          geo.cc glob.cc hash.cc hll.cc kept_reply.cc keys.cc large.cc lcs.cc list.cc machine.cc
          number.cc packed.cc reach.cc reads.cc rows.cc scan.cc script.cc scripts.cc set.cc sort.cc
          strings.cc table.cc table_large.cc transaction.cc trial.cc zset.cc zset_combine.cc
          zset_range.cc
          deletions.cc opcodes.cc scrub.cc
          nominal_size.cc
  DEPS base model script store
  TESTS deletions_test.cc scrub_test.cc
        apply_test.cc clients_test.cc cold_test.cc collections_test.cc durable_test.cc
        large_test.cc model_test.cc scan_test.cc script_test.cc strings_test.cc)
