#include "lab/runner/node_watch.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

namespace kvorum::lab {
namespace {

constexpr Duration kAnswerPatience = 100ms;  // a frozen node must not hold up the play's end
constexpr Duration kShortestPause = 2ms;
constexpr Duration kLongestPause = 50ms;
constexpr int kLooksInAPicture = 250;

}  // namespace

void NodeSights::add(NodeId node, std::int64_t at_ns, const std::optional<Glance>& glance) {
  if (!glance) {
    leads_ = false;
    return;
  }
  for (const auto& [key, value] : last_.values) {
    if (!glance->values.contains(key)) {
      holdings.push_back({node, key, std::nullopt, at_ns});
    }
  }
  for (const auto& [key, value] : glance->values) {
    const auto known = last_.values.find(key);
    if (known == last_.values.end() || known->second != value) {
      holdings.push_back({node, key, value, at_ns});
    }
  }
  if (glance->leads && leads_ && last_.term == glance->term) {
    leadings.back().to_ns = at_ns;
  } else if (glance->leads) {
    leadings.push_back({node, glance->term, at_ns, at_ns});
  }
  leads_ = glance->leads;
  last_ = *glance;
}

NodeWatch::NodeWatch(const std::vector<client::Endpoint>& endpoints, const RedisDialect& dialect,
                     std::vector<std::string> keys, std::function<std::int64_t()> now_ns)
    : endpoints_(endpoints),
      dialect_(dialect),
      keys_(std::move(keys)),
      now_ns_(std::move(now_ns)),
      sights_(endpoints.size()),
      first_looks_(static_cast<std::ptrdiff_t>(endpoints.size())) {
  for (std::size_t i = 0; i < endpoints.size(); ++i) {
    threads_.emplace_back([this, i](const std::stop_token& stop) { look(i, stop); });
  }
  first_looks_.wait();
}

void NodeWatch::look(std::size_t node, const std::stop_token& stop) {
  client::Client client({.endpoints = {endpoints_[node]},
                         .connect_timeout = kAnswerPatience,
                         .request_timeout = kAnswerPatience});
  const NodeId id(static_cast<std::uint32_t>(node) + 1);
  for (bool first = true; first || !stop.stop_requested(); first = false) {
    const auto at_ns = now_ns_();
    const auto glance = dialect_.look(client, keys_);
    sights_[node].add(id, at_ns, glance ? std::optional(*glance) : std::nullopt);
    if (first) {
      first_looks_.count_down();
    }
    std::this_thread::sleep_for(
        std::clamp(Duration(at_ns / kLooksInAPicture), kShortestPause, kLongestPause));
  }
}

void NodeWatch::end() {
  for (auto& thread : threads_) {
    thread.request_stop();
  }
  threads_.clear();
}

void NodeWatch::take(RunRecord& record) {
  for (std::size_t i = 0; i < sights_.size(); ++i) {
    auto& sights = sights_[i];
    const NodeId id(static_cast<std::uint32_t>(i) + 1);
    Glance last;
    for (const auto& read : record.rest) {
      if (read.node == id.value() && read.value) {
        last.values[read.key] = *read.value;
      }
    }
    if (!record.rest.empty()) {
      sights.add(id, record.took_ns, last);
    }
    std::move(sights.holdings.begin(), sights.holdings.end(), std::back_inserter(record.holdings));
    std::move(sights.leadings.begin(), sights.leadings.end(), std::back_inserter(record.leadings));
  }
}

}  // namespace kvorum::lab
