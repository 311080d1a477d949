#include "model/audit_record.h"

#include <gmock/gmock.h>

namespace kvorum::audit_record_test {

AuditBatch example() {
  const Level level{LevelKind::kBounded, 7, 8, 9, 10, true};
  return {NodeId(1),
          2,
          3,
          {4, 5, 6, {7, 8}},
          {{1, 2, 3, 4, 5, 6, true, true, level, 11, PartitionId(12), 13, 14, 15, 16, 17, "main",
            "user:"}},
          {{1, PartitionId(2), Index(3), 4, 5}}};
}

TEST(AuditBatches, KeepEveryField) {
  EXPECT_EQ(decode_audit_batch(encode_audit_batch(example())).value(), example());
}

TEST(AuditBatches, KeepTheDetails) {
  auto batch = example();
  auto& request = batch.requests[0];
  request.key_name = "user:1";
  request.client = "id=1";
  request.sample_class = SampleClass::kLease;
  request.has_several_keys = request.is_miss = request.is_synced = request.is_merged = true;
  request.lineage = 18;
  request.lifetime_ms = 19;
  request.dots = {{20, 21}};
  batch.counts.seen_by_class = {{22, 23, 24}};
  batch.context_writes = {{25}};
  EXPECT_EQ(decode_audit_batch(encode_audit_batch(batch)).value(), batch);
}

TEST(AuditBatches, CanEndOnlyBetweenRecords) {
  const auto bytes = encode_audit_batch(example());
  int accepted = 0;
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    accepted += decode_audit_batch(ByteView(bytes).substr(0, size)) ? 1 : 0;
  }
  EXPECT_EQ(accepted, 2);
  EXPECT_FALSE(decode_audit_batch(bytes + 'x'));
}

TEST(AuditBatches, OfAnotherFormatAreRefused) {
  const auto batch = decode_audit_batch("\x03");
  ASSERT_FALSE(batch);
  EXPECT_THAT(batch.error().detail, testing::HasSubstr("have format 3"));
}

}  // namespace kvorum::audit_record_test
