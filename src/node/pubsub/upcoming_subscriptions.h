// The subscriptions that clients have requested, but that have not taken effect yet. Some clients,
// such as Celery, subscribe without awaiting the confirmation, and then read a key on another
// connection. They need the message of every write that this read did not see. So a subscription
// starts its ReadIndex rounds when it arrives, also behind others in a pipeline, and the logged
// messages after each round are held for it.
#pragma once

#include <cstddef>
#include <list>
#include <map>
#include <optional>
#include <vector>

#include "node/pubsub/subscription_start.h"
#include "node/pubsub/subscriptions.h"

namespace kvorum::node {

struct SubscribeForm {
  Handler handler;
  TopicKind kind;
  bool subscribes;
};
inline constexpr SubscribeForm kSubscribeForms[] = {
    {Handler::kSubscribe, TopicKind::kChannel, true},
    {Handler::kUnsubscribe, TopicKind::kChannel, false},
    {Handler::kPSubscribe, TopicKind::kPattern, true},
    {Handler::kPUnsubscribe, TopicKind::kPattern, false},
    {Handler::kSSubscribe, TopicKind::kShard, true},
    {Handler::kSUnsubscribe, TopicKind::kShard, false}};

class UpcomingSubscriptions {
 public:
  // For the names and messages of one command. Beyond it, the connection's subscriptions begin at
  // their confirmations.
  static constexpr std::size_t kMaxBytes = std::size_t{1} << 20;

  UpcomingSubscriptions(Partitions& partitions, Subscriptions& local)
      : partitions_(partitions), local_(local) {}

  bool empty() const { return queues_.empty(); }

  // These three concern the connection's first request, which has one of kSubscribeForms.
  // begin() returns the rounds that have been started for it.
  std::optional<SubscriptionStart> begin(Session& session, const SubscribeForm& form,
                                         const std::vector<Bytes>& names);
  // It has taken effect.
  void deliver(Session& session);
  void end(ConnId conn);

  // The connection's last request waits unparsed.
  void on_deferred(Session& session);
  void on_message(PartitionId partition, const Publication& message, bool is_own);
  void forget(ConnId conn);
  void tick();

 private:
  struct Held {
    Bytes name;
    TopicKind kind;
    Bytes channel;
    Bytes payload;
    bool is_own = false;
  };
  struct Upcoming {
    Session* session = nullptr;
    SubscribeForm form;
    std::vector<Bytes> names;
    Instant arrived;
    Charge charge;
    std::optional<SubscriptionStart> start = {};  // while it is in the table
    std::vector<Held> held = {};
    bool has_begun = false;
  };

  bool add(Session& session, const SubscribeForm& form, Args names, Instant arrived);
  void stop_holding(Upcoming& upcoming);

  Partitions& partitions_;
  Subscriptions& local_;
  std::map<ConnId, std::list<Upcoming>> queues_;  // each matches the front of Session::queue
  TopicTable<std::multimap<ConnId, Upcoming*>> table_;
};

}  // namespace kvorum::node
