kvorum_library(kv
  SOURCES clients.cc glob.cc kept_reply.cc machine.cc nominal_size.cc number.cc opcodes.cc
          script_catalog.cc
          scripts.cc trial.cc
          lookups.cc memory_estimate.cc memory_limit.cc
          commands/bits.cc commands/call.cc commands/collection.cc commands/geo.cc commands/hash.cc
          commands/blocking_pop.cc commands/hash_ttl.cc storage/field_ttls.cc
          commands/hll.cc commands/keys.cc commands/lcs.cc commands/list.cc commands/reach.cc
          notifications.cc commands/pubsub.cc
          commands/reads.cc commands/scan.cc commands/script.cc commands/set.cc commands/sort.cc
          commands/strings.cc commands/transaction.cc commands/zset.cc commands/zset_combine.cc
          commands/zset_range.cc commands/write_options.cc
          commands/geo_cover.cc commands/geo_order.cc
          storage/string_value.cc storage/sparse_string.cc commands/bitop.cc count_ones.cc
          commands/geo_polygon.cc commands/string_match.cc commands/string_ttl.cc
          commands/stream_delete.cc commands/stream_idempotency.cc
          evaluation/batch.cc evaluation/effects.cc evaluation/runner.cc evaluation/script_host.cc
          commands/stream_call.cc commands/stream_claim.cc
          commands/stream_entries.cc commands/stream_group.cc commands/stream_info.cc
          commands/stream_pending.cc commands/stream_read.cc commands/stream_wait.cc
          storage/chunk_index.cc storage/chunks_sums.cc
          storage/sorted_chunks.cc storage/stream.cc storage/stream_disk.cc
          storage/chunks.cc storage/chunks_disk.cc storage/deadlines.cc storage/deletions.cc
          storage/checkpoint_encoder.cc storage/durable.cc storage/large.cc storage/packed.cc
          storage/divide.cc storage/rows.cc storage/scrub.cc
          storage/table.cc storage/table_large.cc storage/undo.cc
          commands/dump.cc rdb/export.cc legacy/dump_payload.cc
          types/common.cc types/descriptor.cc
          types/hash.cc types/list.cc types/set.cc types/stream.cc types/string.cc types/zset.cc
  DEPS base model rdb script store
  TESTS apply_test.cc clients_test.cc model_test.cc
        memory_limit_test.cc yield_test.cc
        number_test.cc script_catalog_test.cc
        commands/collections_test.cc commands/scan_test.cc commands/script_test.cc
        commands/stream_test.cc commands/hash_ttl_test.cc commands/reads_test.cc
        commands/strings_test.cc commands/bitmap_test.cc commands/redis8_test.cc
        commands/cost_test.cc commands/dump_test.cc
        storage/checkpoint_encoder_test.cc storage/cold_test.cc storage/deletions_test.cc
        storage/divide_test.cc storage/durable_test.cc
        storage/search_test.cc storage/undo_test.cc
        storage/chunk_index_test.cc storage/large_test.cc storage/scrub_test.cc
        types/type_test.cc)
