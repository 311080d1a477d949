// Each round publishes a post, moves to the next node, and reads the post there.
#include "lab/applications/application.h"

namespace kvorum::lab {
namespace {

class PostClient final : public ApplicationClient {
 public:
  using ApplicationClient::ApplicationClient;

 private:
  void begin_round() override {
    put(own_key(), round_id(), [this](const HistoryRecord& write) {
      move_to_next_node();
      if (write.ended == Ended::kOk) {
        get(own_key());
      }
    });
  }
};

InvariantResult check_posts(const RunRecord& record) {
  InvariantResult result;
  const auto& keys = record.scenario.load->keys;
  result.findings = {
      count_stale_reads("posts were missing when their authors read them", record, keys),
      count_lost_last_writes("authors' latest posts were missing in the end", record, keys)};
  return result;
}

}  // namespace

const Application kPostApplication{
    .name = "post",
    .invariant = "authors see their own latest post",
    .key_use = KeyUse::kOwned,
    .moves = true,
    .make_client = make_application_client<PostClient>,
    .check = check_posts,
};

}  // namespace kvorum::lab
