// /v1/policies/keyspaces, /v1/policies/prefixes and /v1/policies/users: the stored consistency
// levels. Each request runs the corresponding commands as its user.
#include <fmt/format.h>

#include <algorithm>
#include <initializer_list>
#include <utility>

#include "front/api_json.h"
#include "front/http_console.h"

namespace kvorum::front {
namespace {

// From KV.POLICY LIST: [[keyspace, prefix, level], ...].
HttpResponse prefix_policies(const wire::Reply& reply) {
  return object_response(200, [&](JsonWriter& json) {
    json.key("prefixes").begin_array();
    for (const auto& policy : reply.elements) {
      if (const auto& parts = policy.elements; parts.size() >= 3) {
        json.begin_object().member("keyspace", parts[0].text);
        json.raw(json_field("prefix", parts[1].text)).member("level", parts[2].text).end_object();
      }
    }
    json.end_array();
  });
}

// From the lines of ACL LIST: "user <name> <rule> ...". Other rules, like password hashes, are
// left out. Names and patterns contain no spaces.
HttpResponse user_policies(const wire::Reply& reply) {
  return object_response(200, [&](JsonWriter& json) {
    json.key("users").begin_array();
    for (const auto& user : reply.elements) {
      ByteView line = user.text;
      line.remove_prefix(std::min(line.size(), ByteView("user ").size()));
      json.begin_object().raw(json_field("name", line.substr(0, line.find(' '))));
      constexpr ByteView kRule = " level=";
      if (const auto at = line.find(kRule); at != ByteView::npos) {
        line.remove_prefix(at + kRule.size());
        json.member("level", line.substr(0, line.find(' ')));
      }
      json.end_object();
    }
    json.end_array();
  });
}

HttpResponse policy_changed(const wire::Reply&) { return {204, "", {}, {}}; }

HttpResponse policy_deleted(const wire::Reply& reply) {
  return reply.integer == 0 ? error_response(404, "NOTFOUND", "no such policy")
                            : policy_changed(reply);
}

class PolicyCommandExchange final : public Exchange {
 public:
  using Respond = HttpResponse (*)(const wire::Reply&);

  PolicyCommandExchange(Words command, Respond respond)
      : command_(std::move(command)), respond_(respond) {}

  Step begin() override { return std::vector<Words>{command_}; }
  Step answered(std::vector<ReplyTree::Taken> replies) override {
    const auto& [reply, error] = replies.front();
    return error ? error_response(*error) : respond_(reply);
  }

 private:
  Words command_;
  Respond respond_;
};

class KeyspaceListExchange final : public Exchange {
 public:
  Step begin() override { return std::vector<Words>{Words{"KV.KEYSPACE", "LIST"}}; }
  bool one_step() const override { return false; }

  Step answered(std::vector<ReplyTree::Taken> replies) override {
    if (std::exchange(has_names_, true)) {
      return respond(replies);
    }
    const auto& [names, error] = replies.front();
    if (error) {
      return error_response(*error);
    }
    std::vector<Words> commands;
    commands.reserve(names.elements.size());
    for (const auto& name : names.elements) {
      commands.push_back({"KV.KEYSPACE", "DESCRIBE", name.text});
    }
    return commands.empty() ? Step(respond({})) : Step(std::move(commands));
  }

 private:
  static HttpResponse respond(const std::vector<ReplyTree::Taken>& descriptions) {
    for (const auto& [description, error] : descriptions) {
      if (error && error->code != ErrorCode::kNoKeyspace) {  // else it was dropped meanwhile
        return error_response(*error);
      }
    }
    return object_response(200, [&](JsonWriter& json) {
      json.key("keyspaces").begin_array();
      for (const auto& [description, error] : descriptions) {
        if (!error) {
          write_description(description.elements, json);
        }
      }
      json.end_array();
    });
  }

  static void write_description(const std::vector<wire::Reply>& pairs, JsonWriter& json) {
    json.begin_object();
    for (std::size_t i = 0; i + 1 < pairs.size(); i += 2) {
      if (const auto& value = pairs[i + 1]; value.type == wire::Reply::Type::kInteger) {
        json.member(pairs[i].text, value.integer);
      } else {
        json.member(pairs[i].text, value.text);
      }
    }
    json.end_object();
  }

  bool has_names_ = false;
};

// ACL SETUSER would create a missing user, so the user is looked up first.
class UserLevelExchange final : public Exchange {
 public:
  UserLevelExchange(Bytes user, Bytes level) : user_(std::move(user)), level_(std::move(level)) {}

  Step begin() override { return std::vector<Words>{{"ACL", "GETUSER", user_}}; }
  bool one_step() const override { return false; }

  Step answered(std::vector<ReplyTree::Taken> replies) override {
    const auto& [reply, error] = replies.front();
    if (error) {
      return error_response(*error);
    }
    if (std::exchange(is_looked_up_, true)) {
      return policy_changed(reply);
    }
    if (reply.is_nil()) {
      return error_response(404, "NOTFOUND", "no such user");
    }
    return std::vector<Words>{{"ACL", "SETUSER", user_, "level=" + level_}};
  }

 private:
  Bytes user_;
  Bytes level_;
  bool is_looked_up_ = false;
};

// The values of the `required` parameters, and then "name=value" for each `optional` one.
Result<Words> policy_arguments(const HttpTarget& target, std::initializer_list<ByteView> required,
                               std::initializer_list<ByteView> optional = {}) {
  Words arguments;
  for (const auto name : required) {
    const auto* value = target.find(name);
    if (value == nullptr) {
      return fail(ErrorCode::kGeneric, "the query parameter '{}' is missing", name);
    }
    arguments.push_back(*value);
  }
  for (const auto& [name, value] : target.query) {
    if (std::ranges::count(optional, ByteView(name)) > 0) {
      arguments.push_back(fmt::format("{}={}", name, value));
    } else if (std::ranges::count(required, ByteView(name)) == 0) {
      return fail(ErrorCode::kGeneric, "unknown query parameter '{}'", name);
    }
  }
  return arguments;
}

Routed policy_command(Words command, const Result<Words>& arguments,
                      PolicyCommandExchange::Respond respond) {
  if (!arguments) {
    return error_response(arguments.error());
  }
  command.insert(command.end(), arguments->begin(), arguments->end());
  return std::make_unique<PolicyCommandExchange>(std::move(command), respond);
}

}  // namespace

Routed keyspace_policies_exchange(Method method, const HttpTarget& target) {
  if (method == Method::kPut) {
    return policy_command(
        {"KV.KEYSPACE", "ALTER"},
        policy_arguments(target, {"keyspace"},
                         {"level", "w", "r", "durability", "leaders", "leaseholders"}),
        policy_changed);
  }
  if (const auto arguments = policy_arguments(target, {}); !arguments) {
    return error_response(arguments.error());
  }
  return std::make_unique<KeyspaceListExchange>();
}

Routed prefix_policies_exchange(Method method, const HttpTarget& target) {
  if (method == Method::kPut) {
    return policy_command({"KV.POLICY", "SET"},
                          policy_arguments(target, {"keyspace", "prefix", "level"}),
                          policy_changed);
  }
  if (method == Method::kDelete) {
    return policy_command({"KV.POLICY", "DEL"}, policy_arguments(target, {"keyspace", "prefix"}),
                          policy_deleted);
  }
  return policy_command({"KV.POLICY", "LIST"}, policy_arguments(target, {}), prefix_policies);
}

Routed user_policies_exchange(Method method, const HttpTarget& target) {
  if (method != Method::kPut) {
    return policy_command({"ACL", "LIST"}, policy_arguments(target, {}), user_policies);
  }
  const auto arguments = policy_arguments(target, {"user", "level"});
  if (!arguments) {
    return error_response(arguments.error());
  }
  return std::make_unique<UserLevelExchange>(arguments->front(), arguments->back());
}

}  // namespace kvorum::front
