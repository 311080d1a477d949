// The loop of a load's clients. Each client takes a step, which sends requests and ends with wait()
// or next(), until the load says that the client is finished.
#pragma once

#include <deque>
#include <functional>
#include <list>
#include <map>
#include <set>
#include <utility>

#include "sim/engine/caller.h"

namespace kvorum::sim {

template <class Client>
class ClientLoop : private std::list<Client> {
 public:
  using List = std::list<Client>;  // callbacks keep references to the clients
  using List::begin, List::end, List::front, List::empty, List::size, List::emplace_back;
  using Connected = std::function<void(const Caller::Args& command, const wire::Reply& reply)>;

  ClientLoop(Caller& caller, std::function<bool(const Client&)> is_finished,
             std::function<void(Client&)> step)
      : caller_(caller), is_finished_(std::move(is_finished)), step_(std::move(step)) {}

  void next(Client& client) {
    if (!is_finished_(client)) {
      resume(client);
      return step_(client);
    }
    finished_.insert(&client);
    if (const auto conn = conns_.extract(&client)) {
      caller_.close(conn.mapped());
    }
  }
  void wait(Client& client, Duration time) {
    caller_.cluster().events().after(time, [this, &client] { next(client); });
  }
  // For a step that the load begins by itself.
  void resume(const Client& client) { finished_.erase(&client); }
  bool is_running(const Client& client) const { return !finished_.contains(&client); }
  bool idle() const { return finished_.size() == size(); }

  // Replaces `client.conn` with a connection to `client.node`, which the loop closes at the end.
  // Sends the commands one at a time; `done` gets the first that fails, or else the last.
  void connect(Client& client, std::deque<Caller::Args> commands, Duration timeout,
               const Connected& done) {
    caller_.close(conns_[&client]);
    client.conn = conns_[&client] = caller_.open(client.node);
    set_up(client.conn, std::move(commands), timeout, done);
  }
  void disconnect(Client& client) { caller_.close(std::exchange(client.conn, 0)); }

 private:
  void set_up(std::uint64_t conn, std::deque<Caller::Args> commands, Duration timeout,
              const Connected& done) {
    const auto command = std::move(commands.front());
    commands.pop_front();
    caller_.send(conn, command, timeout, [=, this](const wire::Reply& reply) {
      reply.is_error() || commands.empty() ? done(command, reply)
                                           : set_up(conn, commands, timeout, done);
    });
  }

  Caller& caller_;
  std::function<bool(const Client&)> is_finished_;
  std::function<void(Client&)> step_;
  std::set<const Client*> finished_;  // neither of these is iterated, so addresses decide nothing
  std::map<const Client*, std::uint64_t> conns_;
};

}  // namespace kvorum::sim
